package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// timeline tells which worker ran which attempt at a job's tasks, and when.
type timeline struct {
	Job   string
	Code  string
	Rows  []timelineRow      // ordered by the names of peers
	Runs  []timelineRun      // ordered by their start
	Lost  int                // number of attempts whose time is not known
	Parts int                // number of attempts at parts of tasks that are left out
	Steps int                // number of runs that are steps
	Plan  []client.StepStats // of a run: what each step did
	Start time.Time          // start of the first run
	End   time.Time          // end of the last run
}

// timelineRow is a worker of a peer, or with the number queueRow its queue, from which tasks were stolen.
type timelineRow struct {
	peer   string // ID of the peer
	Name   string // of the peer
	Worker int
}

// timelineRun is an attempt that ran.
type timelineRun struct {
	Row     int    // index in timeline.Rows
	Step    string // of the task's job, or "" if that is no step of a run
	Whole   bool   // it is that step, from the start of its first task to the end of the last
	Task    int
	Part    bool // it ran a part of the task
	Attempt int
	Copy    string // "backup", or the number of the copy if several peers verify the task; "" is the task itself
	Outcome string
	Error   string
	Start   time.Time
	Took    time.Duration
	Left    time.Time // when it was stolen from a queue, or Start if that is not known; zero if it was not stolen
	Queue   int       // index in timeline.Rows of the queue from which it was stolen
}

// stepsRow is the row that has the steps.
var stepsRow = timelineRow{}

// queueRow is the number of a row that stands for a queue.
const queueRow = -1

// newTimeline returns the timeline of a job, and of others that are steps of the same run. owner is the ID of the peer that has
// them, from whose queue others stole.
func newTimeline(job client.Job, owner string, names cli.PeerNames, others ...client.Job) *timeline {
	l := &timeline{Job: job.ID, Code: job.Code, Plan: job.Steps}
	for _, j := range append([]client.Job{job}, others...) {
		l.add(&j, owner, names)
	}
	l.sort()
	for i, r := range l.Runs {
		if end := r.Start.Add(r.Took); i == 0 || end.After(l.End) {
			l.End = end
		}
		for _, at := range []time.Time{r.Start, r.Left} {
			if !at.IsZero() && (l.Start.IsZero() || at.Before(l.Start)) {
				l.Start = at
			}
		}
	}
	return l
}

// add adds the runs of a job.
func (l *timeline) add(job *client.Job, owner string, names cli.PeerNames) {
	l.Parts += job.PartRuns - len(job.Parts)
	first := len(l.Runs)
	add := func(run timelineRun, a client.Attempt, from string) {
		run.Row, run.Step, run.Copy, run.Outcome, run.Error = l.row(timelineRow{a.Peer, names.Name(a.Peer), a.Worker}), job.Step, copyOf(*job, a), a.Outcome, a.Error
		run.Start, run.Took, run.Left = a.Started, time.Duration(a.MS*float64(time.Millisecond)), a.Left
		if from != "" {
			run.Queue = l.row(timelineRow{from, names.Name(from), queueRow})
			if a.Left.IsZero() {
				run.Left = a.Started
			}
		}
		l.Runs = append(l.Runs, run)
	}
	for _, r := range job.Results {
		for i, a := range r.History {
			from := owner
			switch {
			case a.Started.IsZero():
				l.Lost++
				continue
			case a.Left.IsZero():
				from = ""
			}
			add(timelineRun{Task: r.Index, Attempt: i + 1}, a, from)
		}
	}
	for _, p := range job.Parts {
		add(timelineRun{Task: p.Task, Part: true, Attempt: p.Try}, p.Attempt, p.From)
	}
	if job.Step == "" || len(l.Runs) == first {
		return
	}
	step := timelineRun{Step: job.Step, Whole: true, Row: l.row(stepsRow), Start: l.Runs[first].Start}
	var end time.Time
	for _, r := range l.Runs[first:] {
		if r.Start.Before(step.Start) {
			step.Start = r.Start
		}
		if at := r.Start.Add(r.Took); at.After(end) {
			end = at
		}
	}
	step.Took = end.Sub(step.Start)
	l.Runs = append(l.Runs, step)
	l.Steps++
}

// figuresOf returns what a step did in all the jobs that it ran as, or nil if that is not known.
func (l *timeline) figuresOf(step string) *client.StepStats {
	if i := slices.IndexFunc(l.Plan, func(s client.StepStats) bool { return s.Step == step }); i >= 0 {
		return &l.Plan[i]
	}
	return nil
}

// row returns the index of a row, and adds the row if need be.
func (l *timeline) row(want timelineRow) int {
	if i := slices.Index(l.Rows, want); i >= 0 {
		return i
	}
	l.Rows = append(l.Rows, want)
	return len(l.Rows) - 1
}

// sort sorts the rows and the runs, and corrects the indexes in the runs.
func (l *timeline) sort() {
	was := slices.Clone(l.Rows)
	slices.SortFunc(l.Rows, func(a, b timelineRow) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.peer, b.peer), cmp.Compare(a.Worker, b.Worker))
	})
	now := make([]int, len(was))
	for i, r := range was {
		now[i] = slices.Index(l.Rows, r)
	}
	for i := range l.Runs {
		l.Runs[i].Row, l.Runs[i].Queue = now[l.Runs[i].Row], now[l.Runs[i].Queue]
	}
	slices.SortStableFunc(l.Runs, func(a, b timelineRun) int { return a.Start.Compare(b.Start) })
}

// name returns the name of what ran: the task, and whether it was a part or a copy of it.
func (r *timelineRun) name() string {
	if r.Whole {
		return r.Step
	}
	name := strings.TrimSpace(fmt.Sprintf("%s task %d", r.Step, r.Task))
	if r.Part {
		name += " (part)"
	}
	if r.Copy != "" {
		name += " (" + r.Copy + ")"
	}
	return name
}

// label returns the name of a row.
func (r timelineRow) label() string {
	if r == stepsRow {
		return "steps"
	}
	if r.Worker == queueRow {
		return r.Name + " queue"
	}
	return fmt.Sprintf("%s worker %d", r.Name, r.Worker)
}
