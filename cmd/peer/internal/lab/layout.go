package lab

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/cmd/peer/internal/sites"
)

// layoutFlags are the flags that describe sites and the lines between them.
type layoutFlags struct {
	sites string
	trip  time.Duration
	mbit  float64
	lines []string
}

// add adds the flags. peers is the default of --sites.
func (f *layoutFlags) add(flags *pflag.FlagSet, peers string) {
	flags.StringVar(&f.sites, "sites", peers, "the `numbers` of peers of the sites a, b, c and so on, such as 3,3,3")
	flags.DurationVar(&f.trip, "rtt", 100*time.Millisecond, "round trip between two sites")
	flags.Float64Var(&f.mbit, "mbit", 0, "rate of the line between two sites in Mbit/s, in each direction; 0: no bound")
	flags.StringArrayVar(&f.lines, "line", nil, "round trip and rate of one `line`, as a-b=30ms or a-b=30ms/100mbit; may be repeated")
}

// layout returns what the flags of a command describe.
func (f layoutFlags) layout(command string) (sites.Layout, error) {
	if _, err := sites.NewLine(f.trip, 0); err != nil {
		return sites.Layout{}, cli.Usage(command, "--rtt: %v", err)
	}
	line, err := sites.NewLine(f.trip, f.mbit)
	if err != nil {
		return sites.Layout{}, cli.Usage(command, "--mbit: %v", err)
	}
	layout, err := sites.NewLayout(f.sites, line)
	if err != nil {
		return layout, cli.Usage(command, "--sites: %v", err)
	}
	for _, text := range f.lines {
		if err := layout.SetLine(text); err != nil {
			return layout, cli.Usage(command, "--line: %v", err)
		}
	}
	return layout, nil
}

// describeLinks returns the lines between sites as people read them.
func describeLinks(links []sites.Link) string {
	var each, named []string
	for _, l := range links {
		text := fmt.Sprintf("%.4g ms", l.RTTMs)
		if l.Mbit > 0 {
			text += fmt.Sprintf(" at %g Mbit/s", l.Mbit)
		}
		each, named = append(each, text), append(named, cli.OneLine(l.From+"-"+l.To+" "+text))
	}
	if len(slices.Compact(each)) == 1 {
		return each[0]
	}
	return strings.Join(named, ", ")
}
