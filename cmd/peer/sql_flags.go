package main

import (
	"cmp"
	"io"
	"path/filepath"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute/tabular"
)

// sqlFlags are the flags of `peer sql`.
type sqlFlags struct {
	describe string
	explain  bool
	file     string
	bad      string
	zone     string
	durable  bool
	wait     bool
	memory   cli.Size
	share    cli.Size
	move     cli.Size
	options  tabular.Options

	functions []string
	stdin     io.Reader // the source of the file '-'; nil if the query was read from it, and in a refresh
	sqlOutput
}

// allow checks the files that a name in a query stands for. It returns an error if the command cannot read them, or would overwrite one.
func (f *sqlFlags) allow(files []string) error {
	if f.file == "-" && (files[0] == "-" || files[0] == "/dev/stdin") {
		return cli.Usage("peer sql", "standard input has the query, so it cannot have rows too; name a file after --file")
	}
	if files[0] == "-" {
		files = []string{"/dev/stdin"} // the shell may have opened a file for it
	}
	return f.spare(files...)
}

// spare returns an error if --out or --bad names one of the files that the command reads.
func (f *sqlFlags) spare(inputs ...string) error {
	if f.out != "" && filepath.Clean(f.out) == filepath.Clean(f.bad) {
		return cli.Usage("peer sql", "--out and --bad name the same file")
	}
	return cmp.Or(spareInputs("out", f.out, inputs...), spareInputs("bad", f.bad, inputs...))
}
