package main

import (
	"slices"
	"time"

	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/cmd/peer/internal/batch"
)

// defaultSuffix ends the names of files that hold standard output.
const defaultSuffix = ".out"

// submitFlags are the flags of `peer submit`.
type submitFlags struct {
	input     string
	inputFile string
	text      string
	each      string
	n         int
	wait      bool
	limit     time.Duration
	memory    int64

	grant    string
	durable  bool
	verify   int
	priority int
	retries  int
	deadline time.Duration
	needs    needsFlags

	list listFlags
}

// listFlags are the flags of `peer submit` for lists and programs.
type listFlags struct {
	lines, filesFrom  string
	files, with, args []string
	null, warm        bool
	resume            bool
	output            batch.Options
}

func (f *listFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&f.lines, "lines", "", "run one task for each line of this `file` that is not empty; - is standard input")
	flags.StringArrayVar(&f.files, "files", nil, "run one task for each file that matches this `pattern`; may be repeated")
	flags.StringVar(&f.filesFrom, "files-from", "", "run one task for each path in this `file`; - is standard input")
	flags.BoolVarP(&f.null, "null", "0", false, "items of --lines and --files-from end with a zero byte, as find -print0 writes them")
	flags.StringArrayVar(&f.args, "arg", nil, "`NAME=VALUE` for a placeholder of the program; may be repeated")
	flags.StringArrayVar(&f.with, "with", nil, "send the files of this `pattern`, such as the script, once to each peer; may be repeated")
	flags.BoolVar(&f.warm, "warm", false, "keep the process of the command, and give it one task after the other over a pipe")
	flags.BoolVar(&f.resume, "resume", false, "leave out the tasks that an earlier run of this command has finished")
	addOutputFlags(flags, &f.output)
	flags.BoolVar(&f.output.Raw, "raw", false, "add no newlines between the outputs of a list")
	flags.BoolVarP(&f.output.InOrder, "keep-order", "k", false, "print the outputs in the order of the list, instead of as the tasks end")
}

// addOutputFlags adds the flags that say where the outputs of a list go.
func addOutputFlags(flags *pflag.FlagSet, o *batch.Options) {
	flags.StringVar(&o.Folder, "out", "", "write the outputs of a list into this `folder`, named after their inputs")
	flags.StringVar(&o.Suffix, "suffix", defaultSuffix, "with --out, the `ending` of the files that hold standard output")
}

// sources returns how many flags name the items of a list.
func (f *listFlags) sources() int {
	return len(slices.DeleteFunc([]bool{f.lines != "", f.filesFrom != "", len(f.files) > 0}, func(given bool) bool { return !given }))
}

// given reports whether a flag asks for more than an ordinary job does.
func (f *listFlags) given() bool {
	return f.sources() > 0 || len(f.with)+len(f.args) > 0 || f.null || f.warm || f.resume || f.output.InOrder || f.output.Raw || f.output.Folder != ""
}
