package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/cmd/peer/internal/batch"
	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// jobCommand returns the command `peer job`.
func jobCommand(c *cli.Console) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "job",
		Short: "Manage the jobs that were submitted at this peer",
	}
	cmd.AddCommand(jobLsCommand(c), jobShowCommand(c), jobLogsCommand(c), jobCancelCommand(c), jobGetCommand(c), jobTimelineCommand(c))
	return cmd
}

// jobLsCommand returns the command `peer job ls`.
func jobLsCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "ls",
		Short: "List jobs, newest first",
		Long: `List the jobs that were submitted at this peer, and the durable jobs whose state
this peer keeps, newest first. A job that is not durable is known only at the
peer where it was submitted, also while other peers run its tasks. Only a few
peers keep the state of each durable job, so the list differs from peer to peer.
peer job show finds a durable job at any peer by its full ID.

A run of several steps, such as a MapReduce, is one job. peer job show lists
its steps.`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				jobs, err := cl.Jobs(ctx)
				if err != nil {
					return err
				}
				if jobs == nil {
					jobs = []client.Job{}
				}
				var names cli.PeerNames
				if !c.JSON {
					names = cli.NamesOf(ctx, cl)
				}
				return c.Print(jobs, func(out io.Writer) {
					t := cli.NewTable("JOB", "CODE", "STATE", "TASKS\t", "DONE\t", "FAILED\t", "SUBMITTED", "TOOK\t", "BY")
					for _, j := range jobs {
						t.Row(j.ID, j.Code, j.State, j.Tasks, j.Done, j.Failed, beganAt(j), tookOf(j), optionalName(names, j.By))
					}
					t.Write(c, out)
					for _, j := range jobs {
						if why := cmp.Or(j.Why, j.Trouble); why != "" && !j.Ended() {
							fmt.Fprintf(out, "%s: %s\n", j.ID, cli.OneLine(why))
						}
					}
					c.Note("a job that is not durable is known only at the peer where it was submitted")
				})
			})
		},
	}
}

// beganAt returns when a job was submitted, in local time, or "" if that is not known.
func beganAt(j client.Job) string {
	if j.Submitted.IsZero() {
		return ""
	}
	return j.Submitted.Local().Format(time.DateTime)
}

// tookOf returns how long a job took, or has taken so far. It returns "" if that is not known.
func tookOf(j client.Job) string {
	end := j.Finished
	switch {
	case j.Submitted.IsZero(), end.IsZero() && j.Ended():
		return ""
	case end.IsZero():
		end = time.Now()
	}
	took := max(end.Sub(j.Submitted), 0)
	if took < time.Millisecond {
		return "<1ms"
	}
	if took < time.Minute {
		return took.Round(time.Millisecond).String()
	}
	return took.Round(time.Second).String()
}

// jobShowCommand returns the command `peer job show`.
func jobShowCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "show ID",
		Short: "Show the progress of a job",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				read := cl.JobTasks // without the outputs of tasks, which people do not see here
				if c.JSON {
					read = cl.Job
				}
				job, err := jobNamed(ctx, cl, args[0], read)
				if err != nil {
					return err
				}
				var names cli.PeerNames
				if !c.JSON {
					names = cli.NamesOf(ctx, cl)
				}
				progress := progressOfTasks(ctx, cl, job)
				doc := struct {
					client.Job
					Progress []client.LogEntry `json:"progress,omitempty"`
				}{job, progress}
				return c.Print(doc, func(out io.Writer) {
					cli.Fields(out,
						"job", job.ID,
						"code", job.Code,
						"step", job.Step,
						"state", job.State,
						"why", job.Why,
						"trouble", job.Trouble,
						"submitted", beganAt(job),
						"took", tookOf(job),
						"by", optionalName(names, job.By),
						"near", nearKeys(job),
						"verified", verifiedBy(job),
						"backups", backupsOf(job),
						"needs", job.Needs,
						"where", job.Where,
						"priority", cli.Optional(job.Priority),
						"deadline", cli.Optional(job.Deadline),
						"owner", ownerOf(names, job),
						"tasks", fmt.Sprintf("%d, %d done, %d failed", job.Tasks, job.Done, job.Failed),
						"parts", runsOfParts(c, job),
					)
					printSteps(c, out, job)
					printShares(c, out, names, job)
					printTasks(c, out, names, job)
					printProgress(c, out, names, progress)
					printDissent(out, names, job)
				})
			})
		},
	}
}

