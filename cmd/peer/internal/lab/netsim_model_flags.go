package lab

import (
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/netsim/model"
)

// ModelCommand is the name of the command in errors.
const ModelCommand = "peer netsim model"

// lookupsWorkload is the default of --workload: the peers look up keys.
const lookupsWorkload = "lookups"

// keysWorkload is the value of --workload with which keys are placed in a ring at rest.
const keysWorkload = "keys"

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
		return cli.Usage(ModelCommand, "--schedules must not be negative, is %d", f.schedules)
	case f.schedules > 1 && f.trace:
		return cli.Usage(ModelCommand, "--trace shows one history, not %d", f.schedules)
	case f.rough && f.schedules == 0:
		return cli.Usage(ModelCommand, "--rough is for --schedules")
	case f.workload != lookupsWorkload && f.workload != keysWorkload && !slices.Contains(model.Workloads(), model.Workload(f.workload)):
		return cli.Usage(ModelCommand, "--workload must be lookups, keys, uts, pareto or bag, not %q", f.workload)
	}
	if slices.Contains(model.Workloads(), model.Workload(f.workload)) && f.schedules == 0 {
		return f.work.validate(cmd, f)
	}
	for _, name := range workFlags {
		if cmd.Flags().Changed(name) {
			return cli.Usage(ModelCommand, "--%s is for --workload uts, pareto or bag", name)
		}
	}
	if f.schedules > 0 {
		for _, name := range []string{
			"peers", "positions", "successors", "fingers-only", "kill", "churn", "loss", "split", "rings", "regions",
			"region-delay", "liars", "sybils", "wary", "plain-chord", "workload", "rate", "duration",
		} {
			if cmd.Flags().Changed(name) {
				return cli.Usage(ModelCommand, "--%s does not go with --schedules: a history draws it from its seed", name)
			}
		}
		return nil
	}
	if f.workload == keysWorkload {
		for _, name := range []string{
			"kill", "churn", "loss", "split", "rings", "regions", "region-delay", "liars", "sybils", "wary", "rate", "duration",
		} {
			if cmd.Flags().Changed(name) {
				return cli.Usage(ModelCommand, "--%s does not go with --workload keys, which places keys in a ring at rest", name)
			}
		}
	} else if cmd.Flags().Changed("keys") {
		return cli.Usage(ModelCommand, "--keys is for --workload keys")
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
		return cli.Usage(ModelCommand, "--peers must be from 1 to %d, not %d", model.MaxPeers, f.Peers)
	case f.Positions < 1 || f.Positions > 64:
		return cli.Usage(ModelCommand, "--positions must be from 1 to 64, not %d", f.Positions)
	case f.SuccessorPeers < 1 || f.SuccessorPeers > 64:
		return cli.Usage(ModelCommand, "--successors must be from 1 to 64, not %d", f.SuccessorPeers)
	case !(f.Kill >= 0 && f.Kill < 1):
		return cli.Usage(ModelCommand, "--kill must be from 0 up to 1, not %v", f.Kill)
	case !(f.Loss >= 0 && f.Loss < 1):
		return cli.Usage(ModelCommand, "--loss must be from 0 up to 1, not %v", f.Loss)
	case f.Churn < 0 || f.Churn > model.MaxDuration:
		return cli.Usage(ModelCommand, "--churn must be from 0 to %v, not %v", model.MaxDuration, f.Churn)
	case f.Split < 0:
		return cli.Usage(ModelCommand, "--split must not be negative, is %v", f.Split)
	case f.Rings < 2 || f.Rings > model.MaxRings:
		return cli.Usage(ModelCommand, "--rings must be from 2 to %d, not %d", model.MaxRings, f.Rings)
	case f.workload == keysWorkload && (f.Keys < 1 || f.Keys > model.MaxKeys):
		return cli.Usage(ModelCommand, "--keys must be from 1 to %d, not %d", model.MaxKeys, f.Keys)
	case f.Regions < 1:
		return cli.Usage(ModelCommand, "--regions must be at least 1, not %d", f.Regions)
	case !(f.Liars >= 0 && f.Liars < 1):
		return cli.Usage(ModelCommand, "--liars must be from 0 up to 1, not %v", f.Liars)
	case f.Sybils < 0 || f.Sybils > f.Peers:
		return cli.Usage(ModelCommand, "--sybils must be from 0 to the number of peers, not %d", f.Sybils)
	case f.RegionDelay < 0 || f.RegionDelay > model.MaxRegionDelay:
		return cli.Usage(ModelCommand, "--region-delay must be from 0 to %v, not %v", model.MaxRegionDelay, f.RegionDelay)
	case f.Duration <= 0 || f.Duration > model.MaxDuration:
		return cli.Usage(ModelCommand, "--duration must be more than 0 and at most %v, not %v", model.MaxDuration, f.Duration)
	case f.Split >= f.Duration:
		return cli.Usage(ModelCommand, "--split %v must end within the --duration of %v, or nothing can heal", f.Split, f.Duration)
	case !(f.Lookups > 0 && f.Lookups <= model.MaxLookups):
		return cli.Usage(ModelCommand, "--rate must be more than 0 and at most %d, not %v", model.MaxLookups, f.Lookups)
	}
	return nil
}

