package main

import (
	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/cmd/peer/internal/lab"
)

// newRoot returns the root command `peer`, with all other commands below it.
func newRoot(c *cli.Console) *cobra.Command {
	root := &cobra.Command{
		Use:   "peer",
		Short: "A peer of a Chorus ring: keeps replicated keys and shares work, with no master",
		Long: `A peer of a Chorus ring: keeps replicated keys and shares work, with no master.

  Try it:        peer demo
  Start a ring:  peer init && peer run
  Join it:       peer run --home DIR --join TOKEN, with a token of peer invite
  In scripts:    -o json, and peer help exit-status`,
		SilenceErrors: true,
		SilenceUsage:  true,
	}
	c.Attach(root)
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if cmd.Name() == cobra.ShellCompRequestCmd || cmd.Name() == cobra.ShellCompNoDescRequestCmd {
			return nil // the shell asks, not a person
		}
		return configure(c, cmd, true)
	}

	root.AddGroup(
		&cobra.Group{ID: "start", Title: "Start and stop:"},
		&cobra.Group{ID: "keys", Title: "Keys:"},
		&cobra.Group{ID: "work", Title: "Work:"},
		&cobra.Group{ID: "look", Title: "Inspect and measure:"},
	)
	// The group is the heading under which the help lists a command.
	add := func(group string, cmds ...*cobra.Command) {
		for _, cmd := range cmds {
			cmd.GroupID = group
			root.AddCommand(cmd)
		}
	}
	add("start", cli.Homeless(lab.DemoCommand(c)), initCommand(c), runCommand(c), inviteCommand(c), promoteCommand(c), demoteCommand(c), revokeCommand(c), rotateCommand(c), grantCommand(c), weightCommand(c), leaveCommand(c), forgetCommand(c), backupCommand(c), restoreCommand(c), salvageCommand(c))
	add("keys", putCommand(c), getCommand(c), delCommand(c), lsCommand(c), watchCommand(c), countCommand(c), txnCommand(c), lockCommand(c), electCommand(c), nsCommand(c))
	add("work", submitCommand(c), programsCommand(c), mapReduceCommand(c), jobCommand(c), sqlCommand(c), streamCommand(c), appendCommand(c), tableCommand(c))
	add("look", statusCommand(c), idCommand(c), doctorCommand(c), verifyCommand(c), lostCommand(c), peersCommand(c), waitCommand(c), topCommand(c), timesCommand(c), pageCommand(c), ringCommand(c), pingCommand(c), traceCommand(c), cli.Homeless(lab.BenchCommand(c)), cli.Homeless(lab.NetsimCommand(c)), configCommand(c))
	for _, cmd := range []*cobra.Command{versionCommand(c), completionCommand(c), manualCommand(c)} {
		root.AddCommand(cli.Homeless(ignoreConfigFile(c, cmd)))
	}
	root.AddCommand(cli.Homeless(exitStatusTopic()))
	root.SetHelpCommand(cli.Homeless(helpCommand()))
	cli.LongDurations(root)
	completeValues(c, root)
	refuseUnknown(root)
	return root
}
