package main

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
)

// configure prepares the console for a command: it reads the settings, starts the waiter, and checks that no flag is ignored. file
// says whether the config file is read.
func configure(c *cli.Console, cmd *cobra.Command, file bool) error {
	if err := c.LoadSettings(cmd, file); err != nil {
		return err
	}
	if path := cmd.CommandPath(); path != "peer run" { // its log says what it waits for
		c.WatchSilence(waitOf(path))
	}
	return checkIgnored(c, cmd)
}

// ignoreConfigFile makes a command work even if the config file is damaged.
func ignoreConfigFile(c *cli.Console, cmd *cobra.Command) *cobra.Command {
	cmd.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error { return configure(c, cmd, false) }
	return cmd
}

// commandWaits says what commands wait for, with the commands below them. All others wait for an answer of the peer while they
// are connected to it.
var commandWaits = map[string]string{
	"peer append":        "the events to be stored",
	"peer backup":        "the backup to be read to its end",
	"peer bench":         "the measurements to end",
	"peer elect":         "news of who leads",
	"peer forget":        "other peers to take over the keys",
	"peer get":           "the value",
	"peer job get":       "the job to end",
	"peer leave":         "other peers to take over the keys",
	"peer mapreduce":     "the job to end",
	"peer netsim":        "the simulation to end",
	"peer put":           "the replicas to store the value",
	"peer restore":       "the backup to be checked and restored",
	"peer sql":           "the files to be read and the query to end",
	"peer submit":        "the job to end",
	"peer table read":    "events",
	"peer table refresh": "the query to end",
	"peer top":           "the next figures of the peers",
	"peer wait":          "the ring to be healthy",
	"peer watch":         "changes of keys",
}

// waitOf returns the entry of commandWaits for a command, such as "peer job get", or "" if it has none.
func waitOf(command string) string {
	for path, reason := range commandWaits {
		if strings.HasPrefix(command+" ", path+" ") {
			return reason
		}
	}
	return ""
}
