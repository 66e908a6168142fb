package main

import (
	"fmt"
	"io"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// verifiedBy returns how many peers run each task of a job, or "" if it is not verified that way.
func verifiedBy(job client.Job) string {
	if job.Verify == 0 {
		return ""
	}
	return "each task by " + cli.Count(job.Verify, "peer")
}

// backupsOf returns how many tasks ran a second time because the first run was slow, or "".
func backupsOf(job client.Job) string {
	if job.Backups == 0 {
		return ""
	}
	return fmt.Sprintf("%d of slow tasks, %d of them first", job.Backups, job.Overtook)
}

// copyOf returns which copy of its task an attempt ran, or "" if it ran the task itself.
func copyOf(job client.Job, a client.Attempt) string {
	switch {
	case a.Copy == 0:
		return ""
	case job.Verify > 0:
		return fmt.Sprintf("copy %d", a.Copy)
	default:
		return "backup"
	}
}

// nearKeys returns how many tasks ran at a peer that stores the key which is their input, or "".
func nearKeys(job client.Job) string {
	if job.Near == 0 {
		return ""
	}
	return fmt.Sprintf("%d of %s ran where their key is kept", job.Near, cli.Count(job.Done, "task"))
}

// printDissent prints which peers gave another answer than the majority, for a job that is verified.
func printDissent(out io.Writer, names cli.PeerNames, job client.Job) {
	left := 0
	for _, r := range job.Results {
		for _, v := range r.Votes {
			if v.Agrees {
				continue
			}
			if left++; left > shownResults {
				continue
			}
			if v.Peer == "" {
				fmt.Fprintf(out, "task %d: a run gave no result: %s\n", r.Index, cli.OneLine(v.Answer))
			} else {
				fmt.Fprintf(out, "task %d: %s does not agree: %s\n", r.Index, names.Name(v.Peer), cli.OneLine(v.Answer))
			}
		}
	}
	if left > shownResults {
		fmt.Fprintf(out, "and %s like these\n", cli.Count(left-shownResults, "more answer"))
	}
}
