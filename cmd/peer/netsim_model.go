package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/netsim/model"
	"github.com/chorus-net/chorus/overlay/client"
)

// modelCommand is the name of the command in errors.
const modelCommand = "peer netsim model"

// modelFlags are the flags of `peer netsim model`. Most of them are fields of model.Settings.
type modelFlags struct {
	warySet   bool // --wary was set, and does not follow from --liars and --sybils
	schedules int
	rough     bool
	trace     bool
	workload  string
	work      workOptions
	model.Settings
}

// modelDoc is the output of `peer netsim model`: its settings and its results. Results that the run does
// not have are null.
type modelDoc struct {
	Peers          int     `json:"peers"` // with schedules, the size of the largest ring
	Seed           uint64  `json:"seed"`
	Schedules      int     `json:"schedules"`
	Rough          bool    `json:"rough"`
	Positions      int     `json:"positions"`
	SuccessorPeers int     `json:"successor_peers"`
	FingersOnly    bool    `json:"fingers_only"`
	Formed         bool    `json:"formed"`
	Kill           float64 `json:"kill"`
	ChurnS         float64 `json:"churn_s"`
	Loss           float64 `json:"loss"`
	SplitS         float64 `json:"split_s"`
	Rings          int     `json:"rings"`
	Regions        int     `json:"regions"`
	RegionDelayS   float64 `json:"region_delay_s"`
	Liars          float64 `json:"liars"`
	Sybils         int     `json:"sybils"`
	Wary           bool    `json:"wary"`
	Keys           int     `json:"keys"`
	Workload       string  `json:"workload"`
	Rate           float64 `json:"rate"`
	DurationS      float64 `json:"duration_s"`

	VirtualS      float64             `json:"virtual_s"`
	Violations    int                 `json:"violations"`
	Lookups       *model.LookupReport `json:"lookups"`
	Owned         *model.OwnedReport  `json:"owned"` // reads of signed records, in a run with liars
	BytesPerPeerS *float64            `json:"bytes_per_peer_s"`
	LoadMax       *float64            `json:"load_max_over_mean"`
	FormS         *float64            `json:"form_s"`
	PlainChord    *model.Report       `json:"plain_chord"`
	// Seconds until the ring was perfect again; with schedules the longest time; -1 means not within the
	// run.
	HealS       float64       `json:"heal_s"`
	HealBytes   *float64      `json:"heal_bytes_per_peer"` // bytes that a peer sent until then
	WrongHealed *int          `json:"wrong_owner_healed"`  // lookups with a wrong owner that began after that
	Efficiency  *float64      `json:"efficiency"`
	Histories   *historiesDoc `json:"histories"`
	WallS       float64       `json:"wall_s"`
	RSSMiB      float64       `json:"rss_mib"`
}

// netsimModelCommand returns the command `peer netsim model`.
func netsimModelCommand(c *console) *cobra.Command {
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
			f.warySet = c.isSet(cmd, "wary")
			if err := f.validate(cmd); err != nil {
				return err
			}
			if f.schedules > 0 {
				return c.netsimHistories(cmd.Context(), f)
			}
			if f.workload != lookupsWorkload && f.workload != keysWorkload {
				return c.netsimWork(cmd.Context(), f)
			}
			return c.netsimModel(cmd.Context(), f)
		},
	}
	f.addTo(cmd.Flags())
	return cmd
}

