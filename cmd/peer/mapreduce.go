package main

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// mapReduceFlags are the flags of `peer mapreduce`.
type mapReduceFlags struct {
	mapper, combine, reduce, function string

	prefix   string
	keys     []string
	whole    bool
	maps     int
	out, bad string

	formulas formulas

	durable, wait bool

	limit                     time.Duration
	priority, retries, verify int
}

// mapReduceCommand returns the command `peer mapreduce`.
func mapReduceCommand(c *cli.Console) *cobra.Command {
	var f mapReduceFlags
	cmd := &cobra.Command{
		Use:   "mapreduce [FILE ...]",
		Short: "Run your own map and reduce functions over files or values",
		Long: `Run a map function on each line of some files or values, group what it emits by
key, and run a reduce function on each key with all its values. All peers of the
ring take part. The rows are the same as on one machine, in the order of their
keys, however many peers take part or fail.

The functions are WebAssembly modules, or functions that Go programs of the ring
registered under the name after --func. This command reads the files itself, as
its user, and sends peers the parts that they process. Files may be compressed
with gzip or zstd, and ** in a pattern stands for any number of folders.

The rows go to the file after --out, or to standard output: as CSV, or as JSON
Lines with -o json or a file name that ends in .jsonl. The file appears when it
is complete.

With --durable another peer continues if this one dies, and the rows stay in the
ring for a week: peer mapreduce result fetches them at any peer. The files are
copied into the ring first.`,
		Example: "  peer mapreduce --map words.wasm --reduce sum.wasm 'books/*.txt' --out counts.csv\n  peer mapreduce --map words.wasm --combine sum.wasm --reduce sum.wasm --prefix songs/\n  peer mapreduce --func words 'books/*.txt'",
		RunE: func(cmd *cobra.Command, args []string) error {
			spec, err := f.spec(args)
			if err != nil {
				return err
			}
			return c.WithPatientClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				if !f.wait {
					return startMapReduce(ctx, c, cl, spec)
				}
				return mapReduce(ctx, c, cl, spec, f.out, f.bad, f.formulas)
			})
		},
	}
	cmd.AddCommand(mapReduceResultCommand(c))
	flags := cmd.Flags()
	flags.StringVar(&f.mapper, "map", "", "map `module`, which emits keyed values for a line: FILE.wasm, or wasm:HASH if the ring has it")
	flags.StringVar(&f.reduce, "reduce", "", "reduce `module`, which is called with each key and all its values")
	flags.StringVar(&f.combine, "combine", "", "`module` that combines several values of a key, to send less data; often the one of --reduce")
	flags.StringVar(&f.function, "func", "", "`name` of a MapReduce that Go programs of the ring registered, instead of modules")
	flags.StringVar(&f.prefix, "prefix", "", "also read the values of all keys with this prefix")
	flags.StringArrayVar(&f.keys, "key", nil, "also read the value of this key; may be repeated")
	flags.BoolVar(&f.whole, "whole", false, "treat each file or value as one record, instead of each line")
	flags.StringVar(&f.out, "out", "", "write the rows to this `file`: CSV, or JSON Lines if it ends in .jsonl")
	flags.StringVar(&f.bad, "bad", "", "write records at which the map function fails to this `file`, and continue without them")
	flags.IntVar(&f.maps, "maps", 0, "cut the inputs into about this `number` of map tasks, up to 1024; 0 lets the peer choose")
	f.formulas.addFlag(flags)
	flags.BoolVar(&f.durable, "durable", false, "keep the job and its rows in the ring, so that another peer continues if this one dies")
	flags.BoolVar(&f.wait, "wait", true, "wait for the rows; --wait=false needs --durable, and prints the ID of the job")
	flags.DurationVar(&f.limit, "limit", 0, "time limit of each attempt at a task; 0 is the default of the peer that runs it")
	flags.IntVar(&f.priority, "priority", 0, "priority from -9 to 9; in a queue, tasks with a higher one run first")
	flags.IntVar(&f.retries, "retries", 0, "how often to run a task again that returned an error, up to 8; on another peer if possible")
	flags.IntVar(&f.verify, "verify", 0, "run each task on this number of peers, up to 9, and use the majority's result; 0 runs it once")
	return cmd
}

