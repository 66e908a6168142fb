package main

import (
	"path/filepath"
	"slices"

	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/program"
	"github.com/chorus-net/chorus/overlay"
)

// allowFlags are the flags of `peer run` that add to the entry for any command.
type allowFlags struct{ from, read []string }

func (f *allowFlags) register(flags *pflag.FlagSet) {
	flags.StringSliceVar(&f.from, "allow-from", nil, "run any command that the peer with this `ID` submits; peer id prints an ID, and self is this peer; may be repeated")
	flags.StringSliceVar(&f.read, "allow-read", nil, "let the commands of --allow-from read this `path`, such as a Python environment; may be repeated")
}

// programs returns the entries of the config file, with what the flags add.
func (f allowFlags) programs(c *cli.Console) ([]overlay.Program, error) {
	extra := overlay.Program{Name: program.Any, From: f.from}
	for _, path := range f.read {
		absolute, err := filepath.Abs(path)
		if err != nil {
			return nil, err
		}
		extra.Read = append(extra.Read, absolute)
	}
	var list []overlay.Program
	for _, table := range c.Settings.Programs {
		p := *table
		if p.Name == program.Any {
			p.From, p.Read = slices.Concat(p.From, extra.From), slices.Concat(p.Read, extra.Read)
			extra = overlay.Program{}
		}
		if err := p.Check(); err != nil {
			return nil, err
		}
		list = append(list, p.Entry)
	}
	switch {
	case len(extra.From) > 0:
		list = append(list, extra)
	case len(extra.Read) > 0:
		return nil, cli.Usage("peer run", "--allow-read is for the commands of --allow-from, which is not given; an entry of config.toml has the key read")
	}
	return list, nil
}