// addTo adds the flags to those of a command.
func (f *modelFlags) addTo(flags *pflag.FlagSet) {
	flags.IntVar(&f.Peers, "peers", 100, "number of peers")
	flags.Uint64Var(&f.Seed, "seed", 1, "seed of the simulation; each further history uses the next number")
	flags.IntVar(&f.schedules, "schedules", 0, "run this number of random histories of small rings instead")
	flags.BoolVar(&f.rough, "rough", false, "in the histories, also lose messages and split the network")
	flags.BoolVar(&f.trace, "trace", false, "print each step")
	flags.IntVar(&f.Positions, "positions", 8, "positions of each peer")
	flags.IntVar(&f.SuccessorPeers, "successors", 8, "number of peers in a successor list")
	flags.BoolVar(&f.FingersOnly, "fingers-only", false, "keep only neighbours and fingers, no table of all peers")
	flags.BoolVar(&f.Formed, "formed", false, "start with a complete ring, instead of letting the peers join one after another")
	flags.Float64Var(&f.Kill, "kill", 0, "share of the peers that crash at the same time, when the lookups begin")
	flags.DurationVar(&f.Churn, "churn", 0, "mean time that a peer stays before a new one replaces it; 0 is for ever. With --split, only during the split")
	flags.Float64Var(&f.Loss, "loss", 0, "share of messages that are lost, once the ring is complete")
	flags.DurationVar(&f.Split, "split", 0, "split the network for this long, when the lookups begin")
	flags.IntVar(&f.Rings, "rings", 2, "number of parts that --split makes")
	flags.IntVar(&f.Regions, "regions", 1, "number of regions with peers")
	flags.DurationVar(&f.RegionDelay, "region-delay", 75*time.Millisecond, "one-way delay between regions, besides 5 to 50 ms")
	flags.Float64Var(&f.Liars, "liars", 0, "share of the peers that lie when asked who owns a key")
	flags.BoolVar(&f.Wary, "wary", false, "check each answer with other peers, as open rings do; default: with --liars or --sybils")
	flags.IntVar(&f.Sybils, "sybils", 0, "additional liars, with positions around one key; every other lookup is for that key")
	flags.BoolVar(&f.PlainChord, "plain-chord", false, "also run the same lookups in textbook Chord")
	flags.StringVar(&f.workload, "workload", lookupsWorkload, "what the peers do: lookups, keys, or tasks: uts, pareto or bag")
	flags.IntVar(&f.Keys, "keys", 1_000_000, "with --workload keys: number of keys")
	flags.DurationVar(&f.work.Grain, "grain", 0, "length of a task, with pareto of the shortest one; 0 is 1s, and 300ms with uts")
	flags.DurationVar(&f.work.RTT, "rtt", 20*time.Millisecond, "round trip between peers that share tasks")
	flags.Float64Var(&f.work.Load, "load", 0.8, "with pareto: share of the time that peers are busy")
	flags.Float64Var(&f.Lookups, "rate", 50, "lookups per second, of all peers together")
	flags.DurationVar(&f.Duration, "duration", time.Minute, "virtual time of the lookups, once the ring is complete; with tasks, work for each peer")
}

// validate returns an error if a flag has an impossible value, or does not go with another one.
func (f *modelFlags) validate(cmd *cobra.Command) error {
	switch {
	case f.schedules < 0:
		return usage(modelCommand, "--schedules must not be negative, is %d", f.schedules)
	case f.schedules > 1 && f.trace:
		return usage(modelCommand, "--trace shows one history, not %d", f.schedules)
	case f.rough && f.schedules == 0:
		return usage(modelCommand, "--rough is for --schedules")
	case f.workload != lookupsWorkload && f.workload != keysWorkload && !slices.Contains(model.Workloads(), model.Workload(f.workload)):
		return usage(modelCommand, "--workload must be lookups, keys, uts, pareto or bag, not %q", f.workload)
	}
	if slices.Contains(model.Workloads(), model.Workload(f.workload)) && f.schedules == 0 {
		return f.work.validate(cmd, f)
	}
	for _, name := range workFlags {
		if cmd.Flags().Changed(name) {
			return usage(modelCommand, "--%s is for --workload uts, pareto or bag", name)
		}
	}
	if f.schedules > 0 {
		for _, name := range []string{
			"peers", "positions", "successors", "fingers-only", "kill", "churn", "loss", "split", "rings", "regions",
			"region-delay", "liars", "sybils", "wary", "plain-chord", "workload", "rate", "duration",
		} {
			if cmd.Flags().Changed(name) {
				return usage(modelCommand, "--%s does not go with --schedules: a history draws it from its seed", name)
			}
		}
		return nil
	}
	if f.workload == keysWorkload {
		for _, name := range []string{
			"kill", "churn", "loss", "split", "rings", "regions", "region-delay", "liars", "sybils", "wary", "rate", "duration",
		} {
			if cmd.Flags().Changed(name) {
				return usage(modelCommand, "--%s does not go with --workload keys, which places keys in a ring at rest", name)
			}
		}
	} else if cmd.Flags().Changed("keys") {
		return usage(modelCommand, "--keys is for --workload keys")
	} else {
		f.Keys = 0
	}
	if !f.warySet {
		f.Wary = f.Liars > 0 || f.Sybils > 0
	}
	return f.validateRing()
}

