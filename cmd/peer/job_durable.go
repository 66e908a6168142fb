package main

import (
	"fmt"
	"io"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// durableJob is the job of a durable run whose rows a command waits for.
type durableJob struct {
	console *cli.Console
	result  string // the command that gives the rows
	id      string // "" until the job goes on without this command, or if there is none
}

// learn prints the ID of the job once, as soon as the job no longer depends on this command.
func (j *durableJob) learn(s *client.MapReduceStats) {
	if j.id != "" || s.Job == "" {
		return
	}
	j.id = s.Job
	j.console.Progress("")
	j.console.Note("job %s goes on without this command; get its rows with: %s", j.id, j.console.AddHome(j.result+" "+j.id))
}

// waitedFor returns the error of a wait for the rows. If only the wait has ended, the error says how to get them later.
func (j *durableJob) waitedFor(err error) error {
	e := client.AsError(err)
	if j.id == "" {
		return err
	}
	result := j.result + " " + j.id
	switch e.Code {
	case client.CodeClosed, client.CodeNoPeer:
		e.Message, e.Fix = fmt.Sprintf("the peer stopped during the wait for job %s; others go on with it", j.id), result+" --home HOME, with the home of another peer"
	case client.CodeTimeout, client.CodeInterrupted:
		e.Message, e.Fix = fmt.Sprintf("the wait for job %s ended before the job, which goes on", j.id), result+" (waits again), or peer job cancel "+j.id
	default:
		return err
	}
	return e
}

// printStarted prints the ID of a durable job. result is the command that gives its rows.
func printStarted(c *cli.Console, id, result string) error {
	doc := struct {
		Job string `json:"job"`
	}{id}
	return c.Print(doc, func(out io.Writer) {
		if c.Quiet {
			fmt.Fprintln(out, id)
			return
		}
		fmt.Fprintf(out, "job %s is under way; get its rows with: %s\n", id, c.AddHome(result+" "+id))
	})
}
