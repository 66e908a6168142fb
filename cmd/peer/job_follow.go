package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/overlay/client"
)

// followJob waits until a job has ended, and shows its progress meanwhile.
//
// hopeless is called once if no peer can run the job after about a second, which mostly means that the name
// of the function is wrong. Its error ends the wait. It may be nil.
func followJob(ctx context.Context, c *cli.Console, cl *client.Client, id string, hopeless func(context.Context, *cli.Console, *client.Client, client.Job) error) (client.Job, error) {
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
	defer c.Progress("")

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
		c.Progress("%s", progressOf(job))
		why = job.Why
		if job.State != "waiting" || job.Done+job.Failed > 0 || job.Able > 0 { // Able is the number of peers that can run it
			waiting = 0
			continue
		}
		switch waiting++; {
		case waiting != 3:
		case compute.Unfit(job.Why): // the name is right, and a peer that fits may come
			c.Warn("%s", cli.OneLine(job.Why))
		case hopeless != nil:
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
	e.Message = fmt.Sprintf("the peer stopped during the wait for job %s; the job ended with it, unless it is durable", id)
	e.Fix = "peer job get " + id + " --home HOME, with the home of another peer, if the job is durable"
	return e
}

// unknownFunction cancels a job whose function no peer has, and returns an error with the nearest name.
// A misspelt name is far more likely than a peer that brings the function later.
func unknownFunction(ctx context.Context, c *cli.Console, cl *client.Client, job client.Job) error {
	hint, fix := "", fmt.Sprintf("peer submit %s --wait=false, to let the job wait for a peer that has it", job.Code)
	if status, err := cl.Status(ctx); err == nil {
		if near := cli.Nearest(job.Code, status.Functions); near != "" {
			hint, fix = ", did you mean "+near+"? With --wait=false the job waits for a peer that has it", correctedCommand(c, job.Code, near)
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
func correctedCommand(c *cli.Console, wrong, right string) string {
	words := append([]string{"peer"}, c.Args...)
	// The name may have been typed without its version.
	named := func(w string) bool { return w == wrong || strings.HasPrefix(wrong, w+"/") }
	if at := slices.IndexFunc(words, named); at >= 0 {
		words[at] = right
	}
	return cli.ShellLine(words...)
}
