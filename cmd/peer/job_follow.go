package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/chorus-net/chorus/overlay/client"
)

// follow waits until a job has ended, and shows its progress meanwhile.
//
// hopeless is called once if no peer can run the job after about a second, which mostly means that the name
// of the function is wrong. Its error ends the wait. It may be nil.
func (c *console) follow(ctx context.Context, cl *client.Client, id string, hopeless func(context.Context, *console, *client.Client, client.Job) error) (client.Job, error) {
	type ending struct {
		job client.Job
		err error
	}
	ended := make(chan ending, 1)
	go func() {
		job, err := cl.Wait(ctx, id)
		job.Parts = nil // up to a megabyte, which only `job show` and `job timeline` need
		ended <- ending{job, err}
	}()
	defer c.progress("")

	why, pause, waiting := "", 100*time.Millisecond, 0
	for {
		select {
		case e := <-ended:
			if errors.Is(e.err, context.DeadlineExceeded) || errors.Is(e.err, context.Canceled) {
				return e.job, waitError(e.err, e.job, id, why)
			}
			if e.err != nil && client.AsError(e.err).Code == client.CodeClosed {
				return e.job, peerStopped(e.err, id)
			}
			return e.job, e.err
		case <-time.After(pause):
		}
		pause = min(2*pause, 2*time.Second)
		part, err := cl.JobPart(ctx, withoutResults(id))
		if err != nil {
			continue // Wait gets the same error and returns it
		}
		job := part.Job
		c.progress("%s", progressOf(job))
		why = job.Why
		if job.State != "waiting" || job.Done+job.Failed > 0 || job.Able > 0 { // Able is the number of peers that can run it
			waiting = 0
			continue
		}
		if waiting++; waiting == 3 && hopeless != nil {
			return job, hopeless(ctx, c, cl, job)
		}
	}
}

// progressOf returns on one line how many tasks are done, and why the job waits.
func progressOf(job client.Job) string {
	text := fmt.Sprintf("%d of %d tasks done", job.Done+job.Failed, job.Tasks)
	if why := cmp.Or(job.Why, job.Trouble); why != "" {
		text += "; " + why
	}
	return text
}

// waitError returns the error of a wait that ended before the job did, or before all results were read. why
// is what the job itself waits for, or "".
func waitError(err error, job client.Job, id, why string) error {
	e := client.AsError(err)
	e.Fix = "peer job get " + id
	if errors.Is(err, context.DeadlineExceeded) {
		e.Code = client.CodeTimeout // ignore the code of what the job waits for
	}
	if job.Ended() {
		e.Message = fmt.Sprintf("job %s has ended, but there was no time to read all its results", id)
		return e
	}
	e.Message = fmt.Sprintf("the wait for job %s ended before the job, which goes on", id)
	e.Fix += " (waits again), or peer job cancel " + id
	if why != "" {
		e.Message += ": " + why
	}
	return e
}

// peerStopped returns the error of a wait during which the running peer stopped.
func peerStopped(err error, id string) error {
	e := client.AsError(err)
	e.Message = fmt.Sprintf("the peer stopped while job %s was waited for, and the job with it unless it is durable", id)
	e.Fix = "peer job get " + id + " --home HOME, with that of another peer, if it is durable"
	return e
}

// unknownFunction cancels a job whose function no peer has, and returns an error with the nearest name.
// Such a name is far more often wrong than that of a function which a later peer brings.
func unknownFunction(ctx context.Context, c *console, cl *client.Client, job client.Job) error {
	hint, fix := "", fmt.Sprintf("peer submit %s --wait=false, to let the job wait for a peer that has it", job.Code)
	if status, err := cl.Status(ctx); err == nil {
		if near := nearest(job.Code, status.Functions); near != "" {
			hint, fix = ", did you mean "+near+"? With --wait=false the job waits for a peer that has it", c.correctedCommand(job.Code, near)
		} else {
			hint = "; this peer has " + strings.Join(status.Functions, ", ")
		}
	}
	if err := cl.CancelJob(ctx, job.ID); err != nil {
		return err
	}
	return &client.Error{
		Code:    client.CodeUnknownFunction,
		Message: fmt.Sprintf("no peer of the ring has function %q%s", job.Code, hint),
		Fix:     fix,
	}
}

