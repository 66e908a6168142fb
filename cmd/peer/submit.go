package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// maxTasks is how many tasks a job may have.
const maxTasks = 1 << 16

// submitCommand returns the command `peer submit`.
func submitCommand(c *cli.Console) *cobra.Command {
	var f submitFlags
	cmd := &cobra.Command{
		Use:   "submit {NAME | FILE.wasm | wasm:HASH | -- COMMAND ...}",
		Short: "Run a program, a function or a WebAssembly module on idle peers",
		Long: `Run a program, a function or a module as one task or several. A module uses
WASI preview 1, and has its input on standard input and its output on standard
output. Idle peers steal tasks from busy ones, so the work spreads over the
ring. Once submitted, a module is stored in the ring, and wasm: with its SHA-256
hash names it.

--input-file names a file with the input of each task, and --text is the input
itself, in which {i} stands for the number of the task. --input accepts either:
the name of a file, - for standard input, or the text itself, unless it looks
like a path. An input has up to 512 KiB. Functions that a Go program registered
take JSON, such as '"some text"', unless they take []byte.

With --each PREFIX there is one task for each key with that prefix. Its input is
the key, not the value; a module can read the value if --grant names the
namespace. The task runs at a peer that has the key, unless these are much
busier than others.

With --lines, --files or --files-from there is one task for each line or file.
Outputs go to standard output as the tasks end, or into the folder after --out.
A failed task does not stop the others, and --resume runs only the missing ones.

A program is the NAME of an entry in the settings of peers, or a COMMAND for
peers that were started with --allow-from. No shell reads the command. In its
arguments {} stands for the line or the file, {in} for the file or the value of
the key, {out} for the beginning of the names of output files, and {i} for the
number of the item. The files of a program may have any size.`,
		Example: "  peer submit --files 'films/*.mp4' --out thumbs/ -- ffmpeg -i {in} -frames 1 {out}.jpg\n  peer submit thumb --files 'films/*.mp4' --arg width=320 --out thumbs/\n  peer submit --lines runs.txt --with fit.py -- python3 fit.py {}\n  peer submit sha256 --text 'item {i}' --n 1000\n  peer submit wordcount --input-file book.txt\n  peer submit filter.wasm --input-file - < data\n  peer submit words.wasm --each songs/ --grant songs",
		Args: func(cmd *cobra.Command, args []string) error {
			if cmd.ArgsLenAtDash() == 0 && len(args) > 0 {
				return nil
			}
			if len(args) > 1 && f.list.given() {
				return cli.Usage("peer submit", "peer submit takes one name, not %d words: a pattern stands in quotes, and a command stands after --", len(args))
			}
			return cobra.ExactArgs(1)(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return submit(cmd.Context(), c, &f, args, cmd.ArgsLenAtDash() == 0)
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&f.input, "input", "", "input of each task: a file, - or a text")
	flags.StringVar(&f.inputFile, "input-file", "", "input of each task: the content of this `file`, or - for standard input")
	flags.StringVar(&f.text, "text", "", "input of each task: this `text`, even if a file has that name")
	flags.IntVar(&f.n, "n", 1, "number of tasks")
	flags.StringVar(&f.each, "each", "", "run one task for each key with this prefix; the input is the key. Replaces --input and --n")
	flags.BoolVar(&f.durable, "durable", false, "keep the job's state in the ring, so that another peer continues if this one dies, and each task has one result")
	flags.StringVar(&f.grant, "grant", "", "namespace whose keys a WebAssembly module may read and write")
	flags.IntVar(&f.verify, "verify", 0, "run each task on this number of peers, up to 9, and use the majority's result; 0 runs it once")
	flags.IntVar(&f.priority, "priority", 0, "priority from -9 to 9; in a queue, tasks with a higher one run first")
	flags.IntVar(&f.retries, "retries", 0, "how often to run a task again that returned an error, up to 8; on another peer if possible")
	flags.DurationVar(&f.deadline, "deadline", 0, "end the job after this time, even if tasks are left; 0 is never")
	flags.BoolVar(&f.wait, "wait", true, "wait for the results")
	flags.DurationVar(&f.limit, "limit", 0, "time limit of each attempt at a task; 0 is the default of the peer that runs it")
	flags.Int64Var(&f.memory, "memory", 0, "memory limit of a WebAssembly task in `bytes`, such as 512MiB; 0 is the default of the peer that runs it")
	cli.TakeSizes(flags, "memory")
	f.needs.register(flags)
	f.list.add(flags)
	return cmd
}

// submit runs the job that the command line describes. args are a name, or a command if they stood after --.
func submit(ctx context.Context, c *cli.Console, f *submitFlags, args []string, afterDash bool) error {
	name, list := args[0], client.ListSpec{}
	isModule := strings.HasPrefix(name, "wasm:") || strings.HasSuffix(name, ".wasm")
	if afterDash && (len(args) > 1 || !isModule) {
		name, list.Command = "", args
	}
	spec, err := jobSpec(c, name, *f)
	if err != nil {
		return err
	}
	return c.WithPatientClient(ctx, func(ctx context.Context, cl *client.Client) error {
		if len(args) == 1 && !isModule {
			if err := resolveName(ctx, cl, f, args[0], &spec, &list); err != nil {
				return err
			}
		}
		if list.Program != "" || list.Command != nil || f.list.given() {
			list.Job = spec
			return submitList(ctx, c, cl, f, list)
		}
		id, err := cl.Submit(ctx, spec)
		if err != nil {
			return err
		}
		if !f.wait {
			warnIfUnfit(ctx, c, cl, id, &spec)
			return printSubmitted(ctx, c, cl, id, len(spec.Inputs))
		}
		job, err := followJob(ctx, c, cl, id, unknownFunction)
		if err != nil {
			return err
		}
		return printOutcome(ctx, c, cl, job)
	})
}

// jobSpec returns the job that the flags describe. code is the name of a function, "wasm:" and a hash, or
// the path of a module. It reads the module and the input.
func jobSpec(c *cli.Console, code string, f submitFlags) (client.JobSpec, error) {
	spec := client.JobSpec{Code: client.Code{Func: code}, Time: f.limit, Memory: f.memory, Grant: f.grant, Durable: f.durable, Verify: f.verify, Priority: f.priority, Retries: f.retries, Deadline: f.deadline}
	spec.Needs, spec.Where = f.needs.texts()
	switch {
	case f.n < 1 || f.n > maxTasks:
		return spec, cli.Usage("peer submit", "--n must be from 1 to %d, not %d", maxTasks, f.n)
	case f.each != "" && (f.input+f.inputFile+f.text != "" || f.n != 1):
		return spec, cli.Usage("peer submit", "--each makes the inputs; leave --input and --n out")
	case f.limit < 0 || f.memory < 0 || f.deadline < 0:
		return spec, cli.Usage("peer submit", "--limit, --memory and --deadline must not be negative")
	}
	if hash, ok := strings.CutPrefix(code, "wasm:"); ok {
		spec.Code = client.Code{Hash: hash}
	} else if strings.HasSuffix(code, ".wasm") {
		module, err := cli.ReadModule(code)
		if err != nil {
			return spec, err
		}
		spec.Code = client.Code{Module: module}
	}
	if spec.Code.Func != "" && spec.Memory != 0 {
		c.Warn("--memory does nothing for a function of Go, which shares the memory of the peer that runs it")
		spec.Memory = 0
	}
	if f.each != "" {
		spec.Each = f.each
		return spec, nil
	}
	input, text, isText, err := jobInput(c, f)
	if err != nil {
		return spec, err
	}
	spec.Inputs = make([][]byte, f.n)
	for i := range spec.Inputs {
		spec.Inputs[i] = input
		if isText {
			spec.Inputs[i] = []byte(strings.ReplaceAll(text, "{i}", strconv.Itoa(i)))
		}
	}
	return spec, nil
}

// printSubmitted prints the ID of a job that was submitted, without waiting for it. tasks is 0 if the peer
// made the list of tasks; then the peer is asked for their number.
func printSubmitted(ctx context.Context, c *cli.Console, cl *client.Client, id string, tasks int) error {
	if tasks == 0 {
		job, err := cl.JobPart(ctx, withoutResults(id))
		if err != nil {
			return err
		}
		tasks = job.Tasks
	}
	doc := struct {
		Job   string `json:"job"`
		Tasks int    `json:"tasks"`
	}{id, tasks}
	return c.Print(doc, func(out io.Writer) {
		if c.Quiet {
			fmt.Fprintln(out, id)
			return
		}
		fmt.Fprintf(out, "job %s of %s is under way; see it with: %s\n", id, cli.Count(tasks, "task"), c.AddHome("peer job show "+id))
	})
}

// jobInput returns the input of a job from the flags --input, --input-file and --text of `peer submit`. If
// it is a text, isText is set, and text may still have {i} in it, for which each task gets its number.
func jobInput(c *cli.Console, f submitFlags) (input []byte, text string, isText bool, err error) {
	switch {
	case f.inputFile != "":
		if f.input != "" || f.text != "" {
			break
		}
		if f.inputFile == "-" {
			input, err = cli.ReadAll(c.In, "standard input", cli.MaxInput)
		} else {
			input, err = cli.ReadFile(f.inputFile, cli.MaxInput)
		}
		return input, "", false, err
	case f.text != "":
		if f.input != "" {
			break
		}
		return nil, f.text, true, nil
	default:
		input, isText, err = c.ReadInput(f.input)
		return input, f.input, isText, err
	}
	return nil, "", false, cli.Usage("peer submit", "--input, --input-file and --text are three ways to name one input; give one of them")
}