// workFlags are the flags that are only for simulated tasks.
var workFlags = []string{"grain", "rtt", "load"}

// workOptions are the flags for simulated tasks.
type workOptions struct {
	model.WorkSettings
}

// validate checks the flags of a run with tasks, and completes its settings.
func (o *workOptions) validate(cmd *cobra.Command, f *modelFlags) error {
	for _, name := range []string{
		"positions", "successors", "fingers-only", "churn", "loss", "split", "rings", "regions", "region-delay",
		"plain-chord", "rate", "trace", "rough",
	} {
		if cmd.Flags().Changed(name) {
			return cli.Usage(ModelCommand, "--%s does not go with --workload %s", name, f.workload)
		}
	}
	switch {
	case f.Peers < 1 || f.Peers > model.MaxWorkers:
		return cli.Usage(ModelCommand, "--peers must be from 1 to %d with tasks, not %d", model.MaxWorkers, f.Peers)
	case !(f.Kill >= 0 && f.Kill < 1):
		return cli.Usage(ModelCommand, "--kill must be from 0 up to 1, not %v", f.Kill)
	case f.Kill > 0 && f.workload == string(model.WorkPareto):
		return cli.Usage(ModelCommand, "--kill does not go with --workload pareto: the jobs of a peer go with it")
	case f.Duration <= 0 || f.Duration > model.MaxDuration:
		return cli.Usage(ModelCommand, "--duration must be more than 0 and at most %v, not %v", model.MaxDuration, f.Duration)
	case o.Grain < 0 || o.Grain > f.Duration:
		return cli.Usage(ModelCommand, "--grain must be from 0 to --duration, is %v of %v", o.Grain, f.Duration)
	case o.RTT < 0 || o.RTT > time.Minute:
		return cli.Usage(ModelCommand, "--rtt must be from 0 to 1m, not %v", o.RTT)
	case !(o.Load > 0 && o.Load < 1):
		return cli.Usage(ModelCommand, "--load must be above 0 and below 1, not %v", o.Load)
	}
	o.Workload, o.Peers, o.Seed, o.Work = model.Workload(f.workload), f.Peers, f.Seed, f.Duration
	o.Kill = min(int(f.Kill*float64(f.Peers)+0.5), f.Peers-1)
	if o.Tasks() > model.MaxTasks {
		return cli.Usage(ModelCommand, "--duration %v for each of %s is more than %d tasks: make --grain longer", f.Duration, cli.Count(f.Peers, "peer"), model.MaxTasks)
	}
	return nil
}

// traceTo returns where the trace is written, or nil if --trace was not given.
func traceTo(c *cli.Console, f modelFlags) io.Writer {
	switch {
	case !f.trace:
		return nil
	case c.JSON:
		return c.Err
	default:
		return c.Out
	}
}

// doc returns a document with the fields that all runs have.
func (f *modelFlags) doc() modelDoc {
	return modelDoc{Seed: f.Seed, Schedules: f.schedules, Rough: f.rough}
}
