package worker

import (
	"context"
	"io"
	"sync"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/tasklog"
)

// Log returns the log of the attempt that was called with ctx. Outside a task it is io.Discard. Any number of goroutines may write to
// it. A write never fails or waits. The first 16 KiB and the last 48 KiB are kept, with a line between them that says how much is missing.
func Log(ctx context.Context) io.Writer {
	if a := attemptOf(ctx); a != nil {
		return &a.log
	}
	return io.Discard
}

// LastLine returns the last line that was written to Log(ctx), for the text of an error.
func LastLine(ctx context.Context) string {
	if a := attemptOf(ctx); a != nil {
		return tasklog.LastLine(a.log.bytes())
	}
	return ""
}

// Logged is the log of an attempt that still runs.
type Logged struct {
	Task    compute.ID
	Started time.Time
	Log     []byte
}

// Logs returns what the attempts at a job's tasks that run here have written so far. It leaves out those that wrote nothing.
func (p *Pool) Logs(job compute.ID) []Logged {
	var attempts []*attempt
	p.mu.Lock()
	for _, a := range p.active {
		if a.task.Job == job && !a.started.IsZero() {
			attempts = append(attempts, a)
		}
	}
	p.mu.Unlock()
	var logs []Logged
	for _, a := range attempts {
		if log := a.log.bytes(); len(log) > 0 {
			logs = append(logs, Logged{Task: a.task.ID, Started: a.started, Log: log})
		}
	}
	return logs
}

// sharedLog is the log of one attempt. It takes no memory before the first write.
type sharedLog struct {
	mu  sync.Mutex
	log tasklog.Log
}

// Write implements io.Writer.
func (l *sharedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.log.Write(p)
}

// bytes returns a copy of what is kept.
func (l *sharedLog) bytes() []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.log.Bytes()
}

// end returns the log with more lines at its end, such as the stack of a panic.
func (l *sharedLog) end(more []byte) []byte {
	if len(more) == 0 {
		return l.bytes()
	}
	if log := l.bytes(); len(log) > 0 && log[len(log)-1] != '\n' {
		more = append([]byte{'\n'}, more...)
	}
	_, _ = l.Write(more) // it never fails
	return l.bytes()
}
