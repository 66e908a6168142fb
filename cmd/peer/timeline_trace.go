package main

import "cmp"

// traceEvent is an event in the Trace Event Format of Chrome. Times are in microseconds.
type traceEvent struct {
	Name  string         `json:"name"`
	Cat   string         `json:"cat,omitempty"`
	Phase string         `json:"ph"`
	TS    int64          `json:"ts"`
	Dur   int64          `json:"dur,omitempty"`
	PID   int            `json:"pid"`
	TID   int            `json:"tid"`
	ID    int            `json:"id,omitempty"`
	Bind  string         `json:"bp,omitempty"`
	Args  map[string]any `json:"args,omitempty"`
}

// trace returns the timeline in the format of Chrome. A peer becomes a process, a worker a thread, and a
// steal a flow.
func (l *timeline) trace() []traceEvent {
	events := []traceEvent{}
	pids := make(map[string]int)
	at := func(row int) (pid, tid int) { return pids[l.Rows[row].peer], l.Rows[row].Worker + 1 }
	for i, r := range l.Rows {
		if pids[r.peer] == 0 {
			pids[r.peer] = len(pids) + 1
			events = append(events, traceEvent{Name: "process_name", Phase: "M", PID: pids[r.peer], Args: map[string]any{"name": cmp.Or(r.Name, r.label())}})
		}
		pid, tid := at(i)
		events = append(events, traceEvent{Name: "thread_name", Phase: "M", PID: pid, TID: tid, Args: map[string]any{"name": r.label()}})
	}
	for i, r := range l.Runs {
		pid, tid := at(r.Row)
		run := traceEvent{
			Name: r.name(), Cat: r.Outcome, Phase: "X", PID: pid, TID: tid,
			TS: r.Start.UnixMicro(), Dur: max(r.Took.Microseconds(), 1), Args: map[string]any{"attempt": r.Attempt, "outcome": r.Outcome},
		}
		if r.Whole {
			run.Cat, run.Args = "step", nil
			if s := l.figuresOf(r.Step); s != nil {
				run.Args = map[string]any{"tasks": s.Tasks, "rows": s.Rows, "moved": s.Moved, "spilled": s.Spilled, "again": s.Again, "about": s.About}
			}
		}
		if r.Error != "" {
			run.Args["error"] = r.Error
		}
		if r.Copy != "" {
			run.Args["copy"] = r.Copy
		}
		events = append(events, run)
		if r.Left.IsZero() {
			continue
		}
		qpid, qtid := at(r.Queue)
		events = append(events,
			traceEvent{Name: "given", Cat: "steal", Phase: "X", PID: qpid, TID: qtid, TS: r.Left.UnixMicro(), Dur: 1},
			traceEvent{Name: "steal", Cat: "steal", Phase: "s", PID: qpid, TID: qtid, TS: r.Left.UnixMicro(), ID: i + 1},
			traceEvent{Name: "steal", Cat: "steal", Phase: "f", Bind: "e", PID: pid, TID: tid, TS: r.Start.UnixMicro(), ID: i + 1})
	}
	return events
}
