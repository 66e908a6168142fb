package lab

import (
	"context"
	"io"
	"os"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/netsim/model"
	"github.com/chorus-net/chorus/overlay/client"
)

// netsimModelCommand returns the command `peer netsim model`.
func netsimModelCommand(c *cli.Console) *cobra.Command {
	var f modelFlags
	cmd := &cobra.Command{
		Use:   "model",
		Short: "Simulate rings of thousands of peers in virtual time",
		Long: `Run a ring of many peers in virtual time, and look up random keys at random
peers while peers are killed, come and go, messages are lost or the network
splits. The peers run the same code as real ones; only the network is simulated.

With --plain-chord the same lookups also run in a ring of textbook Chord. There
each peer has one position, at its ID, with successor lists and fingers, but no
table of all peers. Fingers and next hops are chosen by position alone, not by
round trips, and no second peer is asked when an answer is late. Corrected
maintenance and failure detection stay on, and the owner itself answers at the
end.

An answer is wrong if the peer that it names owned the key at no time between
the start and the end of the lookup. A new peer owns its keys as soon as it is a
member, even if no other peer knows it yet.

With --liars a share of the peers lies when asked who owns a key, and follows
the protocol otherwise. A fifth of them name themselves, a fifth do not answer,
a fifth leave the owner out, a fifth lead to other liars, and a fifth name liars
as the owner. Honest peers do the lookups; if the owner does not answer, the
next peer counts as correct. Then they read signed records of owned namespaces
from the first three peers that a lookup names, and check them as real peers do.
Liars among these return forged records, older ones, or none. The column FORGED
counts accepted forgeries and must be 0. If most replicas of a key are liars, a
read may return an older version or nothing.

With --schedules N the command runs N random histories of small rings instead:
peers join, leave, crash and return, while messages are late, reordered and
duplicated. It checks the invariant of corrected Chord after each step, and that
the ring is perfect after a quiet time at the end. With --rough messages are
also lost and the network splits; then only the end is checked.

With --workload keys there are no lookups: keys are assigned to their owners and
the two peers after each. LOAD is the largest load of a peer divided by the
mean.

With any other --workload the peers share tasks, by the schedulers of real
peers. uts is one tree that divides itself, with work for --duration at each
peer. bag is one job of independent tasks, with as much work. pareto is a stream
of single tasks of very different length at random peers. EFFICIENCY compares
with peers that are always busy, or for pareto with the mean response time of
one central queue. --kill restarts that share of the peers after a quarter of
the time.

The seed determines everything, so a failure can be repeated, and --trace shows
it. Rings of 500 peers and more use all processors, with the same results.
Memory may grow to 3 GiB before garbage is collected at Go's usual pace, unless
GOGC or GOMEMLIMIT is set. The exit status is 5 if a history violated a check.`,
		Example: `  peer netsim model --peers 300 --kill 0.5 --successors 20
  peer netsim model --peers 200 --churn 10m --loss 0.01 --duration 5m
  peer netsim model --peers 300 --plain-chord
  peer netsim model --workload uts --peers 1024
  peer netsim model --schedules 1000
  peer netsim model --schedules 1 --seed 42 --trace`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			f.warySet = c.IsSet(cmd, "wary")
			if err := f.validate(cmd); err != nil {
				return err
			}
			if f.schedules > 0 {
				return netsimHistories(cmd.Context(), c, f)
			}
			if f.workload != lookupsWorkload && f.workload != keysWorkload {
				return netsimWork(cmd.Context(), c, f)
			}
			return netsimModel(cmd.Context(), c, f)
		},
	}
	f.addTo(cmd.Flags())
	return cmd
}

// netsimModel simulates one ring, and prints the result.
func netsimModel(ctx context.Context, c *cli.Console, f modelFlags) error {
	f.Trace = traceTo(c, f)
	last := time.Now()
	f.Tell = func(part string, done float64) {
		if time.Since(last) > 100*time.Millisecond {
			last = time.Now()
			c.Progress("%-10s %s", part, bar(done))
		}
	}
	defer collectLessOften(f.Peers)()
	rep, err := model.Run(ctx, f.Settings)
	c.Progress("")
	if err != nil {
		if ctx.Err() != nil {
			return err
		}
		return &client.Error{Code: client.CodeUnhealthy, Message: err.Error()}
	}
	doc := f.doc()
	doc.Peers, doc.VirtualS, doc.Violations, doc.HealS = f.Peers, rep.VirtualS, rep.Violations, rep.HealS
	doc.Positions, doc.SuccessorPeers, doc.FingersOnly, doc.Formed = f.Positions, f.SuccessorPeers, f.FingersOnly, f.Formed
	doc.Kill, doc.ChurnS, doc.Loss, doc.SplitS, doc.Rings = f.Kill, f.Churn.Seconds(), f.Loss, f.Split.Seconds(), f.Rings
	doc.HealBytes, doc.WrongHealed = &rep.HealBytes, &rep.WrongHealed
	doc.Regions, doc.RegionDelayS, doc.PlainChord = f.Regions, f.RegionDelay.Seconds(), rep.PlainChord
	doc.Liars, doc.Sybils, doc.Wary, doc.Keys = f.Liars, f.Sybils, f.Wary, f.Keys
	doc.Workload, doc.Rate, doc.DurationS = f.workload, f.Lookups, f.Duration.Seconds()
	doc.Owned = rep.Owned
	doc.Lookups, doc.BytesPerPeerS, doc.LoadMax, doc.FormS = &rep.Lookups, &rep.BytesPerPeerS, &rep.LoadMax, &rep.FormS
	doc.WallS, doc.RSSMiB = rep.WallS, residentMiB()
	return c.Print(doc, func(out io.Writer) {
		if f.Keys > 0 {
			printPlaced(out, doc)
		} else {
			printModel(c, out, doc)
		}
	})
}

// collectLessOften lets the garbage collector run less often until the process has 3 GiB. The simulated peers
// live long and leave little garbage. It does nothing for very large rings, which need more memory anyway,
// nor if GOGC or GOMEMLIMIT is set. The function that it returns restores the settings.
func collectLessOften(peers int) (undo func()) {
	const many, percent, limit = 12_000, 400, 3 << 30
	if peers > many || os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return func() {}
	}
	wasPercent, wasLimit := debug.SetGCPercent(percent), debug.SetMemoryLimit(limit)
	return func() {
		debug.SetGCPercent(wasPercent)
		debug.SetMemoryLimit(wasLimit)
	}
}
