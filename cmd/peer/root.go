package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/overlay/client"
)

// newRoot returns the root command `peer`, with all other commands below it.
func newRoot(c *console) *cobra.Command {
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
	c.attach(root)
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if cmd.Name() == cobra.ShellCompRequestCmd || cmd.Name() == cobra.ShellCompNoDescRequestCmd {
			return nil // the shell asks, not a person
		}
		return c.configure(cmd, true)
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
	add("start", homeless(demoCommand(c)), initCommand(c), runCommand(c), inviteCommand(c), revokeCommand(c), rotateCommand(c), grantCommand(c), leaveCommand(c), forgetCommand(c), backupCommand(c), restoreCommand(c))
	add("keys", putCommand(c), getCommand(c), delCommand(c), lsCommand(c), watchCommand(c), countCommand(c), txnCommand(c), lockCommand(c), electCommand(c), nsCommand(c))
	add("work", submitCommand(c), mapReduceCommand(c), jobCommand(c), sqlCommand(c), streamCommand(c), appendCommand(c), tableCommand(c))
	add("look", statusCommand(c), doctorCommand(c), peersCommand(c), waitCommand(c), topCommand(c), timesCommand(c), pageCommand(c), ringCommand(c), pingCommand(c), traceCommand(c), homeless(benchCommand(c)), homeless(netsimCommand(c)), configCommand(c))
	for _, cmd := range []*cobra.Command{versionCommand(c), completionCommand(c), manualCommand(c)} {
		root.AddCommand(homeless(ignoreConfigFile(c, cmd)))
	}
	root.AddCommand(homeless(exitStatusTopic()))
	root.SetHelpCommand(homeless(helpCommand()))
	longDurations(root)
	completeValues(c, root)
	refuseUnknown(root)
	return root
}

// ignoreConfigFile makes a command work even if the config file is damaged.
func ignoreConfigFile(c *console, cmd *cobra.Command) *cobra.Command {
	cmd.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error { return c.configure(cmd, false) }
	return cmd
}

// loadSettings sets the flags of cmd and of its parents from the environment and, if file is set, the config
// file. Then it copies the global flags into the console.
func (c *console) loadSettings(cmd *cobra.Command, file bool) error {
	home, err := homeOf(cmd, c.getenv)
	if err != nil {
		return err
	}
	c.settings = newSettings(cmd.Root())
	if file {
		if err := c.settings.loadFile(filepath.Join(home, configName)); err != nil {
			return err
		}
	}
	if err := c.settings.loadEnv(c.getenv); err != nil {
		return err
	}
	flags := cmd.Root().PersistentFlags()
	c.home = home
	if flags.Changed("home") {
		c.homeFlag = home
	}
	c.output = flags.Lookup("output").Value.String()
	if own := cmd.Flags().Lookup("output"); own != nil && (own.Changed || own.Value.String() != own.DefValue) { // peer sql has its own
		c.output = own.Value.String()
	}
	c.json = c.output == "json"
	c.quiet, _ = flags.GetBool("quiet")
	c.timeout, _ = flags.GetDuration("timeout")
	c.noTimeLimit = c.settings.origin("timeout") == originDefault
	c.configured = true
	if c.timeout <= 0 {
		return usage(cmd.CommandPath(), "--timeout must be more than 0, not %v", c.timeout)
	}
	return nil
}

// defaultHome returns ~/.chorus, or "" if the user has no home directory.
func defaultHome() string {
	dir, err := os.UserHomeDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, ".chorus")
}

// homeOf returns the peer's home, the folder with the config file. This setting cannot come from the config
// file itself, so it is read before the others.
func homeOf(cmd *cobra.Command, getenv func(string) string) (string, error) {
	flag := cmd.Root().PersistentFlags().Lookup("home")
	home := flag.Value.String()
	if env := getenv("PEER_HOME"); env != "" && !flag.Changed {
		home = env
	}
	if home == "" {
		return "", usage(cmd.CommandPath(), "there is no home directory to put .chorus in; name a folder with --home")
	}
	return filepath.Abs(home)
}

// refuseUnknown makes cmd and the commands below it report unknown commands, flags and arguments, with a
// suggestion of what might have been meant.
func refuseUnknown(cmd *cobra.Command) {
	cmd.DisableFlagsInUseLine = true
	cmd.SetFlagErrorFunc(flagError)
	if cmd.HasSubCommands() && cmd.RunE == nil {
		cmd.Args = cobra.ArbitraryArgs
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cmd.Help()
			}
			return unknownCommand(cmd, args[0])
		}
	}
	if check := cmd.Args; check != nil {
		cmd.Args = func(cmd *cobra.Command, args []string) error {
			err := check(cmd, args)
			if err == nil || hasCode(err) {
				return err
			}
			return usage(cmd.CommandPath(), "%s: %v%s; usage: %s", cmd.CommandPath(), err, quotesHint(cmd, check, args), cmd.UseLine())
		}
	}
	for _, sub := range cmd.Commands() {
		refuseUnknown(sub)
	}
}

// quotesHint returns a hint for somebody who forgot quotes: if the command would accept the last arguments as
// one, it shows the command line with quotes. Otherwise it returns "".
func quotesHint(cmd *cobra.Command, check cobra.PositionalArgs, args []string) string {
	for n := len(args) - 1; n > 0; n-- {
		joined := append(slices.Clone(args[:n-1]), strings.Join(args[n-1:], " "))
		if check(cmd, joined) == nil {
			return "; a text with spaces stands in quotes: " + shellLine(append(strings.Fields(cmd.CommandPath()), joined...)...)
		}
	}
	return ""
}

