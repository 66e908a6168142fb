package job

import (
	"cmp"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/codec"
	"github.com/chorus-net/chorus/internal/resource"
	"github.com/chorus-net/chorus/overlay/client"
)

// jobOf returns a job of the scheduler's as people see it.
func (d *Driver) jobOf(st compute.JobStatus) client.Job {
	j := client.Job{
		ID: st.ID.String(), Code: st.Code.String(), State: string(st.State), Why: namePrograms(st.Why), Able: st.Able,
		Tasks: st.Tasks, Done: st.Done, Failed: st.Failed, ByPeer: make(map[string]int, len(st.ByPeer)),
		Submitted: st.Submitted, Finished: st.Finished, By: d.mesh.FormatID(cmp.Or(st.By, d.mesh.Self.Peer)), Trouble: d.troubleOf(st.Trouble),
		Priority: int(st.Priority), Deadline: st.Deadline, Verify: st.Verify, Near: st.Near, Backups: st.Backups, Overtook: st.Overtook,
		Run: st.Run, Step: st.Step,
	}
	j.Needs, j.Where = resource.Format(st.Code.Needs)
	for _, c := range st.ByPeer {
		j.ByPeer[d.mesh.FormatID(c.Peer)] = c.Tasks
	}
	return j
}

// troubleOf tells of a task that failed and is tried again; "" if there is none.
func (d *Driver) troubleOf(t compute.Trouble) string {
	if t.Err == "" {
		return ""
	}
	return fmt.Sprintf("task %d failed at %s and is tried again: %s", t.Task, d.mesh.DisplayName(t.Peer), t.Err)
}

// aheadOf tells how many tasks start before those of a job that waits.
func aheadOf(tasks, higher int) string {
	switch {
	case tasks == 0:
		return ""
	case higher == 0:
		return fmt.Sprintf("; %d ahead in its queue", tasks)
	default:
		return fmt.Sprintf("; %d ahead in its queue, %d of them with a higher priority", tasks, higher)
	}
}

// resultOf returns a task as people see it.
func (d *Driver) resultOf(t *compute.TaskStatus) client.TaskResult {
	r := client.TaskResult{
		Task: t.ID.String(), Index: int(t.Index), State: t.State.String(), Attempts: t.Tries,
		History: d.historyOf(t.Attempts), Votes: d.votesOf(t.Votes),
	}
	if t.Peer != "" {
		r.Peer = d.mesh.FormatID(t.Peer)
	}
	if t.Result != nil {
		r.Output, r.Exact = splitOutput(t.Result.Output)
		r.Error, r.Log = t.Result.Err, string(t.Result.Log)
		r.Code, r.MS = codeOfResult(t.Result.Code, t.Result.Err), inMS(t.Result.Elapsed)
	}
	return r
}

// splitOutput divides an output into the fields Output and Exact of client.TaskResult, so that readers of JSON get only that.
func splitOutput(all []byte) (output, exact []byte) {
	if output, _, ok := codec.CutTrailer(all); ok {
		return output, all[len(output):]
	}
	return all, nil
}

// codeOfResult returns the codes by which programs know the error of a task. Peers of earlier releases send
// none; of their errors only a missed deadline can be told, by its text.
func codeOfResult(code, err string) string {
	if code == "" && compute.Late(err) {
		return string(client.CodeDeadline)
	}
	return code
}

// inMS returns a duration in milliseconds.
func inMS(d time.Duration) float64 { return float64(d.Microseconds()) / 1e3 }

// historyOf returns the attempts at a task as people see them.
func (d *Driver) historyOf(attempts []compute.Attempt) (history []client.Attempt) {
	for i := range attempts {
		history = append(history, d.attemptOf(&attempts[i]))
	}
	return history
}

// attemptOf returns an attempt at a task as people see it.
func (d *Driver) attemptOf(a *compute.Attempt) client.Attempt {
	return client.Attempt{
		Peer: d.mesh.FormatID(a.Peer), Outcome: string(a.Outcome), Error: a.Err, MS: inMS(a.Elapsed),
		Started: a.Started, Left: a.Left, Worker: int(a.Worker), Copy: a.Copy, Log: a.Log,
	}
}

// partsOf returns runs of a task's parts as people see them.
func (d *Driver) partsOf(runs []compute.PartRun) (parts []client.PartRun) {
	for i := range runs {
		part := client.PartRun{Task: int(runs[i].Task), Try: int(runs[i].N), Attempt: d.attemptOf(&runs[i].Attempt)}
		if from := runs[i].From; from != "" {
			part.From = d.mesh.FormatID(from)
		}
		parts = append(parts, part)
	}
	return parts
}

// votesOf returns the answers of peers that verify a task as people see them.
func (d *Driver) votesOf(votes []compute.Vote) (list []client.Vote) {
	for _, v := range votes {
		vote := client.Vote{Answer: v.Answer, Agrees: v.Agrees}
		if v.Peer != "" {
			vote.Peer = d.mesh.FormatID(v.Peer)
		}
		list = append(list, vote)
	}
	return list
}
