package main

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"
)

// flagWithValue matches the beginning of an argument such as --null=TEXT.
var flagWithValue = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^--[a-z][a-z-]*=`) })

// shieldQuery puts a blank before a query that begins with a -- comment, which would otherwise be taken for a flag. Such a query has a second
// line, and the name of a flag never does.
func shieldQuery(root *cobra.Command, args []string) []string {
	at := slices.IndexFunc(args, func(arg string) bool {
		return strings.HasPrefix(arg, "--") && strings.Contains(arg, "\n") && !flagWithValue().MatchString(arg)
	})
	if at < 0 {
		return args
	}
	shielded := slices.Clone(args)
	shielded[at] = " " + args[at]
	if cmd, _, _ := root.Find(shielded); cmd == nil || cmd.CommandPath() != "peer sql" && cmd.CommandPath() != "peer stream run" {
		return args
	}
	return shielded
}