// validateRing checks the flags of a simulated ring with lookups or keys.
func (f *modelFlags) validateRing() error {
	switch {
	case f.Peers < 1 || f.Peers > model.MaxPeers:
		return usage(modelCommand, "--peers must be from 1 to %d, not %d", model.MaxPeers, f.Peers)
	case f.Positions < 1 || f.Positions > 64:
		return usage(modelCommand, "--positions must be from 1 to 64, not %d", f.Positions)
	case f.SuccessorPeers < 1 || f.SuccessorPeers > 64:
		return usage(modelCommand, "--successors must be from 1 to 64, not %d", f.SuccessorPeers)
	case !(f.Kill >= 0 && f.Kill < 1):
		return usage(modelCommand, "--kill must be from 0 up to 1, not %v", f.Kill)
	case !(f.Loss >= 0 && f.Loss < 1):
		return usage(modelCommand, "--loss must be from 0 up to 1, not %v", f.Loss)
	case f.Churn < 0 || f.Churn > model.MaxDuration:
		return usage(modelCommand, "--churn must be from 0 to %v, not %v", model.MaxDuration, f.Churn)
	case f.Split < 0:
		return usage(modelCommand, "--split must not be negative, is %v", f.Split)
	case f.Rings < 2 || f.Rings > model.MaxRings:
		return usage(modelCommand, "--rings must be from 2 to %d, not %d", model.MaxRings, f.Rings)
	case f.workload == keysWorkload && (f.Keys < 1 || f.Keys > model.MaxKeys):
		return usage(modelCommand, "--keys must be from 1 to %d, not %d", model.MaxKeys, f.Keys)
	case f.Regions < 1:
		return usage(modelCommand, "--regions must be at least 1, not %d", f.Regions)
	case !(f.Liars >= 0 && f.Liars < 1):
		return usage(modelCommand, "--liars must be from 0 up to 1, not %v", f.Liars)
	case f.Sybils < 0 || f.Sybils > f.Peers:
		return usage(modelCommand, "--sybils must be from 0 to the number of peers, not %d", f.Sybils)
	case f.RegionDelay < 0 || f.RegionDelay > model.MaxRegionDelay:
		return usage(modelCommand, "--region-delay must be from 0 to %v, not %v", model.MaxRegionDelay, f.RegionDelay)
	case f.Duration <= 0 || f.Duration > model.MaxDuration:
		return usage(modelCommand, "--duration must be more than 0 and at most %v, not %v", model.MaxDuration, f.Duration)
	case f.Split >= f.Duration:
		return usage(modelCommand, "--split %v must end within the --duration of %v, or nothing can heal", f.Split, f.Duration)
	case !(f.Lookups > 0 && f.Lookups <= model.MaxLookups):
		return usage(modelCommand, "--rate must be more than 0 and at most %d, not %v", model.MaxLookups, f.Lookups)
	}
	return nil
}

// traceTo returns where the trace is written, or nil if --trace was not given.
func (c *console) traceTo(f modelFlags) io.Writer {
	switch {
	case !f.trace:
		return nil
	case c.json:
		return c.err
	default:
		return c.out
	}
}

// netsimModel simulates one ring, and prints the result.
func (c *console) netsimModel(ctx context.Context, f modelFlags) error {
	f.Trace = c.traceTo(f)
	last := time.Now()
	f.Tell = func(part string, done float64) {
		if time.Since(last) > 100*time.Millisecond {
			last = time.Now()
			c.progress("%-10s %s", part, bar(done))
		}
	}
	defer collectLessOften(f.Peers)()
	rep, err := model.Run(ctx, f.Settings)
	c.progress("")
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
	return c.print(doc, func(out io.Writer) {
		if f.Keys > 0 {
			c.printPlaced(out, doc)
		} else {
			c.printModel(out, doc)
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

// doc returns a document with the fields that all runs have.
func (f *modelFlags) doc() modelDoc {
	return modelDoc{Seed: f.Seed, Schedules: f.schedules, Rough: f.rough}
}

// bar returns a progress bar. done is from 0 to 1.
func bar(done float64) string {
	const width = 30
	n := min(max(int(done*width), 0), width)
	return fmt.Sprintf("[%s%s] %3.0f%%", strings.Repeat("#", n), strings.Repeat(".", width-n), 100*done)
}
