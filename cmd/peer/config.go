package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
)

// configCommand returns the command `peer config`.
func configCommand(c *cli.Console) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "config",
		Short: "Show the settings of all commands",
	}
	cmd.AddCommand(configShowCommand(c))
	return cmd
}

// settingDoc is a setting in the output of `peer config show`.
type settingDoc struct {
	Key    string `json:"key"`
	Value  string `json:"value"`
	Origin string `json:"origin,omitempty"`
	Env    string `json:"env,omitempty"`
}

// configShowCommand returns the command `peer config show`.
func configShowCommand(c *cli.Console) *cobra.Command {
	var origin bool
	cmd := &cobra.Command{
		Use:   "show",
		Short: "Show all settings and where each was set",
		Long: `Show the value of each flag of each command. A flag overrides its PEER_
variable, the variable overrides config.toml in the home, and the file overrides
the default. The key run.listen is the flag --listen of peer run, the variable
PEER_RUN_LISTEN, and listen in the table run of the file.`,
		Args: cobra.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			var docs []settingDoc
			for _, set := range c.Settings.List {
				doc := settingDoc{Key: set.Key, Value: cli.ValueOf(set.Flag)}
				if origin {
					doc.Origin, doc.Env = set.Origin, set.Env()
				}
				docs = append(docs, doc)
			}
			for _, p := range c.Settings.Programs {
				doc := settingDoc{Key: "program." + p.Name, Value: fmt.Sprintf("run %q from %q", p.Run, p.From)}
				if origin {
					doc.Origin = p.Origin()
				}
				docs = append(docs, doc)
			}
			return c.Print(docs, func(out io.Writer) {
				t := cli.NewTable("KEY", "VALUE")
				if origin {
					t = cli.NewTable("KEY", "VALUE", "ORIGIN")
				}
				for _, doc := range docs {
					t.Row(doc.Key, doc.Value, doc.Origin)
				}
				t.Write(c, out)
			})
		},
	}
	cmd.Flags().BoolVar(&origin, "origin", false, "show where each value was set")
	return cmd
}
