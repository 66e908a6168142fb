package sites

import (
	"errors"
	"math"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/acked"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

const trip = 100 * time.Millisecond

// mustRun runs servers with zones on sites that are one trip apart. Nothing may be lost.
func mustRun(t *testing.T, peers string, before, away time.Duration) Result {
	t.Helper()
	layout, err := NewLayout(peers, memnet.Line{Delay: trip / 2})
	wait.NoError(t, err)
	r, err := Run(t.Context(), Settings{Layout: layout, Zones: true, Servers: true, Shards: 16, Before: before, Away: away})
	wait.NoError(t, err)
	if r.Acknowledged == 0 || r.Lost+r.Unread > 0 || r.NotWell != "" {
		t.Errorf("%+v", r)
	}
	return r
}

// With three sites each operation goes on while one is lost, and takes at most the round trips that the manual names.
func TestRoundTrips(t *testing.T) {
	tier.Long(t)
	bubble.Parallel(t, testRoundTrips)
}

func testRoundTrips(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/sites.md")
	wait.NoError(t, err)
	manual := make(map[string]float64)
	for _, row := range regexp.MustCompile(`(?m)^\| (.+?) \| (\d+) \|`).FindAllStringSubmatch(string(page), -1) {
		manual[strings.ReplaceAll(row[1], "`", "")], _ = strconv.ParseFloat(row[2], 64)
	}
	for _, op := range mustRun(t, "2,2,2", 15*time.Second, 15*time.Second).Operations {
		t.Logf("%+v", op)
		most, listed := manual[op.Name]
		// Operations of many steps vary with the order of goroutines, so they get a third more.
		if trips := math.Round(slices.Max(op.MedianMs) / millis(trip)); !listed || trips > most+most/3 || slices.Min(op.MedianMs) == 0 {
			t.Errorf("%s takes %v ms at the sites; docs/sites.md says %v round trips (listed: %v)", op.Name, op.MedianMs, most, listed)
		}
		if op.AwayMedianMs == 0 {
			t.Errorf("%s stood still while a site was away: %s", op.Name, op.Error)
		}
	}
}

// The site with two of three replicas is lost. The report shows that calls stood still until it was back.
func TestTwoSites(t *testing.T) {
	tier.Long(t)
	bubble.Parallel(t, testTwoSites)
}

func testTwoSites(t *testing.T) {
	const away = 15 * time.Second
	all := mustRun(t, "2,1", time.Second, away).Operations
	plain := all[:4] // their caller is stuck in one of them
	stuck := func(op Operation) bool { return op.Failed > 0 && op.Error != "" && op.LongestMs > millis(away/2) }
	if !slices.ContainsFunc(plain, stuck) || plain[0].AwayMedianMs != 0 {
		t.Errorf("%+v", plain)
	}
	// The reads are tried, whichever call holds their caller up.
	for _, op := range all {
		needsMajority := slices.Contains([]string{"get", "list", "read a register", "ordered get"}, op.Name)
		if needsMajority && (op.NotTried || op.LongestMs < millis(away/5)) || op.Name == "get --r one" && op.NotTried {
			t.Errorf("%+v", op)
		}
	}
}

// An operation counts as tried only if a remaining site made it while the other was away.
func TestNotTried(t *testing.T) {
	at := func(ms int64) time.Time { return time.UnixMilli(ms) }
	for _, tt := range []struct {
		site         int
		began, ended int64
		tried        bool
	}{
		{1, 1000, 1100, false},
		{1, 2990, 3010, false},
		{1, 2990, 9500, true},
		{1, 4000, 4100, true},
		{0, 4000, 4100, false},
		{1, 9100, 9200, false},
	} {
		c := &caller{site: tt.site, outcomes: []outcome{{operation: "put", began: at(tt.began), ended: at(tt.ended), succeeded: true}}}
		m := measurement{callers: []*caller{c}, sites: 2, gone: []int{0}, lost: at(3000), returned: at(9000)}
		if m.sum("put").NotTried == tt.tried {
			t.Errorf("%+v: %+v", tt, m.sum("put"))
		}
		if m.gone = nil; m.sum("put").NotTried {
			t.Errorf("%+v is not tried in a run without a loss", tt)
		}
	}
}

// Each kind notices an item that counts as acknowledged and is not there.
func TestLossIsSeen(t *testing.T) { bubble.Parallel(t, testLossIsSeen) }

func testLossIsSeen(t *testing.T) {
	ring := overlaytest.Start(t, 1, func(_ int, c *overlay.Config) { c.Shards = 1 })
	r, at := &measurement{sites: 1}, ring.Nodes()[0]
	for _, k := range newKinds("a") {
		if len(k.operations) < 2 {
			continue
		}
		c := &caller{kind: k, callTime: time.Minute, acked: 2, lost: map[int]error{}, unread: map[int]error{}}
		wait.NoError(t, k.operations[0].call(t.Context(), at, 1))
		if c.check(t.Context(), at); len(c.lost) != 1 || !errors.Is(c.lost[2], acked.ErrLost) && !errors.Is(c.lost[2], acked.ErrStale) {
			t.Errorf("%s: lost %v, unread %v", k.operations[1].name, c.lost, c.unread)
		}
		r.callers = append(r.callers, c)
	}
	var result Result
	if r.report(&result); result.Lost != len(r.callers) || len(result.Faults) != result.Lost {
		t.Errorf("%+v", result)
	}
}