// spec returns what the flags describe. It reads the modules and finds the files.
func (f *mapReduceFlags) spec(patterns []string) (client.MapReduceSpec, error) {
	spec := client.MapReduceSpec{
		Func: f.function, Prefix: f.prefix, Keys: f.keys, Whole: f.whole, Time: f.limit, Priority: f.priority, Retries: f.retries, Verify: f.verify,
		Durable: f.durable, Maps: f.maps, SkipBad: f.bad != "", Types: client.AnyTypes,
	}
	const command = "peer mapreduce"
	switch {
	case f.function != "" && f.mapper+f.combine+f.reduce != "":
		return spec, cli.Usage(command, "--func names the functions; leave --map, --combine and --reduce out")
	case f.function == "" && (f.mapper == "" || f.reduce == ""):
		return spec, cli.Usage(command, "name the functions: --map FILE.wasm --reduce FILE.wasm, or --func NAME")
	case len(patterns) == 0 && f.prefix == "" && len(f.keys) == 0:
		return spec, cli.Usage(command, "name what to read: files, --prefix or --key")
	case f.limit < 0:
		return spec, cli.Usage(command, "--limit must not be negative")
	case !f.wait && !f.durable:
		return spec, cli.Usage(command, "--wait=false leaves the rows in the ring, which needs --durable")
	case !f.wait && f.out != "":
		return spec, cli.Usage(command, "--wait=false writes no rows; leave --out to: peer mapreduce result")
	case !f.wait && f.bad != "":
		return spec, cli.Usage(command, "--bad writes its file when the run ends, so leave --wait=false out")
	}
	for _, m := range []struct {
		name string
		to   *client.Code
	}{{f.mapper, &spec.Map}, {f.combine, &spec.Combine}, {f.reduce, &spec.Reduce}} {
		if hash, ok := strings.CutPrefix(m.name, "wasm:"); ok {
			m.to.Hash = hash
		} else if m.name != "" {
			module, err := cli.ReadModule(m.name)
			if err != nil {
				return spec, err
			}
			m.to.Module = module
		}
	}
	var err error
	spec.Files, err = client.OpenInputs(patterns...)
	return spec, err
}

// mapReduce runs a MapReduce and writes its rows.
func mapReduce(ctx context.Context, c *cli.Console, cl *client.Client, spec client.MapReduceSpec, path, badPath string, f formulas) error {
	if path != "" && filepath.Clean(path) == filepath.Clean(badPath) {
		return cli.Usage("peer mapreduce", "--out and --bad name the same file")
	}
	for _, file := range spec.Files {
		if err := cmp.Or(spareInputs("out", path, file.Name), spareInputs("bad", badPath, file.Name)); err != nil {
			return err
		}
	}
	bad, err := openBadRecords(badPath, f.Escape)
	if err != nil {
		return err
	}
	defer bad.file.discard()
	out, err := newRowWriter(c, path, f)
	if err != nil {
		return err
	}
	defer out.discard()
	job := durableJob{console: c, result: "peer mapreduce result", id: spec.Job}
	spec.Progress = func(s client.MapReduceStats) {
		job.learn(&s)
		c.Progress("%s", stepOf(&s))
	}
	run, err := cl.MapReduce(ctx, spec)
	if err != nil {
		c.Progress("")
		return job.waitedFor(err)
	}
	defer run.Close()
	if run.Stats().Join != "" {
		return &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("job %s runs an SQL query", spec.Job), Fix: "peer sql result " + spec.Job}
	}
	for row, err := range run.Rows(ctx) {
		if record := row.Bad(); record != nil {
			err = bad.add(record)
		} else if err == nil {
			err = out.write(row)
		}
		if err != nil {
			c.Progress("")
			return job.waitedFor(err)
		}
	}
	c.Progress("")
	if err := out.finish(); err != nil {
		return err
	}
	out.formulas.tell(c, path)
	if err := bad.close(c); err != nil {
		return err
	}
	s := run.Stats()
	again := ""
	if s.Again > 0 {
		again = fmt.Sprintf("; %s more, since peers were lost", cli.Count(s.Again, "task"))
	}
	if !c.JSON {
		c.Note("%s from %s of %s, by %s and %s%s", cli.Count(out.rows, "row"), cli.Count(s.Inputs, "input"), cli.ByteCount(s.Bytes),
			cli.Count(s.Maps, "map task"), cli.Count(s.Reduces, "reduce task"), again)
	}
	newStepReport(&s).tell(c, "value")
	return nil
}

// mapReduceResultCommand returns the command `peer mapreduce result`.
func mapReduceResultCommand(c *cli.Console) *cobra.Command {
	var out, bad string
	var f formulas
	cmd := &cobra.Command{
		Use:   "result ID",
		Short: "Wait for a durable MapReduce, and write its rows",
		Long: `Wait for a MapReduce that was started with --durable, and write its rows as peer
mapreduce does. Any peer of the ring has them, for a week. peer job show and
peer job cancel accept the same ID.`,
		Example: "  peer mapreduce result 62a20cf3f3ccb2783d36999600637ea6 --out counts.csv",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.WithPatientClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				id, err := fullID(ctx, cl, args[0])
				if err != nil {
					return err
				}
				return mapReduce(ctx, c, cl, client.MapReduceSpec{Job: id}, out, bad, f)
			})
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "write the rows to this `file`: CSV, or JSON Lines if it ends in .jsonl")
	cmd.Flags().StringVar(&bad, "bad", "", "write the records that the run has set aside to this `file`")
	f.addFlag(cmd.Flags())
	return cmd
}

// startMapReduce starts a durable MapReduce and prints its ID.
func startMapReduce(ctx context.Context, c *cli.Console, cl *client.Client, spec client.MapReduceSpec) error {
	spec.Progress = func(s client.MapReduceStats) { c.Progress("%s", stepOf(&s)) }
	id, err := cl.StartMapReduce(ctx, spec)
	c.Progress("")
	if err != nil {
		return err
	}
	return printStarted(c, id, "peer mapreduce result")
}
