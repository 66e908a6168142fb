package job

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/tasklog"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// liveBytes bounds the logs of unfinished tasks in one answer. If they are longer, each is cut to an equal share.
	liveBytes = 512 << 10
	// liveError bounds the error of a failed attempt there, in bytes. The task's history has all of it.
	liveError = 256
	// liveTimeout is how long the peers that run tasks have for their answers.
	liveTimeout = 2 * time.Second
	// liveAbreast is how many of them are asked at once.
	liveAbreast = 32
	// longLine is the length from which a line is shown although it has not ended, in bytes.
	longLine = 4 << 10
)

// liveLogs returns what is new in the logs of a job's unfinished tasks.
func (d *Driver) liveLogs(ctx context.Context, ask *wire.TaskLogs) (wire.TaskLogs, error) {
	if !ask.Durable {
		return d.gatherLogs(ctx, ask)
	}
	if d.Durable.Owned(ask.Job) != nil {
		return d.durableLogs(ctx, ask)
	}
	s, err := d.Durable.Read(ctx, ask.Job)
	if err != nil || s.Ledger.Owner == d.mesh.Self.Peer { // then it has restarted, and nothing runs
		return wire.TaskLogs{}, err
	}
	asking, cancel := context.WithTimeout(ctx, 2*liveTimeout)
	defer cancel()
	logs, err := d.askLogs(asking, s.Ledger.Owner, ask)
	if err != nil {
		return wire.TaskLogs{Silent: []chord.PeerID{s.Ledger.Owner}}, ctx.Err()
	}
	return logs, nil
}

// durableLogs is gatherLogs for a durable job of this peer, whose tasks have other numbers in the scheduler.
func (d *Driver) durableLogs(ctx context.Context, ask *wire.TaskLogs) (wire.TaskLogs, error) {
	j := d.Durable.Owned(ask.Job)
	if j == nil {
		return wire.TaskLogs{}, nil
	}
	if r := d.runs.get(ask.Job); r != nil {
		return d.stepLogs(ctx, r, ask)
	}
	run, indexes := j.Run()
	logs, err := d.gatherLogs(ctx, &wire.TaskLogs{Job: run, LastLine: ask.LastLine, Logs: ask.Logs})
	for i := range logs.Logs {
		logs.Logs[i].Index = int(indexes[logs.Logs[i].Index])
	}
	return logs, err
}

// stepLogs is gatherLogs for all steps of a durable run.
func (d *Driver) stepLogs(ctx context.Context, r *Run, ask *wire.TaskLogs) (wire.TaskLogs, error) {
	all := wire.TaskLogs{Durable: true}
	_, parts, _ := r.state()
	for i := range parts {
		logs, err := d.gatherLogs(ctx, &wire.TaskLogs{Job: parts[i].id, LastLine: ask.LastLine, Logs: ask.Logs})
		if err != nil {
			return all, err
		}
		for _, l := range logs.Logs {
			l.Index = parts[i].place(&client.TaskResult{Index: l.Index}).Index
			all.Logs = append(all.Logs, l)
		}
		all.Silent = append(all.Silent, logs.Silent...)
	}
	fitLogs(&all)
	return all, nil
}

// gatherLogs asks the peers that have tasks of a job of the scheduler's. It adds the logs of failed attempts at unfinished tasks.
func (d *Driver) gatherLogs(ctx context.Context, ask *wire.TaskLogs) (wire.TaskLogs, error) {
	var failed []wire.TaskLog
	holders := make(map[chord.PeerID]bool)
	indexes := make(map[compute.ID]int)
	err := d.Scheduler.Look(ctx, func(core *compute.Scheduler) {
		core.Unfinished(ask.Job, func(task compute.ID, index int, at chord.PeerID, attempts []compute.Attempt) {
			if at != "" {
				holders[at], indexes[task] = true, index
			}
			for i := range attempts {
				if a := &attempts[i]; a.Log != "" && !ask.LastLine && len(failed) < wire.MaxLogs {
					if l, ok := failedLog(ask, task, a); ok {
						l.Index = index
						failed = append(failed, l)
					}
				}
			}
		})
	})
	if err != nil {
		return wire.TaskLogs{}, err
	}
	peers := slices.Sorted(maps.Keys(holders))
	answers, answered := make([]wire.TaskLogs, len(peers)), make([]bool, len(peers))
	asking, cancel := context.WithTimeout(ctx, liveTimeout)
	defer cancel()
	// A peer that fails, or was not asked in time, is named as silent.
	_ = d.mesh.EachAbreast(asking, len(peers), liveAbreast, func(ctx context.Context, i int) error {
		answer, err := d.askLogs(ctx, peers[i], ask)
		answers[i], answered[i] = answer, err == nil
		return nil
	})
	all := wire.TaskLogs{Logs: failed}
	for i, p := range peers {
		if !answered[i] {
			all.Silent = append(all.Silent, p)
			continue
		}
		for _, l := range answers[i].Logs {
			if index, ok := indexes[l.Task]; ok { // otherwise nobody wants this run any more
				all.Logs = append(all.Logs, wire.TaskLog{Task: l.Task, Started: l.Started, Size: l.Size, Index: index, Peer: p, Text: l.Text})
			}
		}
	}
	slices.SortStableFunc(all.Logs, func(a, b wire.TaskLog) int { return cmp.Compare(a.Index, b.Index) })
	fitLogs(&all)
	return all, ctx.Err()
}

