package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// jobLogsCommand returns the command `peer job logs`.
func jobLogsCommand(c *cli.Console) *cobra.Command {
	var follow bool
	cmd := &cobra.Command{
		Use:   "logs ID",
		Short: "Show what the tasks of a job wrote to their logs",
		Long: `Show the logs of a job's tasks, and the errors of their attempts. Each line begins
with the number of its task and the peer that ran it. Of a long log the beginning
and the end are kept. The logs of running tasks are read from their peers.

With --follow new lines are shown until the job has ended; -o json then prints
one object on each line.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			with := c.WithClient
			if follow {
				with = c.WithFollowingClient
			}
			return with(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				id, err := fullID(ctx, cl, args[0])
				if err != nil {
					return err
				}
				return printLogs(ctx, c, cl, client.LogQuery{ID: id, Follow: follow})
			})
		},
	}
	cmd.Flags().BoolVarP(&follow, "follow", "f", false, "show new lines until the job has ended")
	return cmd
}

// printLogs prints the logs of a job: as they come if it is followed, and otherwise by task.
func printLogs(ctx context.Context, c *cli.Console, cl *client.Client, q client.LogQuery) error {
	names := cli.NamesOf(ctx, cl)
	all, steps := []client.LogEntry{}, make(map[string]int)
	for e, err := range cl.Logs(ctx, q) {
		switch {
		case err != nil:
			return jobError(q.ID, err)
		case e.Silent:
			c.Warn("%s does not tell the logs of its running tasks; they are shown once the tasks have ended", names.Name(e.Peer))
		case e.Lost:
			warnOfLostLogs(ctx, c, cl, q.ID, names.Name(e.Peer))
		case q.Follow:
			if err := c.Print(e, func(out io.Writer) { printLog(c, out, names, e) }); err != nil {
				return err
			}
		default:
			steps[e.Step] = cmp.Or(steps[e.Step], len(steps)+1)
			all = append(all, e)
		}
	}
	if q.Follow {
		return nil
	}
	slices.SortStableFunc(all, func(a, b client.LogEntry) int { return cmp.Or(steps[a.Step]-steps[b.Step], a.Index-b.Index) })
	return c.Print(all, func(out io.Writer) {
		for _, e := range all {
			printLog(c, out, names, e)
		}
	})
}

// warnOfLostLogs says that the owner of a durable run cannot tell the logs of its tasks.
func warnOfLostLogs(ctx context.Context, c *cli.Console, cl *client.Client, id, owner string) {
	c.Warn("logs of this run's tasks may be missing: they were at %s, which has stopped since or does not answer", owner)
	if job, err := cl.JobPart(ctx, withoutResults(id)); err == nil && strings.HasPrefix(job.Code, client.ListCode) {
		c.Note("each task's log is also in: %s", c.AddHome("peer job get "+id+" -o json"))
	}
}

// printLog prints a piece of a log, with its task and peer before each line.
func printLog(c *cli.Console, out io.Writer, names cli.PeerNames, e client.LogEntry) {
	prefix := taskName(e) + " " + names.Name(e.Peer) + ": "
	for _, line := range logLines(e.Log) {
		fmt.Fprintln(out, prefix+line)
	}
	label := "error"
	if e.Retried {
		label = "error, tried again:"
	}
	for i, line := range logLines(e.Error) {
		if i == 0 {
			line = c.Style(out, cli.Red, label) + " " + line
		}
		fmt.Fprintln(out, prefix+line)
	}
}

// taskName returns the number of an entry's task, behind its step if it has one.
func taskName(e client.LogEntry) string {
	return strings.TrimSpace(cli.Visible(e.Step) + " " + strconv.Itoa(e.Index))
}

// logLines returns the lines of a log as they may reach a terminal. A carriage return ends a line, and tabs stay.
func logLines(log string) []string {
	lines := cli.Lines(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.ToValidUTF8(log, "\uFFFD")))
	for i, line := range lines {
		cells := strings.Split(line, "\t")
		for k := range cells {
			cells[k] = cli.Visible(cells[k])
		}
		lines[i] = strings.Join(cells, "\t")
	}
	return lines
}

// progressOfTasks returns the last line of each running task's log. A job is worth showing without them, so an error only ends the list.
func progressOfTasks(ctx context.Context, cl *client.Client, job client.Job) (lines []client.LogEntry) {
	if job.Ended() {
		return nil
	}
	for e, err := range cl.Logs(ctx, client.LogQuery{ID: job.ID, LastLine: true}) {
		if err == nil && e.Running {
			lines = append(lines, e)
		}
	}
	return lines
}

// printProgress prints the last lines of running tasks.
func printProgress(c *cli.Console, out io.Writer, names cli.PeerNames, lines []client.LogEntry) {
	if len(lines) == 0 {
		return
	}
	t := cli.NewTable("RUNNING\t", "PEER", "PROGRESS")
	for _, e := range lines[:min(len(lines), shownResults)] {
		t.Row(taskName(e), names.Name(e.Peer), cli.OneLine(e.Log))
	}
	t.Write(c, out)
	if left := len(lines) - shownResults; left > 0 {
		fmt.Fprintf(out, "and %s\n", cli.Count(left, "more running task"))
	}
}
