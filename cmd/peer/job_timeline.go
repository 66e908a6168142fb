package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// jobTimelineCommand returns the command `peer job timeline`.
func jobTimelineCommand(c *cli.Console) *cobra.Command {
	var trace, page string
	cmd := &cobra.Command{
		Use:   "timeline ID",
		Short: "Write a job's timeline, as a trace and as a page",
		Long: `Write which worker of which peer ran which attempt, and when. One file is a
trace for chrome://tracing and ui.perfetto.dev, the other an HTML page that
works offline. An arrow leads from the queue where a task was stolen to the
worker that ran it. The files mark backups of slow tasks, copies that several
peers ran to verify a task, and parts of tasks that divided themselves.

The times of a run are by its peer's clock. Attempts that were lost with their
peer have no time, and are only counted. If a job has more than 8,192 runs of
parts, only every second one is shown, or every fourth and so on, and the others
are counted. If nobody knows when a part left its queue, its arrow is vertical.
Parts of durable jobs are not recorded.

A MapReduce, or an SQL query that peers share, has several steps. Its
timeline, and that of the job of each step, shows all, with a row for the steps.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				job, err := jobNamed(ctx, cl, args[0], cl.JobTasks)
				if err != nil {
					return err
				}
				self, err := cl.Status(ctx)
				if err != nil {
					return err
				}
				others, err := otherSteps(ctx, cl, &job)
				if err != nil {
					return err
				}
				if job.Run == job.ID && len(others) > 0 { // its tasks are those of its steps
					job.Results = nil
				}
				l := newTimeline(job, cmp.Or(job.Owner, self.ID), cli.NamesOf(ctx, cl), others...)
				return writeTimeline(c, l, cmp.Or(trace, "job-"+job.ID+".json"), cmp.Or(page, "job-"+job.ID+".html"))
			})
		},
	}
	cmd.Flags().StringVar(&trace, "trace", "", "write the trace to `F`; default: job-ID.json")
	cmd.Flags().StringVar(&page, "html", "", "write the page to `F`; default: job-ID.html")
	return cmd
}

// stepJobs returns the IDs of the jobs that the steps of a run ran as, and what the steps did.
func stepJobs(ctx context.Context, cl *client.Client, run string) (ids []string, steps []client.StepStats, err error) {
	whole, err := cl.JobPart(ctx, withoutResults(run))
	if !errors.Is(err, client.ErrNotFound) {
		return whole.Jobs, whole.Steps, err
	}
	all, err := cl.Jobs(ctx) // a peer of an earlier release lists the steps, and not their run
	for i := range all {
		if all[i].Run == run {
			ids = append(ids, all[i].ID)
		}
	}
	return ids, nil, err
}

// otherSteps returns the jobs of the steps of a run, or the other ones of the run that a job is a step of. It sets job.Steps.
func otherSteps(ctx context.Context, cl *client.Client, job *client.Job) (others []client.Job, err error) {
	if job.Run == "" {
		return nil, nil
	}
	var ids []string
	if ids, job.Steps, err = stepJobs(ctx, cl, job.Run); err != nil {
		return nil, err
	}
	for _, id := range ids {
		if id == job.ID {
			continue
		}
		other, err := cl.JobTasks(ctx, id)
		if errors.Is(err, client.ErrNotFound) {
			continue // it was forgotten meanwhile
		}
		if err != nil {
			return nil, err
		}
		others = append(others, other)
	}
	return others, nil
}

// writeTimeline writes the trace and the page to files, and prints what is in them.
func writeTimeline(c *cli.Console, l *timeline, trace, page string) error {
	doc := struct {
		Job    string `json:"job"`
		Trace  string `json:"trace"`
		HTML   string `json:"html"`
		Runs   int    `json:"runs"`
		Steals int    `json:"steals"`
		Lost   int    `json:"lost"`
		Parts  int    `json:"parts_left_out"`
		Steps  int    `json:"steps,omitempty"`
	}{l.Job, trace, page, len(l.Runs) - l.Steps, 0, l.Lost, l.Parts, l.Steps}
	for _, r := range l.Runs {
		if !r.Left.IsZero() {
			doc.Steals++
		}
	}
	b, err := json.Marshal(map[string]any{"displayTimeUnit": "ms", "traceEvents": l.trace()})
	if err != nil {
		return err
	}
	html, err := l.page()
	if err != nil {
		return err
	}
	for _, f := range []struct {
		path string
		b    []byte
	}{{trace, b}, {page, html}} {
		if err := os.WriteFile(f.path, f.b, 0o644); err != nil {
			return cli.WriteError(f.path, err)
		}
	}
	return c.Print(doc, func(out io.Writer) {
		fmt.Fprintf(out, "%s (%d stolen) on %s, %d without a time\n", cli.Count(doc.Runs, "run"), doc.Steals, cli.Count(len(l.Rows), "row"), doc.Lost)
		if doc.Parts > 0 {
			fmt.Fprintf(out, "%s of parts left out\n", cli.Count(doc.Parts, "more run"))
		}
		fmt.Fprintf(out, "%s: open it in a browser\n%s: load it into ui.perfetto.dev or chrome://tracing\n", page, trace)
	})
}
