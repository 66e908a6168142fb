package main

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/chorus-net/chorus/overlay/client"
)

// flagName matches a long flag in a fix.
var flagName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`(?:^|[ (])--([a-z][a-z-]*)`) })

// withOwnFlags returns the fix of an error so that the running command can follow it. Errors about files and queries advise the flags of
// `peer sql`, which other commands may lack. If the command has set a detour, the fix then names that way to use them. Otherwise it
// loses the parts with such flags.
func (c *console) withOwnFlags(e *client.Error) string {
	if c.command == "" || c.detour == "" && e.Code != client.CodeBadFile && e.Code != client.CodeBadQuestion {
		return e.Fix
	}
	running, _, _ := c.root.Find(strings.Fields(c.command)[1:]) // both commands exist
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
	case c.detour != "" && e.Code != client.CodeBadQuestion:
		return e.Fix + "; such a flag goes with this command, which " + visibleLines(c.detour)
	}
	return cmp.Or(strings.Join(slices.DeleteFunc(parts, lacking), "; "), c.command+" --help")
}
