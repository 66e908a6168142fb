package job

import (
	"context"
	"encoding/base64"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/tasklog"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// logsPoll is how often the logs are looked at for a reader that follows them, and logsWait for how long in one call.
	logsPoll = 250 * time.Millisecond
	logsWait = 20 * time.Second
	// logsPart bounds the ended tasks of one answer, in bytes as sizeOfTask counts them.
	logsPart = 4 << 20
)

// LogsPart does the work of Client.LogsPart, where it is documented.
func (d *Driver) LogsPart(ctx context.Context, q client.LogQuery) (p client.LogPart, err error) {
	id, err := ParseJob(q.ID)
	if err != nil {
		return p, err
	}
	if q.LastLine {
		q.Follow, q.After = false, ""
	}
	r := logReader{d: d, lastLine: q.LastLine, bytes: logsPart, part: client.LogPart{Entries: []client.LogEntry{}}}
	if err := r.parse(q.After); err != nil {
		return p, mesh.Usage("logs of job %s: %.40q is no place in them; take it from the answer before", q.ID, q.After)
	}
	var wait Waiter
	defer wait.End()
	for end := time.Now().Add(logsWait); ; {
		r.part.Entries, r.part.Ended = r.part.Entries[:0], false // the round before has only named the peers that are silent
		err := r.read(ctx, id)
		// A durable job goes on while its records cannot be read.
		passing := q.Follow && ctx.Err() == nil && (errors.Is(err, client.ErrQuorum) || errors.Is(err, context.DeadlineExceeded))
		if err != nil && !passing {
			return p, err
		}
		r.part.Ended = r.part.Ended && err == nil
		news := slices.ContainsFunc(r.part.Entries, func(e client.LogEntry) bool { return !e.Silent })
		if news || r.part.More || r.part.Ended || !q.Follow || time.Now().After(end) {
			r.part.Next = r.cursor()
			return r.part, nil
		}
		if err := wait.Begin(ctx); err != nil {
			return p, err
		}
		if !mesh.Sleep(ctx, logsPoll) {
			return p, ctx.Err()
		}
	}
}

// logReader makes one answer to a LogQuery.
type logReader struct {
	d        *Driver
	lastLine bool
	bytes    int              // from how many bytes of ended tasks on the answer is full
	seen     []*wire.TaskLogs // what the reader has of each job
	part     client.LogPart
}

// maxCursor bounds LogQuery.After, in bytes.
const maxCursor = 512 << 10

// parse reads a cursor: for each job what was seen of it, in base64, with dots between them.
func (r *logReader) parse(cursor string) error {
	if len(cursor) > maxCursor {
		return wire.ErrMalformed
	}
	for text := range strings.FieldsFuncSeq(cursor, func(c rune) bool { return c == '.' }) {
		b, err := base64.RawURLEncoding.DecodeString(text)
		if err != nil {
			return err
		}
		seen, err := wire.ParseTaskLogs(b)
		if err != nil {
			return err
		}
		r.seen = append(r.seen, &seen)
	}
	return nil
}

// cursor returns the text that parse reads.
func (r *logReader) cursor() string {
	texts := make([]string, len(r.seen))
	for i, seen := range r.seen {
		texts[i] = base64.RawURLEncoding.EncodeToString(wire.AppendTaskLogs(nil, seen))
	}
	return strings.Join(texts, ".")
}

// seenOf returns what the reader has of a job.
func (r *logReader) seenOf(id compute.ID) *wire.TaskLogs {
	if i := slices.IndexFunc(r.seen, func(s *wire.TaskLogs) bool { return s.Job == id }); i >= 0 {
		return r.seen[i]
	}
	r.seen = append(r.seen, &wire.TaskLogs{Job: id})
	return r.seen[len(r.seen)-1]
}

// read adds what is new of a job. For a run of steps that this peer owns or has owned, it reads the job of each step.
func (r *logReader) read(ctx context.Context, id compute.ID) error {
	run := r.d.runs.get(id)
	if run == nil {
		return r.readElsewhere(ctx, id)
	}
	j, parts, _ := run.state()
	for i := range parts {
		first := len(r.part.Entries)
		if err := r.readStep(ctx, parts[i].id); err != nil {
			return err
		}
		for k := first; k < len(r.part.Entries); k++ {
			if e := &r.part.Entries[k]; e.Index >= 0 {
				t := parts[i].place(&client.TaskResult{Index: e.Index})
				e.Step, e.Index = t.Step, t.Index
			}
		}
		// One answer has the logs of one step, so that it stays within its bound.
		if r.part.More || len(r.part.Entries) > first && r.part.Ended && i < len(parts)-1 {
			r.part.More, r.part.Ended = true, false
			return nil
		}
	}
	if r.part.Ended = j.Ended(); run.led {
		return r.readLed(ctx, id)
	}
	return nil
}

