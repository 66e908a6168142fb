package main

import (
	"flag"
	"fmt"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/dev/pin"
	"github.com/chorus-net/chorus/overlay/client"
)

var rewrite = flag.Bool("rewrite", false, "add new commands, flags and codes to the golden files")

// Scripts name commands, flags and exit statuses, and config files name flags.
func TestCommandsArePinned(t *testing.T) {
	var lines []string
	var add func(*cobra.Command)
	add = func(cmd *cobra.Command) {
		lines = append(lines, cmd.CommandPath())
		for _, name := range cmd.Aliases {
			lines = append(lines, cmd.CommandPath()+", also "+name)
		}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			line := fmt.Sprintf("%s --%s", cmd.CommandPath(), f.Name)
			if f.Shorthand != "" {
				line += " -" + f.Shorthand
			}
			lines = append(lines, line)
		})
		for _, sub := range cmd.Commands() {
			add(sub)
		}
	}
	add(newRoot(&cli.Console{Getenv: func(string) string { return "" }}))
	pin.Lines(t, "testdata/commands.txt", lines, *rewrite)
}

func TestExitStatusesArePinned(t *testing.T) {
	var lines []string
	for _, code := range client.ErrorCodes() {
		lines = append(lines, fmt.Sprintf("%s exits with %d", code, code.Exit()))
	}
	pin.Lines(t, "testdata/codes.txt", lines, *rewrite)
}

// Programs that use the HTTP API go by its statuses.
func TestHTTPStatusesArePinned(t *testing.T) {
	var lines []string
	for _, code := range client.ErrorCodes() {
		lines = append(lines, fmt.Sprintf("%s is %d", code, code.HTTPStatus()))
	}
	pin.Lines(t, "testdata/http.txt", lines, *rewrite)
}
