package main

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/chorus-net/chorus/overlay/client"
)

// mapReduceResultCommand returns the command `peer mapreduce result`.
func mapReduceResultCommand(c *console) *cobra.Command {
	var out string
	var f formulas
	cmd := &cobra.Command{
		Use:   "result ID",
		Short: "Wait for a durable MapReduce, and write its rows",
		Long: `Wait for a MapReduce that was started with --durable, and write its rows as peer
mapreduce does. Any peer of the ring has them, for a week. peer job show and
peer job cancel accept the same ID.`,
		Example: "  peer mapreduce result 62a20cf3f3ccb2783d36999600637ea6 --out counts.csv",
		Args:    cobra.ExactArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.withPatientClient(cmd.Context(), func(ctx context.Context, cl *client.Client) error {
				id, err := fullID(ctx, cl, args[0])
				if err != nil {
					return err
				}
				return c.mapReduce(ctx, cl, client.MapReduceSpec{Job: id}, out, f)
			})
		},
	}
	cmd.Flags().StringVar(&out, "out", "", "write the rows to this `file`: CSV, or JSON Lines if it ends in .jsonl")
	f.addFlag(cmd.Flags())
	return cmd
}

// startMapReduce starts a durable MapReduce and prints its ID.
func (c *console) startMapReduce(ctx context.Context, cl *client.Client, spec client.MapReduceSpec) error {
	spec.Progress = func(s client.MapReduceStats) { c.progress("%s", stepOf(&s)) }
	id, err := cl.StartMapReduce(ctx, spec)
	c.progress("")
	if err != nil {
		return err
	}
	return c.printStarted(id, "peer mapreduce result")
}

// printStarted prints the ID of a durable job. result is the command that gives its rows.
func (c *console) printStarted(id, result string) error {
	doc := struct {
		Job string `json:"job"`
	}{id}
	return c.print(doc, func(out io.Writer) {
		if c.quiet {
			fmt.Fprintln(out, id)
			return
		}
		fmt.Fprintf(out, "job %s is under way; its rows come by: %s\n", id, c.addHome(result+" "+id))
	})
}

// durableJob is the job of a durable run whose rows a command waits for.
type durableJob struct {
	console *console
	result  string // the command that gives the rows
	id      string // "" until the job goes on without this command, or if there is none
}

// learn says which job does the work, once it goes on without this command.
func (j *durableJob) learn(s *client.MapReduceStats) {
	if j.id != "" || s.Job == "" {
		return
	}
	j.id = s.Job
	j.console.progress("")
	j.console.note("job %s goes on without this command; its rows come by: %s", j.id, j.console.addHome(j.result+" "+j.id))
}

// waitedFor returns the error of a wait for the rows. The job goes on where only the wait has ended.
func (j *durableJob) waitedFor(err error) error {
	e := client.AsError(err)
	if j.id == "" {
		return err
	}
	result := j.result + " " + j.id
	switch e.Code {
	case client.CodeClosed, client.CodeNoPeer:
		e.Message, e.Fix = fmt.Sprintf("the peer stopped while job %s was waited for; others go on with it", j.id), result+" --home HOME, with that of another peer"
	case client.CodeTimeout, client.CodeInterrupted:
		e.Message, e.Fix = fmt.Sprintf("the wait for job %s ended before the job, which goes on", j.id), result+" (waits again), or peer job cancel "+j.id
	default:
		return err
	}
	return e
}