// optionalName returns the name of a peer, or "" if id is "".
func optionalName(names cli.PeerNames, id string) string {
	if id == "" {
		return ""
	}
	return names.Name(id)
}

// runsOfParts returns how often parts of tasks ran, or "" if no task has divided itself.
func runsOfParts(c *cli.Console, job client.Job) string {
	if job.PartRuns == 0 {
		return ""
	}
	return fmt.Sprintf("%s; see them with: %s", cli.Count(job.PartRuns, "run"), c.AddHome("peer job timeline "+job.ID))
}

// printTasks prints where each attempt at a task ran and how it ended. If there are many tasks, it leaves
// out those that succeeded at the first attempt.
func printTasks(c *cli.Console, out io.Writer, names cli.PeerNames, job client.Job) {
	if job.Durable && job.Run == job.ID && job.Tasks != len(job.Results) {
		return // its one result is that of the whole run
	}
	t, left := cli.NewTable("TASK\t", "STATE", "PEER", "ATTEMPTS"), 0
	for _, r := range job.Results {
		if len(job.Results) > shownResults && r.State == "done" && len(r.History) <= max(1, job.Verify) {
			continue
		}
		if len(t.Rows) == shownResults {
			left++
			continue
		}
		t.Row(taskOf(&job, &r), r.State, names.Name(r.Peer), strings.Join(attempts(names, job, r), "; "))
	}
	if len(t.Rows) > 0 {
		t.Write(c, out)
	}
	if left > 0 {
		fmt.Fprintf(out, "and %s like these\n", cli.Count(left, "more task"))
	}
}

// attempts returns how each attempt at a task ended, and at which peer.
func attempts(names cli.PeerNames, job client.Job, r client.TaskResult) []string {
	var list []string
	for _, a := range r.History {
		text := fmt.Sprintf("%s at %s", a.Outcome, names.Name(a.Peer))
		if a.MS > 0 || !a.Started.IsZero() { // otherwise it is not known for how long it ran, if it did
			text += fmt.Sprintf(" after %.1f ms", a.MS)
		}
		if which := copyOf(job, a); which != "" {
			text = which + ": " + text
		}
		if a.Error != "" {
			text += ": " + cli.OneLine(a.Error)
		}
		list = append(list, text)
	}
	if hidden := r.Attempts - len(r.History); len(list) > 0 && hidden > 1 {
		list = append(list, fmt.Sprintf("%d more", hidden-1))
	}
	return list
}

// jobCancelCommand returns the command `peer job cancel`.
func jobCancelCommand(c *cli.Console) *cobra.Command {
	return &cobra.Command{
		Use:   "cancel ID",
		Short: "Cancel a job and all its tasks",
		Args:  cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.WithClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				id, err := fullID(ctx, cl, args[0])
				if err != nil {
					return err
				}
				if err := cl.CancelJob(ctx, id); err != nil {
					return jobError(id, err)
				}
				job, err := cl.JobPart(ctx, withoutResults(id))
				if err != nil {
					return err
				}
				doc := struct {
					Job   string `json:"job"`
					State string `json:"state"`
				}{id, job.State}
				return c.Print(doc, func(out io.Writer) {
					if job.State == "cancelled" {
						fmt.Fprintf(out, "job %s is cancelled\n", id)
						return
					}
					fmt.Fprintf(out, "job %s had ended before, and stays as it is: %s\n", id, job.State)
				})
			})
		},
	}
}

