package main

import (
	"bytes"
	"context"
	"io"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// completionCommand returns the command `peer completion`.
func completionCommand(c *cli.Console) *cobra.Command {
	shells := map[string]func(root *cobra.Command) error{
		"bash":       func(root *cobra.Command) error { return bashCompletion(root, c.Out) },
		"zsh":        func(root *cobra.Command) error { return root.GenZshCompletion(c.Out) },
		"fish":       func(root *cobra.Command) error { return root.GenFishCompletion(c.Out, true) },
		"powershell": func(root *cobra.Command) error { return root.GenPowerShellCompletionWithDesc(c.Out) },
	}
	names := []string{"bash", "zsh", "fish", "powershell"}
	return &cobra.Command{
		Use:   "completion {bash | zsh | fish | powershell}",
		Short: "Write a shell's completion script",
		Long: `Write the completion script of a shell. It completes commands, flags and their
values, and asks the running peer for keys, peers, jobs, functions and
namespaces.`,
		Example:   "  source <(peer completion bash)",
		ValidArgs: names,
		Args:      cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			write, ok := shells[args[0]]
			if !ok {
				return cli.Usage("peer completion", "no completion for shell %q%s", args[0], cli.DidYouMean(args[0], names))
			}
			return write(cmd.Root())
		},
	}
}

const (
	// bashWords is the line in cobra's script for bash that needs the package bash-completion.
	bashWords = `_get_comp_words_by_ref "$@" cur prev words cword`
	// bashWordsFallback replaces bashWords. It does without the package where that is not installed, and then splits
	// the line at blanks only.
	bashWordsFallback = `if declare -F _get_comp_words_by_ref >/dev/null 2>&1; then
        _get_comp_words_by_ref "$@" cur prev words cword
        return
    fi
    local line=${COMP_LINE:0:COMP_POINT}
    read -ra words <<<"$line"
    [[ $line == *[[:space:]] ]] && words+=("")
    cword=$((${#words[@]} - 1))
    cur=${words[cword]}
    prev=${words[cword - 1]}`
)

// bashCompletion writes cobra's script for bash, changed so that it needs no further package.
func bashCompletion(root *cobra.Command, out io.Writer) error {
	var script bytes.Buffer
	if err := root.GenBashCompletionV2(&script, true); err != nil {
		return err
	}
	_, err := io.WriteString(out, strings.Replace(script.String(), bashWords, bashWordsFallback, 1))
	return err
}

const (
	// completionTimeout is how long completion may wait for the running peer, while somebody types.
	completionTimeout = time.Second
	// maxCompletions is how many words it offers.
	maxCompletions = 200
)

// completionSource asks a running peer for the words that may come next on the command line. typed is the beginning of
// the word.
type completionSource func(ctx context.Context, cl *client.Client, typed string) ([]string, error)

// completeValues adds completion of arguments and flag values to all commands.
func completeValues(c *cli.Console, root *cobra.Command) {
	arguments := map[string]completionSource{ // by command; only the first argument is completed
		"get": keysFrom, "del": keysFrom, "put": keysFrom, "trace": keysFrom, "watch": keysFrom, "ls": keysFrom,
		"ping": peersOf, "forget": peersOf, "revoke": peersOf, "promote": peersOf, "demote": peersOf, "grant": peersOf,
		"job show": jobsOf, "job get": jobsOf, "job cancel": jobsOf, "job logs": jobsOf, "job timeline": jobsOf, "mapreduce result": jobsOf, "sql result": jobsOf,
		"submit": functionsOf, "ns show": namespacesOf, "ns set": namespacesOf, "lock": orderedOf, "elect": orderedOf,
		"append": tablesOf, "table show": tablesOf, "table keep": tablesOf, "table read": tablesOf, "table refresh": tablesOf, "table drop": tablesOf,
		"stream stop": streamsOf,
	}
	var walk func(*cobra.Command)
	walk = func(cmd *cobra.Command) {
		cmd.Flags().VisitAll(func(f *pflag.Flag) { completeFlag(cmd, f) })
		cmd.PersistentFlags().VisitAll(func(f *pflag.Flag) { completeFlag(cmd, f) })
		if ask, ok := arguments[strings.TrimPrefix(cmd.CommandPath(), "peer ")]; ok && cmd.ValidArgsFunction == nil {
			cmd.ValidArgsFunction = completeFrom(c, ask)
		}
		for _, sub := range cmd.Commands() {
			walk(sub)
		}
	}
	walk(root)
}

