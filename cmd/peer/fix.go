package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/overlay/client"
)

// noHome is the annotation that homeless sets.
const noHome = "no-home"

// homeless marks a command below the root as one that needs no home, so that advice adds no --home to it. It returns cmd.
func homeless(cmd *cobra.Command) *cobra.Command {
	cmd.Annotations = map[string]string{noHome: "true"}
	return cmd
}

// fix returns the advice for an error: its own, or one for all errors with its code. It may be "".
func (c *console) fix(e *client.Error) string {
	switch {
	case e.Fix != "":
		return c.advice(c.withOwnFlags(e))
	case e.Code == client.CodeNoFile:
		return "name a file that exists and that you may use: ls -l shows both"
	case e.Code.Exit() == client.CodeUsage.Exit() && c.command != "":
		return c.command + " --help"
	default:
		return ""
	}
}

// addHome adds --home to a command for this peer, if that flag was given. Without it the command would reach the peer in the
// default home.
func (c *console) addHome(command string) string {
	if c.homeFlag == "" || !c.needsHome(command) {
		return command
	}
	return command + " --home " + shellWord(c.homeFlag)
}

// advice returns a fix with the home that was given. A fix that is one command and nothing else is for this peer, and gets the flag.
// Any other text stays as it is, since its commands may be for other peers: a note behind it names the flag.
func (c *console) advice(fix string) string {
	switch {
	case c.homeFlag == "" || !c.needsHome(fix):
		return fix
	case strings.HasPrefix(fix, "peer ") && !strings.ContainsAny(fix, "(),;"):
		return c.addHome(fix)
	default:
		return fix + " [at this peer, add --home " + shellWord(c.homeFlag) + "]"
	}
}

// needsHome reports whether a text has a command that needs a home, and names none.
func (c *console) needsHome(text string) bool {
	words := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" ()`,;:.", r) })
	if slices.Contains(words, "--home") || slices.Contains(words, "--help") {
		return false
	}
	for i := 1; i < len(words); i++ {
		named := func(cmd *cobra.Command) bool { return cmd.Name() == words[i] && cmd.Annotations[noHome] == "" }
		if words[i-1] == "peer" && slices.ContainsFunc(c.root.Commands(), named) {
			return true
		}
	}
	return false
}

// remedy returns the fix of a check. Its command gets the home that was given only if this peer alone is the place to run it.
func (c *console) remedy(check client.Check) string {
	switch r := check.Remedy; {
	case r == nil && len(check.Peers) == 0:
		return c.advice(check.Fix)
	case r == nil || !r.Here || len(r.At) > 1:
		return check.Fix
	case r.Command == "":
		return c.advice(check.Fix)
	default:
		return strings.Replace(check.Fix, r.Command, c.addHome(r.Command), 1)
	}
}
