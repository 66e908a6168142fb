package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// shownResults is up to how many tasks are listed one by one.
const shownResults = 20

// printOutcome prints the results of an ended job, and returns its outcome.
func printOutcome(ctx context.Context, c *cli.Console, cl *client.Client, job client.Job) error {
	var names cli.PeerNames
	if !c.JSON {
		names = cli.NamesOf(ctx, cl)
	}
	if job.Results == nil {
		job.Results = []client.TaskResult{}
	}
	err := c.Print(job, func(out io.Writer) {
		hidden := len(job.Results) > shownResults
		if !hidden {
			t := cli.NewTable("TASK\t", "PEER", "ATTEMPTS\t", "MS\t", "OUTPUT")
			for _, r := range job.Results {
				output := shownOutput(r)
				t.Row(r.Index, names.Name(r.Peer), r.Attempts, fmt.Sprintf("%.1f", r.MS), output)
				hidden = hidden || r.Error == "" && output != strings.TrimRight(string(r.Output), "\n")
			}
			t.Write(c, out)
		} else {
			printShares(c, out, names, job)
			printFailed(c, out, names, job)
		}
		if !c.Quiet {
			fmt.Fprintf(out, "job %s: %s, %d done, %d failed\n", job.ID, cli.Count(job.Tasks, "task"), job.Done, job.Failed)
			if hidden && job.Done > 0 {
				fmt.Fprintf(out, "outputs: %s\n", c.AddHome("peer job get "+job.ID))
			}
		}
	})
	return firstError(err, cli.JobOutcome(job))
}

// printShares prints how many tasks of a job each peer ran.
func printShares(c *cli.Console, out io.Writer, names cli.PeerNames, job client.Job) {
	if len(job.ByPeer) == 0 {
		return
	}
	t := cli.NewTable("PEER", "TASKS\t")
	for _, id := range slices.Sorted(maps.Keys(job.ByPeer)) {
		t.Row(names.Name(id), job.ByPeer[id])
	}
	t.Write(c, out)
}

// printFailed prints a table of the tasks that failed, with at most shownResults rows.
func printFailed(c *cli.Console, out io.Writer, names cli.PeerNames, job client.Job) {
	t, left := cli.NewTable("TASK\t", "PEER", "ATTEMPTS\t", "ERROR"), 0
	for _, r := range job.Results {
		switch {
		case r.Error == "":
		case len(t.Rows) == shownResults:
			left++
		default:
			t.Row(r.Index, names.Name(r.Peer), r.Attempts, cli.OneLine(r.Error))
		}
	}
	if len(t.Rows) > 0 {
		t.Write(c, out)
	}
	if left > 0 {
		fmt.Fprintf(out, "and %s; see them with: %s\n", cli.Count(left, "more failed task"), c.AddHome("peer job logs "+job.ID))
	}
}

// shownOutput returns the output or the error of a task, shortened to one line of a table.
func shownOutput(r client.TaskResult) string {
	if r.Error != "" {
		return "error: " + cli.OneLine(r.Error)
	}
	text := strings.TrimRight(string(r.Output), "\n")
	if !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl) {
		return fmt.Sprintf("%d bytes", len(r.Output))
	}
	if runes := []rune(text); len(runes) > 80 {
		return string(runes[:77]) + "..."
	}
	return text
}

// firstError returns the first error that is not nil.
func firstError(errs ...error) error {
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}