// jobGetCommand returns the command `peer job get`.
func jobGetCommand(c *cli.Console) *cobra.Command {
	var task int
	var raw bool
	var outputs batch.Options
	cmd := &cobra.Command{
		Use:   "get ID",
		Short: "Wait for a job, and print its outputs",
		Long: `Wait for a job to end, and print the outputs of its tasks in the order of their
inputs. The output of a single task, or of the one after --task, is printed as
it is. If there are several, each output ends with a newline, which is added if
missing, so that scripts can read them line by line. --raw adds no newlines, for
outputs that are parts of one file. A failed task has an empty output: standard
error lists these tasks with their errors, and the exit status is 1.

The outputs of a durable list can also go into the folder after --out.`,
		Args: cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if task < -1 {
				return cli.Usage("peer job get", "--task must be the number of a task, or -1 for all, not %d", task)
			}
			return c.WithPatientClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				id, err := fullID(ctx, cl, args[0])
				if err != nil {
					return err
				}
				if isList, err := getList(ctx, c, cl, id, task, raw, outputs); isList || err != nil {
					return err
				}
				job, err := followJob(ctx, c, cl, id, nil)
				if err != nil {
					return jobError(id, err)
				}
				results, err := resultsOf(job, task)
				if err != nil {
					return err
				}
				if c.JSON {
					return firstError(c.Print(job, nil), cli.JobOutcome(job))
				}
				if job.Run == job.ID { // what the tasks of its steps put out means nothing to people
					noteRows(c, job)
					return cli.JobOutcome(job)
				}
				for _, r := range results {
					output := r.Output
					if len(results) > 1 && !raw && !bytes.HasSuffix(output, []byte("\n")) {
						output = append(output, '\n')
					}
					if _, err := c.Out.Write(output); err != nil {
						return err
					}
				}
				if failed := job; failed.Failed > 1 && !c.Quiet { // the error of a single task is in the error of the command
					failed.Results = results
					printFailed(c, c.Err, cli.NamesOf(ctx, cl), failed)
				}
				return cli.JobOutcome(job)
			})
		},
	}
	cmd.Flags().IntVar(&task, "task", -1, "print the output of this task only; -1 is all")
	cmd.Flags().BoolVar(&raw, "raw", false, "add no newlines between outputs")
	addOutputFlags(cmd.Flags(), &outputs)
	return cmd
}

// resultsOf returns the result of one task of an ended job, or of all tasks if task is -1. It is an error
// if the peer does not have them any more.
func resultsOf(job client.Job, task int) ([]client.TaskResult, error) {
	if task < 0 && len(job.Results) > 0 {
		return job.Results, nil
	}
	for i, r := range job.Results {
		if r.Index == task {
			return job.Results[i : i+1], nil
		}
	}
	text := fmt.Sprintf("job %s has no task %d, its tasks are 0 to %d", job.ID, task, job.Tasks-1)
	if n := len(job.Results); n == 0 {
		text = fmt.Sprintf("job %s has no results: %s", job.ID, cmp.Or(job.Why, job.State))
	} else if task < job.Tasks {
		text = fmt.Sprintf("task %d of job %s has no result of its own: it was a part of one of tasks 0 to %d, which divided itself", task, job.ID, n-1)
	}
	return nil, &client.Error{Code: client.CodeNotFound, Message: text, Fix: "peer job show " + job.ID}
}

// ownerOf returns which peer owns a durable job, and how many owned it before. It returns "" for other
// jobs.
func ownerOf(names cli.PeerNames, job client.Job) string {
	if !job.Durable {
		return ""
	}
	return fmt.Sprintf("%s, the %s to have this durable job", names.Name(job.Owner), ordinal(job.Epoch))
}

// ordinal returns a number as 1st, 2nd, 3rd, 4th and so on.
func ordinal(n uint64) string {
	suffix := "th"
	if n%100 < 11 || n%100 > 13 {
		switch n % 10 {
		case 1:
			suffix = "st"
		case 2:
			suffix = "nd"
		case 3:
			suffix = "rd"
		}
	}
	return fmt.Sprintf("%d%s", n, suffix)
}
