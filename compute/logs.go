package compute

import (
	"bytes"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/tasklog"
)

// logShare says how much of Config.MaxJobOutput the logs of a job may take: one part in so many.
const logShare = 8

// jobLogs counts the bytes of the logs that a job has kept.
type jobLogs struct{ ok, failed int64 }

// keepLog cuts the log of a result to what its job has room for. A quarter of the room is for whole logs of runs that succeed, and a
// quarter for those of runs that fail, as they come. The other half is shared equally among the tasks.
func (s *Scheduler) keepLog(j *job, r *Result) {
	if len(r.Log) == 0 {
		return
	}
	room, used := s.cfg.MaxJobOutput/logShare, &j.logs.ok
	if !r.OK() {
		used = &j.logs.failed
	}
	left := room - j.logs.ok - j.logs.failed
	r.Log = tasklog.Shorten(r.Log, int(min(left, max(room/4-*used, room/2/int64(len(j.tasks))))))
	*used += int64(len(r.Log))
}

// keepFailedLog keeps the log of the attempt that has just ended with that attempt, since the next one will replace the result.
func (s *Scheduler) keepFailedLog(o *owned) {
	attempts := o.original().attempts
	if n := len(attempts); n > 0 && len(o.result.Log) > 0 && o.result.Attempt == o.task.Attempt {
		attempts[n-1].Log = string(o.result.Log)
		o.job.bytes += int64(len(o.result.Log))
	}
}

// detach gives results memory of their own if one of them has a log. They may refer to the bytes of their message, and would keep all
// its logs in memory, however these are cut.
func detach(results []Result) []Result {
	if !slices.ContainsFunc(results, func(r Result) bool { return len(r.Log) > 0 }) {
		return results
	}
	results = slices.Clone(results)
	for i := range results {
		r := &results[i]
		r.Output, r.Log, r.Err = bytes.Clone(r.Output), bytes.Clone(r.Log), strings.Clone(r.Err)
	}
	return results
}

// Unfinished calls do with each unfinished task, part and copy of a job. index is that of the job's own task to which it belongs. at is
// the peer that has it, "" if it waits at this one. attempts are those that have ended, and must not be kept or changed.
func (s *Scheduler) Unfinished(job ID, do func(task ID, index int, at chord.PeerID, attempts []Attempt)) {
	j := s.owner.jobs[job]
	if j == nil || j.left == 0 {
		return
	}
	j.each(func(o *owned) {
		var at chord.PeerID
		if o.state == TaskRunning || o.state == TaskAway {
			at = s.whoHas(o)
		}
		if !o.state.Final() {
			do(o.task.ID, int(o.root().task.Index), at, o.attempts)
		}
	})
}