// correctedCommand returns the command line that was typed, with the word wrong replaced by right.
func (c *console) correctedCommand(wrong, right string) string {
	words := append([]string{"peer"}, c.args...)
	// The name may have been typed without its version.
	named := func(w string) bool { return w == wrong || strings.HasPrefix(wrong, w+"/") }
	if at := slices.IndexFunc(words, named); at >= 0 {
		words[at] = right
	}
	return shellLine(words...)
}

// outcome returns nil if all tasks of an ended job succeeded, and otherwise the error with which the
// command ends.
func outcome(job client.Job) error {
	switch {
	case job.State == "cancelled":
		return &client.Error{Code: client.CodeJobCancelled, Message: fmt.Sprintf("job %s was cancelled", job.ID)}
	case job.State == "expired":
		return &client.Error{
			Code: client.CodeDeadline, Message: fmt.Sprintf("%d of %s done: %s", job.Done, count(job.Tasks, "task"), job.Why),
			Fix: "peer job show " + job.ID + ", then submit it with a later --deadline",
		}
	case job.Failed == 0:
		return nil
	}
	why, fix := "", ""
	for _, r := range job.Results {
		if r.Error == "" {
			continue
		}
		if job.Failed > 1 || r.Log != "" { // otherwise the logs have only the error that is shown here
			fix = "peer job logs " + job.ID
		}
		why = fmt.Sprintf("; task %d: %s", r.Index, r.Error)
		break
	}
	return &client.Error{
		Code:    client.CodeTaskFailed,
		Message: fmt.Sprintf("%d of %s failed%s", job.Failed, count(job.Tasks, "task"), why),
		Fix:     fix,
	}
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

// shownResults is up to how many tasks are listed one by one.
const shownResults = 20

// printOutcome prints the results of an ended job, and returns its outcome.
func (c *console) printOutcome(ctx context.Context, cl *client.Client, job client.Job) error {
	var names peerNames
	if !c.json {
		names = namesOf(ctx, cl)
	}
	if job.Results == nil {
		job.Results = []client.TaskResult{}
	}
	err := c.print(job, func(out io.Writer) {
		hidden := len(job.Results) > shownResults
		if !hidden {
			t := newTable("TASK\t", "PEER", "ATTEMPTS\t", "MS\t", "OUTPUT")
			for _, r := range job.Results {
				output := shownOutput(r)
				t.row(r.Index, names.name(r.Peer), r.Attempts, fmt.Sprintf("%.1f", r.MS), output)
				hidden = hidden || r.Error == "" && output != strings.TrimRight(string(r.Output), "\n")
			}
			t.write(c, out)
		} else {
			c.printShares(out, names, job)
			c.printFailed(out, names, job)
		}
		if !c.quiet {
			fmt.Fprintf(out, "job %s: %s, %d done, %d failed\n", job.ID, count(job.Tasks, "task"), job.Done, job.Failed)
			if hidden && job.Done > 0 {
				fmt.Fprintf(out, "outputs: %s\n", c.addHome("peer job get "+job.ID))
			}
		}
	})
	return firstError(err, outcome(job))
}

// printShares prints how many tasks of a job each peer ran.
func (c *console) printShares(out io.Writer, names peerNames, job client.Job) {
	if len(job.ByPeer) == 0 {
		return
	}
	t := newTable("PEER", "TASKS\t")
	for _, id := range slices.Sorted(maps.Keys(job.ByPeer)) {
		t.row(names.name(id), job.ByPeer[id])
	}
	t.write(c, out)
}

// shownOutput returns the output or the error of a task, shortened to one line of a table.
func shownOutput(r client.TaskResult) string {
	if r.Error != "" {
		return "error: " + oneLine(r.Error)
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

// lines splits a log into lines.
func lines(log string) []string {
	if log == "" {
		return nil
	}
	return strings.Split(strings.TrimRight(log, "\n"), "\n")
}
