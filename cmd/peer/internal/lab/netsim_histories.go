package lab

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/netsim/model"
	"github.com/chorus-net/chorus/overlay/client"
)

// spread returns counts on one line, ordered by the numbers in their names.
func spread(counts map[string]int) string {
	names := slices.SortedFunc(maps.Keys(counts), func(a, b string) int {
		return cmp.Or(cmp.Compare(number(a), number(b)), cmp.Compare(a, b))
	})
	var parts []string
	for _, name := range names {
		parts = append(parts, fmt.Sprintf("%s: %d", name, counts[name]))
	}
	return strings.Join(parts, ", ")
}

// number returns the number in the name of a count, for sorting.
func number(name string) float64 {
	x, err := strconv.ParseFloat(strings.Trim(name, "<=>+"), 64)
	if err != nil {
		return 0
	}
	if strings.HasPrefix(name, ">") {
		x += 0.5
	}
	return x
}

// netsimHistories plays random histories of small rings, and returns an error if the invariant was violated
// in one, or a ring did not heal.
func netsimHistories(ctx context.Context, c *cli.Console, f modelFlags) error {
	const shown = 10 // how many failures are printed
	start := time.Now()
	doc, failures, firstBad := f.doc(), []string{}, uint64(0)
	var sum model.Done
	n := 0
	for p := range playHistories(ctx, c, f) {
		sum.Add(p.done)
		if n++; n%16 == 0 {
			c.Progress("%-10s %s  %d violations", "histories", bar(float64(n)/float64(f.schedules)), doc.Violations)
		}
		if p.err == nil {
			continue
		}
		if doc.Violations++; doc.Violations == 1 {
			firstBad = p.seed
		}
		if len(failures) < shown {
			failures = append(failures, p.err.Error())
		}
	}
	c.Progress("")
	if err := ctx.Err(); err != nil {
		return err
	}
	doc.Peers, doc.Positions, doc.SuccessorPeers = sum.MaxPeers, largest(sum.Positions), largest(sum.Lists)
	doc.VirtualS, doc.HealS = sum.Virtual.Seconds(), sum.Converged.Seconds()
	doc.Histories = &historiesDoc{Failures: failures}
	doc.Histories.describe(sum)
	doc.WallS, doc.RSSMiB = time.Since(start).Seconds(), residentMiB()
	if err := c.Print(doc, func(out io.Writer) { printHistories(out, doc) }); err != nil {
		return err
	}
	if doc.Violations == 0 {
		return nil
	}
	rough := ""
	if f.rough {
		rough = " --rough"
	}
	return &client.Error{
		Code:    client.CodeUnhealthy,
		Message: fmt.Sprintf("%d of %d histories did not hold; the first: %s", doc.Violations, f.schedules, failures[0]),
		Fix:     fmt.Sprintf("%s --schedules 1 --seed %d%s --trace", ModelCommand, firstBad, rough),
	}
}

// largest returns the highest key of a map.
func largest(counts map[int]int) int {
	most := 0
	for n := range counts {
		most = max(most, n)
	}
	return most
}

// played is the result of one history.
type played struct {
	seed uint64
	done model.Done
	err  error
}

// playHistories plays histories on all cores, and sends each result to the channel. The channel is closed
// after the last one, or soon after ctx ends. The caller has to read it to the end.
func playHistories(ctx context.Context, c *cli.Console, f modelFlags) <-chan played {
	seeds, ended := make(chan uint64), make(chan played)
	go func() {
		defer close(seeds)
		for i := range f.schedules {
			select {
			case seeds <- f.Seed + uint64(i):
			case <-ctx.Done():
				return
			}
		}
	}()
	var players sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		players.Go(func() {
			for seed := range seeds {
				s := model.Schedule{Seed: seed, Rough: f.rough, Trace: traceTo(c, f)}
				done, err := s.Run()
				ended <- played{seed, done, err}
			}
		})
	}
	go func() {
		players.Wait()
		close(ended)
	}()
	return ended
}

// printHistories prints what happened in the histories.
func printHistories(out io.Writer, d modelDoc) {
	kind, h := "clean", d.Histories
	if d.Rough {
		kind = "rough"
	}
	cli.Fields(out,
		"histories", fmt.Sprintf("%d, %s, seeds %d to %d", d.Schedules, kind, d.Seed, d.Seed+uint64(d.Schedules)-1),
		"rings", fmt.Sprintf("up to %d peers; things done by size, %s", d.Peers, spread(h.RingSizes)),
		"lists", "histories by successors, "+spread(h.ListLengths),
		"positions", "starts by positions, "+spread(h.Positions),
		"tables", fmt.Sprintf("histories by tables, %s; in the end %d peers know the whole ring, %d do not", spread(h.Tables), h.OneHop, h.MoreHops),
		"network", fmt.Sprintf("%d messages, %d overtaken, %d doubled, %d lost", h.Messages, h.Overtaken, h.Doubled, h.Lost),
		"events", fmt.Sprintf("%d joins, %d rejoins (%d with an empty disk), %d crashed, %d left, %d splits, %d false reports of deaths",
			h.Joins, h.Rejoins, h.Wipes, h.Crashes, h.Leaves, h.Splits, h.Slander),
		"at once", "crashes by peers, "+spread(h.CrashSizes),
		"of one list", "crashes by the most that a list lost, "+spread(h.CrashedOfList),
		"limit", limits(h),
		"at rest", fmt.Sprintf("%d crashes of a ring at rest, whatever remained", h.AtRest),
		"refused", fmt.Sprintf("%d crashes and leaves that the assumption forbids; %s", h.Refused, spread(h.RefusedBy)),
		"checked", fmt.Sprintf("%d steps", h.Steps),
		"violations", d.Violations,
		"healed", fmt.Sprintf("within %.1f s of the last change; histories by seconds, %s", d.HealS, spread(h.HealedWithin)),
		"time", fmt.Sprintf("%.0f s virtual, %.1f s real, %.0f MiB", d.VirtualS, d.WallS, d.RSSMiB),
	)
}

// limits returns how near the histories came to what the proof assumes not to happen.
func limits(h *historiesDoc) string {
	if len(h.LiveLeft) == 0 {
		return ""
	}
	return fmt.Sprintf("departures by live entries left, %s; by spare principals, %s", spread(h.LiveLeft), spread(h.SparePeers))
}