// synonyms maps words that people know from other programs to commands of this one.
var synonyms = map[string]string{
	"rm": "del", "remove": "del", "delete": "del", "unset": "del",
	"set": "put", "write": "put", "store": "put", "add": "put",
	"read": "get", "cat": "get", "fetch": "get",
	"list": "ls", "dir": "ls", "keys": "ls",
	"members": "peers", "member": "peers", "nodes": "peers", "cluster": "ring",
	"start": "run", "serve": "run", "up": "run", "join": "run", "daemon": "run",
	"stop": "leave", "quit": "leave",
	"health": "doctor", "check": "doctor", "info": "status",
	"jobs": "job", "ps": "top", "exec": "submit", "task": "submit",
	"new": "init", "create": "init", "token": "invite", "kick": "revoke", "ban": "revoke",
	"mutex": "lock", "campaign": "elect", "leader": "elect", "transaction": "txn", "tx": "txn", "incr": "count", "dump": "backup", "save": "backup", "namespace": "ns", "settings": "config", "subscribe": "watch",
}

// unknownCommand returns the error for a command that parent does not have, with the nearest name or a
// synonym.
func unknownCommand(parent *cobra.Command, name string) error {
	var names []string
	for _, sub := range parent.Commands() {
		if sub.IsAvailableCommand() {
			names = append(names, sub.Name())
		}
	}
	guess := didYouMean(name, names)
	if word := synonyms[strings.ToLower(name)]; slices.Contains(names, word) {
		guess = fmt.Sprintf(", did you mean %s?", word)
	}
	return usage(parent.CommandPath(), "%s has no command %q%s", parent.CommandPath(), name, guess)
}

// flagError returns an error that explains what is wrong with a flag. err comes from the flag parser.
func flagError(cmd *cobra.Command, err error) error {
	path := cmd.CommandPath()
	var unknown *pflag.NotExistError
	var invalid *pflag.InvalidValueError
	switch {
	case errors.As(err, &unknown):
		name := unknown.GetSpecifiedName()
		if unknown.GetSpecifiedShortnames() != "" {
			hint := ""
			if cmd.Args != nil && strings.ContainsFunc(cmd.Use, unicode.IsUpper) { // it takes arguments
				hint = "; what begins with - and is no flag stands after --: " + path + " ... -- -" + name
			}
			return usage(path, "%s has no flag -%s%s", path, name, hint)
		}
		var names []string
		for _, f := range flagsOf(cmd) {
			names = append(names, "--"+f.Name)
		}
		return usage(path, "%s has no flag --%s%s", path, name, didYouMean("--"+name, names))
	case errors.As(err, &invalid):
		f := invalid.GetFlag()
		return usage(path, "--%s: %v", f.Name, explainValue(f, invalid.GetValue(), invalid.Unwrap()))
	default:
		return usage(path, "%s: %v", path, err)
	}
}

// choice is a flag with a few possible values. The first word is the default.
type choice struct {
	words   []string
	value   string
	several bool              // it takes several values, with commas between them
	list    []string          // these values, in their order
	chosen  func(word string) // called with each value that is set, unless it is nil
}

// newLevel returns a flag for the level of a read: how many replicas have to answer. Its default is "", the
// level of the namespace.
func newLevel() *choice { return &choice{words: levels} }

// newWriteLevel returns a flag for the level of a put or delete. That may also be sloppy.
func newWriteLevel() *choice {
	return &choice{words: append(slices.Clone(levels), string(client.LevelSloppy))}
}

// newChoice returns a flag with these values.
func newChoice(words ...string) *choice { return &choice{words: words, value: words[0]} }

// String implements pflag.Value.
func (c *choice) String() string { return c.value }

// Type implements pflag.Value.
func (c *choice) Type() string { return strings.Join(c.words, "|") }

// newChoices returns a flag that takes one of these values, or several with commas between them.
func newChoices(words ...string) *choice {
	return &choice{words: words, value: words[0], list: words[:1], several: true}
}

// Set implements pflag.Value.
func (c *choice) Set(s string) error {
	if !c.several {
		return c.set(s)
	}
	var list []string
	for word := range strings.SplitSeq(s, ",") {
		word = strings.TrimSpace(word)
		if err := c.set(word); err != nil {
			return err
		}
		list = append(list, word)
	}
	c.list, c.value = list, strings.Join(list, ",")
	return nil
}

// set sets a single value.
func (c *choice) set(s string) error {
	for _, w := range c.words {
		if s == w {
			if c.value = s; c.chosen != nil {
				c.chosen(s)
			}
			return nil
		}
	}
	return fmt.Errorf("%q is none of %s%s", s, strings.Join(c.words, ", "), didYouMean(s, c.words))
}

// levels are the consistency levels that reads and writes have in common.
var levels = []string{string(client.LevelQuorum), string(client.LevelOne), string(client.LevelAll)}

// attach gives the console the tree of commands, and declares the global flags at its root.
func (c *console) attach(root *cobra.Command) {
	c.root = root
	flags := root.PersistentFlags()
	flags.String("home", defaultHome(), "`folder` with the peer's identity, keys and socket; each peer needs its own")
	flags.VarP(newChoice("table", "json"), "output", "o", "format of the results: table or json")
	flags.Duration("timeout", 30*time.Second, "time limit of the command; waiting for a job has none unless you set it")
	flags.BoolP("quiet", "q", false, "print only results and errors")
	flags.SortFlags = false
}

// configure prepares the console for a command: it reads the settings, starts the waiter, and checks that no flag is ignored. file
// says whether the config file is read.
func (c *console) configure(cmd *cobra.Command, file bool) error {
	if err := c.loadSettings(cmd, file); err != nil {
		return err
	}
	if path := cmd.CommandPath(); path != "peer run" { // its log says what it waits for
		c.watchSilence(waitOf(path))
	}
	return c.checkIgnored(cmd)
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
