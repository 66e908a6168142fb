package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// manualDoc is the output of `peer manual`.
type manualDoc struct {
	Folder string `json:"folder"`
	Pages  int    `json:"pages"`
}

// manualCommand returns the command `peer manual`.
func manualCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "manual FOLDER",
		Short: "Write the manual pages",
		Long: `Write a manual page for each command, with the text of its --help, for the
program man. The packages already include them. man searches the folder man1 in
each path that manpath prints.`,
		Example:           "  peer manual ~/.local/share/man/man1 && man peer-run",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveFilterDirs),
		RunE: func(cmd *cobra.Command, args []string) error {
			pages, err := writeManual(cmd.Root(), args[0])
			if err != nil {
				return &client.Error{Code: client.CodeNoFile, Message: fmt.Sprintf("write manual pages: %v", err), Fix: "name a folder that you may write to"}
			}
			return c.Print(manualDoc{Folder: args[0], Pages: pages}, func(out io.Writer) {
				fmt.Fprintf(out, "wrote %d pages to %s\n", pages, args[0])
			})
		},
	}
}

// writeManual writes a page for cmd and each command below it to a folder, which it makes if need be. It returns the
// number of pages.
func writeManual(cmd *cobra.Command, dir string) (int, error) {
	if !cmd.IsAvailableCommand() && !cmd.IsAdditionalHelpTopicCommand() {
		return 0, nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil { //nolint:gosec // everybody may read the manual
		return 0, err
	}
	if err := os.WriteFile(filepath.Join(dir, pageName(cmd)+".1"), manualPage(cmd), 0o644); err != nil { //nolint:gosec // as above
		return 0, err
	}
	pages := 1
	var errs []error
	for _, sub := range cmd.Commands() {
		n, err := writeManual(sub, dir)
		pages += n
		errs = append(errs, err)
	}
	return pages, errors.Join(errs...)
}

// pageName returns the name of a command's page, such as peer-job-show.
func pageName(cmd *cobra.Command) string { return strings.ReplaceAll(cmd.CommandPath(), " ", "-") }

// roffMarkup escapes what man would take for markup. It also keeps each dash one that can be copied into a shell.
var roffMarkup = strings.NewReplacer(`\`, `\e`, "-", `\-`, "\n.", "\n\\&.", "\n'", "\n\\&'")

// roff returns a text as man shows it.
func roff(text string) string { return strings.TrimPrefix(roffMarkup.Replace("\n"+text), "\n") }

// manualPage returns the page of a command, in the markup of man (see man-pages(7) and groff_man(7)). Its longer texts
// keep their lines, since many have columns.
func manualPage(cmd *cobra.Command) []byte {
	var b bytes.Buffer
	fmt.Fprintf(&b, ".nh\n.TH %s 1 \"\" \"Chorus\" \"Chorus\"\n", roff(strings.ToUpper(pageName(cmd))))
	fmt.Fprintf(&b, ".SH NAME\n%s \\- %s\n", roff(pageName(cmd)), roff(cmd.Short))
	if cmd.Runnable() || cmd.HasAvailableSubCommands() {
		fmt.Fprintf(&b, ".SH SYNOPSIS\n\\fB%s\\fP\n", roff(cmd.UseLine()))
	}
	if cmd.Long != "" {
		fmt.Fprintf(&b, ".SH DESCRIPTION\n.EX\n%s\n.EE\n", roff(cmd.Long))
	}
	if cmd.Example != "" {
		fmt.Fprintf(&b, ".SH EXAMPLES\n.EX\n%s\n.EE\n", roff(cmd.Example))
	}
	if flags := cli.FlagsOf(cmd); len(flags) > 0 && !cmd.IsAdditionalHelpTopicCommand() {
		b.WriteString(".SH OPTIONS\n")
		for _, f := range flags {
			writeOption(&b, f)
		}
	}
	var others []string
	if cmd.HasParent() {
		others = append(others, seeAlso(cmd.Parent()))
	}
	for _, sub := range cmd.Commands() {
		if sub.IsAvailableCommand() || sub.IsAdditionalHelpTopicCommand() {
			others = append(others, seeAlso(sub))
		}
	}
	fmt.Fprintf(&b, ".SH SEE ALSO\n%s\n", strings.Join(others, ", "))
	return b.Bytes()
}

// seeAlso returns the name of a command's page as others refer to it.
func seeAlso(cmd *cobra.Command) string { return `\fB` + roff(pageName(cmd)) + `\fP(1)` }

// writeOption writes the entry of a flag: its names, what it takes, and below that its text and its default.
func writeOption(b *bytes.Buffer, f *pflag.Flag) {
	b.WriteString(".TP\n")
	if f.Shorthand != "" {
		fmt.Fprintf(b, `\fB\-%s\fP, `, f.Shorthand)
	}
	fmt.Fprintf(b, `\fB\-\-%s\fP`, roff(f.Name))
	value, text := pflag.UnquoteUsage(f)
	if value != "" {
		fmt.Fprintf(b, ` \fI%s\fP`, roff(value))
	}
	standard := strings.Trim(f.DefValue, "[]")
	if f.Name == "home" {
		standard = "~/.chorus" // whoever reads the page may have another home than who wrote it
	}
	if !slices.Contains([]string{"", "0", "0s", "false"}, standard) {
		text += "; the default is " + standard
	}
	fmt.Fprintf(b, "\n%s\n", roff(text))
}
