package bench

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/sites"
	"github.com/chorus-net/chorus/internal/memnet"
)

// row returns the row of a kind of keys with these settings.
func row(t *testing.T, d ChooseDoc, keys string, n int, w, r string) ChooseRow {
	t.Helper()
	i := slices.IndexFunc(d.Rows, func(row ChooseRow) bool { return row.Keys == keys && row.N == n && row.W == w && row.R == r })
	if i < 0 {
		t.Fatalf("there is no row for %s %d %s %s", keys, n, w, r)
	}
	return d.Rows[i]
}

// The rows of a planned ring have its round trips, and say what the loss of a site does.
func TestPlannedSites(t *testing.T) {
	layout, err := sites.NewLayout("2,2,2", memnet.Line{Delay: 50 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	doc, _ := Load{Reads: 0.5, Plan: &layout}.doc(t.Context(), measured(3))
	for _, tt := range []struct {
		keys       string
		n          int
		w, r, lost string
		put, get   float64 // round trips
	}{
		{"plain", 3, "quorum", "quorum", "goes on", 1, 1},
		{"plain", 3, "one", "one", "goes on, may lose puts", 0, 0},
		{"plain", 3, "all", "one", "gets only", 1, 0},
		{"plain", 5, "quorum", "all", "puts only", 1, 1},
		{"plain", 1, "one", "one", "stops, may lose puts", 1, 1},
		{"register", 3, "quorum", "quorum", "goes on", 2, 1},
		{"ordered", 3, "quorum", "quorum", "goes on", 2, 2},
	} {
		r := row(t, doc, tt.keys, tt.n, tt.w, tt.r)
		if r.SiteLost.String() != tt.lost || math.Round(r.PutP50us/1e5) != tt.put || math.Round(r.GetP50us/1e5) != tt.get {
			t.Errorf("%+v: %v, put %.0f us, get %.0f us", tt, r.SiteLost, r.PutP50us, r.GetP50us)
		}
	}
	// Each site has a replica of each key, so not even a rare read at level one leaves it.
	if r := row(t, doc, "plain", 3, "quorum", "one"); r.GetP99us > 1000 {
		t.Errorf("a get within the site takes %.0f us", r.GetP99us)
	}
	doc.advise()
	if a := doc.Advice[0]; a.Command != "peer netsim sites --sites 2,2,2 --rtt 100ms" || !strings.Contains(a.Text, "stops no calls") {
		t.Errorf("%+v", a)
	}
}

// The zones of the running ring and their round trips come from the measurements. Two zones are too few.
func TestMeasuredSites(t *testing.T) {
	m := measured(3)
	m.Zones = map[string]string{"0": "rome", "1": "oslo", "2": "rome"}
	doc, _ := Load{Reads: 0.5}.doc(t.Context(), m)
	doc.advise()
	if !slices.Equal(doc.Sites, []ChooseSite{{"oslo", 1}, {"rome", 2}}) || !slices.Equal(doc.Lines, []sites.Link{{From: "oslo", To: "rome", RTTMs: 10}}) {
		t.Errorf("sites %v, lines %v", doc.Sites, doc.Lines)
	}
	if lost := *row(t, doc, "plain", 3, "quorum", "quorum").SiteLost; lost != (ChooseSiteLost{Replicas: 2}) {
		t.Errorf("%+v", lost)
	}
	if a := doc.Advice[0]; a.Command != "peer netsim sites --sites 1,2 --rtt 10ms" || !strings.Contains(a.Text, "three sites") {
		t.Errorf("%+v", a)
	}
}

// A load that a planned line cannot carry is named, with the rate that the line allows.
func TestOverload(t *testing.T) {
	for _, tt := range []struct {
		sites, line string
		mbit, reads float64
		want        string
	}{
		{"1,1,1", "", 1, 0.5, "a-b needs 26.7 of 1, 3.75 calls"},
		{"1,1,1", "", 27, 0.5, ""},
		{"1,1,1", "", 0, 0.5, ""},
		{"1,1,1", "", 1, 1, ""}, // each site reads its own replica
		{"1,1,1", "b-c=1ms/2mbit", 10, 0.5, "b-c needs 26.7 of 2, 7.50 calls"},
		{"1,3", "", 1, 0, "b-a needs 120.0 of 1, 0.83 calls"},
		{"1,1,1,1", "", 1, 1, "a-b needs 3.3 of 1, 30.00 calls"}, // a site lacks a quarter of the keys
	} {
		layout, err := sites.NewLayout(tt.sites, memnet.Line{Rate: int64(tt.mbit * 1e6)})
		if err == nil && tt.line != "" {
			err = layout.SetLine(tt.line)
		}
		if err != nil {
			t.Fatal(err)
		}
		load, got := Load{ValueBytes: 200_000, Rate: 100, Reads: tt.reads, Plan: &layout}, ""
		o := load.overload(3)
		if o != nil {
			got = fmt.Sprintf("%s-%s needs %.1f of %g, %.2f calls", o.From, o.To, o.NeedMbit, o.Mbit, o.MostRate)
		}
		if got != tt.want {
			t.Errorf("%+v: %q", tt, got)
		}
		if tt.line != "" {
			if doc, _ := load.doc(t.Context(), measured(3)); doc.Overload == nil || *doc.Overload != *o {
				t.Errorf("the document has %+v, want %+v", doc.Overload, o)
			}
		}
	}
}