// completeFlag adds completion to a flag with a few possible values.
func completeFlag(cmd *cobra.Command, f *pflag.Flag) {
	if words, ok := f.Value.(*cli.Choice); ok {
		// The error means that the flag has a function already, which stays.
		_ = cmd.RegisterFlagCompletionFunc(f.Name, cobra.FixedCompletions(words.Words, cobra.ShellCompDirectiveNoFileComp))
	}
}

// completeFrom returns a function that completes the first argument of a command with words from the running
// peer. If there is no peer, or no answer in time, it offers nothing.
func completeFrom(c *cli.Console, ask completionSource) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, typed string) ([]cobra.Completion, cobra.ShellCompDirective) {
		files := cobra.ShellCompDirectiveNoFileComp
		if cmd.Name() == "submit" {
			files = cobra.ShellCompDirectiveDefault // a module is a file
		}
		if len(args) > 0 || configure(c, cmd, true) != nil {
			return nil, files
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), completionTimeout)
		defer cancel()
		cl, err := client.Dial(ctx, c.Home)
		if err != nil {
			return nil, files
		}
		defer cl.Close()
		words, err := ask(ctx, cl, typed)
		if err != nil {
			return nil, files
		}
		var offered []cobra.Completion
		for _, w := range words {
			if strings.HasPrefix(w, typed) && utf8.ValidString(w) && cli.Visible(w) == w && len(offered) < maxCompletions {
				offered = append(offered, w)
			}
		}
		if len(offered) == 1 && strings.HasSuffix(offered[0], "/") {
			files |= cobra.ShellCompDirectiveNoSpace // a name follows
		}
		return offered, files
	}
}

// keysFrom returns keys that begin with what was typed.
func keysFrom(ctx context.Context, cl *client.Client, typed string) ([]string, error) {
	return cl.List(ctx, typed, "", maxCompletions)
}

// peersOf returns the names and IDs of all peers in the ring.
func peersOf(ctx context.Context, cl *client.Client, _ string) ([]string, error) {
	ring, err := cl.Ring(ctx)
	var names []string
	for _, p := range append(ring.Peers, ring.Gone...) {
		names = append(names, p.Name, p.ID)
	}
	return names, err
}

// jobsOf returns the IDs of the running peer's jobs.
func jobsOf(ctx context.Context, cl *client.Client, _ string) ([]string, error) {
	jobs, err := cl.Jobs(ctx)
	var ids []string
	for _, j := range jobs {
		ids = append(ids, j.ID)
	}
	return ids, err
}

// functionsOf returns the functions that the running peer can run.
func functionsOf(ctx context.Context, cl *client.Client, _ string) ([]string, error) {
	status, err := cl.Status(ctx)
	return status.Functions, err
}

// namespacesOf returns the names of the ring's namespaces.
func namespacesOf(ctx context.Context, cl *client.Client, _ string) ([]string, error) {
	list, err := cl.Namespaces(ctx, "", maxCompletions)
	var names []string
	for _, ns := range list {
		names = append(names, ns.Name)
	}
	return names, err
}

// orderedOf returns the ordered namespaces, each with a slash: the name of a lock begins with one of them.
func orderedOf(ctx context.Context, cl *client.Client, _ string) ([]string, error) {
	list, err := cl.Namespaces(ctx, "", maxCompletions)
	var names []string
	for _, ns := range list {
		if ns.Class == client.ClassOrdered {
			names = append(names, ns.Name+"/")
		}
	}
	return names, err
}

// tablesOf returns the names of all tables.
func tablesOf(ctx context.Context, cl *client.Client, _ string) ([]string, error) {
	list, err := cl.Tables(ctx)
	var names []string
	for _, info := range list {
		names = append(names, info.Name)
	}
	return names, err
}

// streamsOf returns the names of all streams.
func streamsOf(ctx context.Context, cl *client.Client, _ string) ([]string, error) {
	list, err := cl.Streams(ctx)
	var names []string
	for _, s := range list {
		names = append(names, s.Into)
	}
	return names, err
}
