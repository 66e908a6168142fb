package cli

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/overlay/client"
)

// noHome is the annotation that homeless sets.
const noHome = "no-home"

// Homeless marks a command below the root as one that needs no home, so that advice adds no --home to it. It returns cmd.
func Homeless(cmd *cobra.Command) *cobra.Command {
	cmd.Annotations = map[string]string{noHome: "true"}
	return cmd
}

// Fix returns the advice for an error: its own, or one for all errors with its code. It may be "".
func (c *Console) Fix(e *client.Error) string {
	switch {
	case e.Fix != "":
		return c.Advice(c.withOwnFlags(e))
	case e.Code == client.CodeNoFile:
		return "name a file that exists and that you may use: ls -l shows both"
	case e.Code.Exit() == client.CodeUsage.Exit() && c.Command != "":
		return c.Command + " --help"
	default:
		return ""
	}
}

// AddHome adds --home to a command for this peer, if that flag was given. Without it the command would reach the peer in the
// default home.
func (c *Console) AddHome(command string) string {
	if c.HomeFlag == "" || !c.needsHome(command) {
		return command
	}
	return command + " --home " + ShellWord(c.HomeFlag)
}

// Advice returns a fix with --home, if that flag was given. A fix that is just one command is for this peer, and gets the flag.
// In any other text the commands may be for other peers, so they stay as they are, and a note at the end names the flag.
func (c *Console) Advice(fix string) string {
	switch {
	case c.HomeFlag == "" || !c.needsHome(fix):
		return fix
	case strings.HasPrefix(fix, "peer ") && !strings.ContainsAny(fix, "(),;"):
		return c.AddHome(fix)
	default:
		return fix + " [at this peer, add --home " + ShellWord(c.HomeFlag) + "]"
	}
}

// needsHome reports whether a text has a command that needs a home, but no --home.
func (c *Console) needsHome(text string) bool {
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

// flagName matches a long flag in a fix.
var flagName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?:^|[ (])--([a-z][a-z-]*)`) })

// withOwnFlags returns the fix of an error in a form that suits the running command. Errors about files and queries advise flags of
// `peer sql`, which other commands may lack. If the command has set Detour, the fix then points to it. Otherwise the parts with such
// flags are left out.
func (c *Console) withOwnFlags(e *client.Error) string {
	if c.Command == "" || c.Detour == "" && e.Code != client.CodeBadFile && e.Code != client.CodeBadQuestion {
		return e.Fix
	}
	running, _, _ := c.root.Find(strings.Fields(c.Command)[1:]) // both commands exist
	query, _, _ := c.root.Find([]string{"sql"})
	lacking := func(part string) bool {
		part, _, _ = strings.Cut(part, "peer ") // the flags after that belong to the command that it names
		return slices.ContainsFunc(flagName().FindAllStringSubmatch(part, -1), func(m []string) bool {
			return query.Flag(m[1]) != nil && running.Flag(m[1]) == nil
		})
	}
	parts := strings.Split(e.Fix, "; ")
	switch {
	case !slices.ContainsFunc(parts, lacking):
		return e.Fix
	case c.Detour != "" && e.Code != client.CodeBadQuestion:
		return e.Fix + "; such a flag goes with this command, which " + visibleLines(c.Detour)
	}
	return cmp.Or(strings.Join(slices.DeleteFunc(parts, lacking), "; "), c.Command+" --help")
}