// readStep is readJob for the job of a step, which the scheduler may have forgotten.
func (r *logReader) readStep(ctx context.Context, id compute.ID) error {
	err := r.d.knows(ctx, id)
	switch {
	case errors.Is(err, client.ErrNotFound):
		return nil
	case err != nil:
		return err
	}
	return r.readJob(ctx, id, true)
}

// readJob adds what is new of the tasks of a job that have ended, and of the others if live is set. In this order a task that ends
// meanwhile is in neither list, and not in both.
func (r *logReader) readJob(ctx context.Context, id compute.ID, live bool) error {
	seen := r.seenOf(id)
	q := client.ResultsQuery{From: seen.Ended, Bytes: r.bytes}
	if r.lastLine {
		q.From = math.MaxInt32
	}
	ended, known, err := r.d.endedTasks(ctx, id, q)
	if err == nil && !known {
		ended, err = r.d.durableResults(ctx, id, q)
	}
	if err != nil {
		return err
	}
	size := 0
	for i := range ended.Results {
		r.addEnded(seen, &ended.Results[i])
		size += sizeOfTask(&ended.Results[i], false)
	}
	seen.Ended += len(ended.Results)
	if r.part.Ended, r.part.More = ended.Last, size >= r.bytes; r.part.Ended || r.part.More || !live {
		return nil
	}
	ask := wire.TaskLogs{Job: id, Durable: !known, LastLine: r.lastLine, Logs: seen.Logs}
	logs, err := r.d.liveLogs(ctx, &ask)
	if err != nil {
		return err
	}
	r.addLive(seen, &logs)
	return nil
}

// addEnded adds the attempts at a task that has ended, without what the reader has seen of them.
func (r *logReader) addEnded(seen *wire.TaskLogs, t *client.TaskResult) {
	var had []wire.TaskLog
	seen.Logs = slices.DeleteFunc(seen.Logs, func(l wire.TaskLog) bool {
		if l.Index == t.Index {
			had = append(had, l)
		}
		return l.Index == t.Index
	})
	add := func(e client.LogEntry) {
		if i := slices.IndexFunc(had, func(l wire.TaskLog) bool { return l.Started.UnixMicro() == e.Started.UnixMicro() }); i >= 0 {
			if had[i].Ended {
				return
			}
			rest, _ := tasklog.From([]byte(e.Log), had[i].Size)
			e.Log = string(rest)
		}
		if e.Task, e.Index = t.Task, t.Index; e.Log != "" || e.Error != "" {
			r.part.Entries = append(r.part.Entries, e)
		}
	}
	last := client.LogEntry{Peer: t.Peer, Log: t.Log, Error: t.Error}
	for _, a := range t.History {
		switch {
		case a.Log != "":
			add(client.LogEntry{Peer: a.Peer, Started: a.Started, Log: a.Log, Error: a.Error, Retried: true})
			if a.Log == t.Log && t.State == "cancelled" {
				last = client.LogEntry{} // the result is still that of this attempt
			}
		case a.Peer == t.Peer && a.Outcome != string(compute.OutcomeOvertaken):
			last.Started = a.Started
		}
	}
	add(last)
}

// addLive adds the logs of unfinished tasks, as far as the cursor has room for them. The others come when tasks end.
func (r *logReader) addLive(seen, live *wire.TaskLogs) {
	for _, l := range live.Logs {
		mark := wire.TaskLog{Task: l.Task, Started: l.Started, Size: l.Size, Ended: l.Ended, Index: l.Index}
		switch i := indexOfLog(seen.Logs, l.Task, l.Started); {
		case i >= 0:
			seen.Logs = append(slices.Delete(seen.Logs, i, i+1), mark)
		case len(seen.Logs) < wire.MaxLogs:
			seen.Logs = append(seen.Logs, mark)
		// The tasks of a durable run never end as far as this peer sees, so those that were silent for longest make room.
		case live.Durable:
			seen.Logs = append(seen.Logs[1:], mark)
		default:
			continue
		}
		r.part.Entries = append(r.part.Entries, client.LogEntry{
			Task: taskID(seen.Job, l.Index), Index: l.Index, Peer: r.d.mesh.FormatID(l.Peer), Started: l.Started,
			Log: string(l.Text), Error: l.Err, Retried: l.Ended, Running: !l.Ended,
		})
	}
	for _, p := range live.Silent {
		r.part.Entries = append(r.part.Entries, client.LogEntry{Index: -1, Peer: r.d.mesh.FormatID(p), Silent: true})
	}
}

// indexOfLog returns where a list has the log of an attempt, or -1.
func indexOfLog(logs []wire.TaskLog, task compute.ID, started time.Time) int {
	return slices.IndexFunc(logs, func(l wire.TaskLog) bool { return l.Task == task && l.Started.UnixMicro() == started.UnixMicro() })
}
