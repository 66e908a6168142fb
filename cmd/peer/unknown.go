package main

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
)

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
			if err == nil || cli.HasCode(err) {
				return err
			}
			return cli.Usage(cmd.CommandPath(), "%s: %v%s; usage: %s", cmd.CommandPath(), err, quotesHint(cmd, check, args), cmd.UseLine())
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
			return "; a text with spaces stands in quotes: " + cli.ShellLine(append(strings.Fields(cmd.CommandPath()), joined...)...)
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
	guess := cli.DidYouMean(name, names)
	if word := synonyms[strings.ToLower(name)]; slices.Contains(names, word) {
		guess = fmt.Sprintf(", did you mean %s?", word)
	}
	return cli.Usage(parent.CommandPath(), "%s has no command %q%s", parent.CommandPath(), name, guess)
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
			return cli.Usage(path, "%s has no flag -%s%s", path, name, hint)
		}
		var names []string
		for _, f := range cli.FlagsOf(cmd) {
			names = append(names, "--"+f.Name)
		}
		return cli.Usage(path, "%s has no flag --%s%s", path, name, cli.DidYouMean("--"+name, names))
	case errors.As(err, &invalid):
		f := invalid.GetFlag()
		return cli.Usage(path, "--%s: %v", f.Name, cli.ExplainValue(f, invalid.GetValue(), invalid.Unwrap()))
	default:
		return cli.Usage(path, "%s: %v", path, err)
	}
}
