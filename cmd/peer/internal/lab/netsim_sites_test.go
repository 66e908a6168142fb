package lab

import (
	"errors"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/cmd/peer/internal/sites"
	"github.com/chorus-net/chorus/overlay/client"
)

func TestNetsimSitesRefuses(t *testing.T) {
	for args, want := range map[string]string{
		"--sites 3":                     "--sites: there must be 2 to 9 sites",
		"--sites 3,,3":                  `--sites: "" is not a number of peers`,
		"--sites 3,0":                   `--sites: "0" is not a number of peers`,
		"--sites 40,40":                 "may have 64 peers, not 80",
		"--rtt 2s":                      "--rtt: the round trip must be",
		"--mbit NaN":                    "--mbit: the rate must be",
		"--line a-b":                    "is no line",
		"--line a-b=1ms/fast":           "is no line",
		"--line a-b=-1ms":               "--line: the round trip must be",
		"--line a-d=1ms":                `there is no site "d"; the sites are a to c`,
		"--line a-a=1ms":                "names one site twice",
		"--line a-b=1ms --line b-a=2ms": "is given twice",
		"--lose 1":                      "--lose: there is no site",
		"--before 0s":                   "--before must be",
		"--away 1h":                     "--away must be",
	} {
		cmd := netsimSitesCommand(&cli.Console{})
		if err := cmd.ParseFlags(strings.Fields(args)); err != nil {
			t.Fatal(err)
		}
		if err := cmd.RunE(cmd, nil); !errors.Is(err, &client.Error{Code: client.CodeUsage}) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}

// The report has the lines of the flags, and a lost write fails the command.
func TestNetsimSitesReport(t *testing.T) {
	layout, err := layoutFlags{sites: "1,1,1", trip: 80e6, mbit: 100, lines: []string{"c-a=10ms", "b-c=20ms/4mbit"}}.layout("")
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	doc := sitesDoc{Sites: layout.Peers, Lines: layout.Links()}
	doc.Operations = []sites.Operation{{Name: "put", MedianMs: []float64{10, 20, 0}, LongestMs: 1500}, {Name: "get", MedianMs: []float64{0, 0, 0}, NotTried: true}}
	if err := printSites(&cli.Console{Out: &out}, doc); err != nil {
		t.Error(err)
	}
	for _, want := range []string{"a-b 80 ms at 100 Mbit/s, a-c 10 ms at 100 Mbit/s, b-c 20 ms at 4 Mbit/s", "put 10.0 ms 20.0 ms - - 1.5 s 0 0", "get - - - not tried"} {
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("%q is not in\n%s", want, &out)
		}
	}
	doc.Lost, doc.Faults = 1, []string{"an item is lost"}
	if err := printSites(&cli.Console{Out: &out}, doc); !errors.Is(err, &client.Error{Code: client.CodeUnhealthy}) {
		t.Errorf("with a lost write: %v", err)
	}
}