// failedLog returns what the sender of a request has not seen of an attempt that has failed. It reports false if that is nothing.
func failedLog(ask *wire.TaskLogs, task compute.ID, a *compute.Attempt) (wire.TaskLog, bool) {
	var had wire.TaskLog
	if i := indexOfLog(ask.Logs, task, a.Started); i >= 0 {
		had = ask.Logs[i]
	}
	if had.Ended {
		return had, false
	}
	l := wire.TaskLog{Task: task, Started: a.Started, Ended: true, Peer: a.Peer, Err: a.Err}
	if len(l.Err) > liveError {
		l.Err = strings.ToValidUTF8(l.Err[:liveError], "") + "..."
	}
	l.Text, l.Size = tasklog.From([]byte(a.Log), had.Size)
	return l, true
}

// askLogs asks a peer for logs, which may be this one.
func (d *Driver) askLogs(ctx context.Context, peer chord.PeerID, ask *wire.TaskLogs) (wire.TaskLogs, error) {
	if peer == d.mesh.Self.Peer {
		return d.runningLogs(ask), nil
	}
	b, err := d.mesh.Host.Call(ctx, peer, rpc.Header{Method: wire.MethodLogs}, wire.AppendTaskLogs(nil, ask))
	if err != nil {
		return wire.TaskLogs{}, err
	}
	return wire.ParseTaskLogs(b)
}

// serveLogs answers askLogs of another peer.
func (d *Driver) serveLogs(ctx context.Context, req *rpc.Request) ([]byte, error) {
	ask, err := wire.ParseTaskLogs(req.Payload)
	if err != nil {
		return nil, fmt.Errorf("read request: %w", err)
	}
	var logs wire.TaskLogs
	if ask.Durable {
		logs, err = d.durableLogs(ctx, &ask)
	} else {
		logs = d.runningLogs(&ask)
	}
	return wire.AppendTaskLogs(nil, &logs), err
}

// runningLogs returns the whole lines that are new in the logs of a job's tasks which run here.
func (d *Driver) runningLogs(ask *wire.TaskLogs) (logs wire.TaskLogs) {
	for _, run := range d.Workers.Pool.Logs(ask.Job) {
		l := wire.TaskLog{Task: run.Task, Started: run.Started}
		if i := indexOfLog(ask.Logs, run.Task, run.Started); i >= 0 {
			l.Size = ask.Logs[i].Size
		}
		l.Text, l.Size = tasklog.From(run.Log, l.Size)
		if ask.LastLine {
			l.Text = []byte(tasklog.LastLine(run.Log))
		} else if open := len(l.Text) - bytes.LastIndexAny(l.Text, "\r\n") - 1; open < longLine {
			l.Text, l.Size = l.Text[:len(l.Text)-open], l.Size-int64(open)
		}
		if len(l.Text) > 0 {
			logs.Logs = append(logs.Logs, l)
		}
	}
	fitLogs(&logs)
	return logs
}

// fitLogs cuts logs so that they fit into one message.
func fitLogs(all *wire.TaskLogs) {
	all.Logs, all.Silent = all.Logs[:min(len(all.Logs), wire.MaxLogs)], all.Silent[:min(len(all.Silent), wire.MaxLogs)]
	size := 0
	for i := range all.Logs {
		size += len(all.Logs[i].Text)
	}
	for i := 0; i < len(all.Logs) && size > liveBytes; i++ {
		all.Logs[i].Text = tasklog.Shorten(all.Logs[i].Text, liveBytes/len(all.Logs))
	}
}
