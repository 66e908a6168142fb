package client

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
)

// LogQuery asks for the logs of a job's tasks.
type LogQuery struct {
	ID string `json:"id"`
	// Follow says to go on until the job has ended. Without it, the logs end with what was written so far.
	Follow bool `json:"follow,omitempty"`
	// LastLine asks only for the last line of each task that runs, which is its progress. Follow and After do not count then.
	LastLine bool `json:"last_line,omitempty"`
	// After is LogPart.Next of the answer before; "": from the beginning.
	After string `json:"after,omitempty"`
}

// LogEntry is a piece of the log of one attempt at a task. The pieces of an attempt come in order, and end with a line as long as the
// task writes lines.
type LogEntry struct {
	Task    string    `json:"task"`
	Index   int       `json:"index"`
	Step    string    `json:"step,omitempty"` // of a run of several steps, whose tasks are numbered in each step
	Peer    string    `json:"peer"`
	Started time.Time `json:"started,omitzero"` // by the clock of Peer. It tells the attempts at a task apart
	// Log is what the task wrote, as it wrote it. Make its control characters harmless before you print it to a terminal. Where bytes
	// were dropped, a line such as "[... 4096 bytes left out ...]" stands in their place.
	Log     string `json:"log"`
	Error   string `json:"error,omitempty"`   // with which the attempt has ended
	Retried bool   `json:"retried,omitempty"` // the attempt has failed, and another one followed
	Running bool   `json:"running,omitempty"` // the attempt has not ended
	// Silent says that Peer has tasks of the job and does not answer, or is of a release that cannot. Their logs come when they end.
	// Index is -1 then, and the entry has nothing else.
	Silent bool `json:"silent,omitempty"`
	// Lost says that logs of a durable run's tasks may be missing. Peer owned the run, and has stopped since, does not answer, or
	// is of a release that cannot. Index is -1 then, and the entry has nothing else.
	Lost bool `json:"lost,omitempty"`
}

// LogPart is an answer to a LogQuery.
type LogPart struct {
	Entries []LogEntry `json:"entries"`
	Next    string     `json:"next"`            // LogQuery.After for what follows
	More    bool       `json:"more,omitempty"`  // more is there already
	Ended   bool       `json:"ended,omitempty"` // the job has ended, and nothing follows
}

// Logs returns what the tasks of a job have written to their logs, and the errors of their attempts. Tasks that have ended come in the
// order in which they did. The logs of those that run are read from the peers that run them. An error ends the entries.
//
//	for e, err := range c.Logs(ctx, client.LogQuery{ID: job, Follow: true}) {
//		if err != nil {
//			return err
//		}
//		log.Printf("task %d: %q", e.Index, e.Log)
//	}
func (c *Client) Logs(ctx context.Context, q LogQuery) iter.Seq2[LogEntry, error] {
	return func(yield func(LogEntry, error) bool) {
		q, silent := q, make(map[string]bool) // each range begins anew
		for {
			p, err := c.LogsPart(ctx, q)
			if err != nil {
				yield(LogEntry{Index: -1}, err)
				return
			}
			for _, e := range p.Entries {
				if e.Silent && silent[e.Peer] {
					continue
				}
				if silent[e.Peer] = e.Silent; !yield(e, nil) {
					return
				}
			}
			if q.After = p.Next; p.Ended || !p.More && (!q.Follow || q.LastLine) {
				return
			}
		}
	}
}

// LogsPart returns the next logs of a job's tasks. With q.Follow it waits for some, for up to 20 seconds.
func (c *Client) LogsPart(ctx context.Context, q LogQuery) (p LogPart, err error) {
	_, err = c.call(ctx, wire.MethodCtlLogs, q, nil, &p)
	if !errors.Is(err, &Error{Code: CodeNotAvailable}) {
		return p, err
	}
	// A peer of an earlier release has only the logs of tasks that have ended, and no cursor.
	if q.LastLine {
		return LogPart{}, nil
	}
	if q.Follow {
		if _, err := c.WaitPart(ctx, JobQuery{ID: q.ID, Bytes: 1, Bare: true}); err != nil {
			return p, err
		}
	}
	j, err := c.JobTasks(ctx, q.ID)
	for _, r := range j.Results {
		if r.Log != "" || r.Error != "" {
			p.Entries = append(p.Entries, LogEntry{Task: r.Task, Index: r.Index, Peer: r.Peer, Log: r.Log, Error: r.Error})
		}
	}
	p.Ended = j.Ended()
	return p, err
}
