package compute

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// suspects starts an owner without workers, p00, and so many other peers. It returns a function that ends a peer and starts it again.
func suspects(t *testing.T, seed uint64, workers int) (m *sim, kill func(chord.PeerID)) {
	m = newSim(t, seed)
	m.every = 5
	m.latency = time.Duration(1+m.rng.IntN(10)) * time.Millisecond
	cfg := Config{Slots: 1 + m.rng.IntN(4), Straggler: time.Hour}
	m.add("p00", Config{Slots: -1, Straggler: time.Hour})
	for i := range workers {
		m.addSome(i+1, cfg)
	}
	return m, func(id chord.PeerID) {
		m.crash(id, 50*time.Millisecond)
		m.after(time.Second, func() { m.addSome(slices.Index(m.order, id), cfg) })
	}
}

// A task that ends its peer, at once or after a while, fails by name. Those that ran beside it do not.
func TestEndsItsPeer(t *testing.T) {
	for seed := range uint64(60) {
		m, kill := suspects(t, seed, 1+int(seed%4))
		fuse, deaths := []time.Duration{0, 300 * time.Millisecond, 8 * time.Second}[seed%3], 0
		m.cost = func(task *Task) time.Duration {
			if task.Index == 3 {
				return time.Hour
			}
			return time.Duration(task.ID[0]) * 10 * time.Millisecond
		}
		m.began = func(p *simPeer, task *Task) {
			if life := p.life; task.Index == 3 {
				m.after(fuse, func() {
					if p.life == life && !p.dead {
						deaths++
						kill(p.id)
					}
				})
			}
		}
		job := m.submit("p00", 20, "work/v1")
		m.run(10*time.Minute, m.finished("p00", job))
		st, _ := m.peers["p00"].s.Job(job)
		bad := m.peers["p00"].s.Tasks(job, 3, 1)[0].Result
		// The owner misses the first death if the task ends a thief's thief before that has said a word.
		if most := 3 + int(1-min(fuse, 1)); st.Done != 19 || st.Failed != 1 || deaths > most || deaths < 2 {
			m.fatalf("%d deaths after %s each: %+v", deaths, fuse, st)
		}
		if bad.Code != CodeEndsPeer || !strings.Contains(bad.Err, "task 3 of work/v1 has ended its peer 3 times (p0") {
			m.fatalf("%+v", bad)
		}
	}
}

// No task fails although the only peer that can run it ends 20 times before it is done: killed at fixed intervals, or stopped in order.
func TestPeerEndsFromOutside(t *testing.T) {
	for seed := range uint64(24) {
		m, kill := suspects(t, seed, 1)
		every := time.Duration(2+seed) * time.Second
		m.cost = func(*Task) time.Duration { return 2 * every }
		job := m.submit("p00", 1+int(seed%3), "work/v1")
		for range 20 {
			p := m.peers["p01"]
			if seed%4 == 3 { // always at the same point of a run
				m.run(time.Minute, func() bool { return !p.dead && len(p.runs) > 0 })
				m.call(p, func() Output { return p.s.Drain(m.now) })
			}
			m.run(every, nil)
			kill("p01")
		}
		m.run(time.Hour, m.finished("p00", job))
		m.verify("p00", job)
	}
}

// A death is taken back when the peer turns out to have been cut off.
func TestCutOffIsNoDeath(t *testing.T) {
	m, _ := suspects(t, 1, 1)
	m.cost = func(*Task) time.Duration { return time.Minute }
	job := m.submit("p00", 1, "work/v1")
	m.run(3*time.Second, nil)
	o := &m.peers["p00"].s.owner.jobs[job].tasks[0]
	way := [2]chord.PeerID{"p01", "p00"}
	m.cut[way] = true
	if m.run(10*time.Second, nil); len(o.deaths) != 1 {
		t.Fatalf("deaths of a silent peer: %v", o.deaths)
	}
	delete(m.cut, way)
	if m.run(3*time.Second, nil); len(o.deaths) != 0 {
		t.Errorf("deaths once it speaks again: %v", o.deaths)
	}
}

// A run that waits frees its worker, and gets it back before any task of the queue.
func TestWaits(t *testing.T) {
	m := newSim(t, 1)
	s := m.add("p", Config{Slots: 1}).s
	step := func(out Output, run string, resumed int) Task {
		t.Helper()
		if err := s.check(); err != nil || len(out.Resume) != resumed || (len(out.Run) > 0) != (run != "") || run != "" && string(out.Run[0].Input) != run {
			t.Fatalf("%+v, %v; want to run %q and to resume %d", out, err, run, resumed)
		}
		return append(out.Run, Task{})[0]
	}
	_, out, _ := s.Submit(m.now, Spec{Code: Code{Func: "work/v1"}, Inputs: inputs("outer", 2)})
	outer := step(out, "outer0", 0)
	_, out, _ = s.Submit(m.now, Spec{Code: Code{Func: "work/v1"}, Inputs: inputs("inner", 2), Nested: true})
	step(out, "", 0)
	inner := step(s.Waits(m.now, outer.ref(), true), "inner0", 0)
	step(s.Waits(m.now, outer.ref(), false), "", 0)
	step(s.Ran(m.now, Result{Task: inner.ID, Attempt: 1}), "", 1)
	step(s.Ran(m.now, Result{Task: outer.ID, Attempt: 1}), "inner1", 0)
}

// Long logs fail no task of a large job. Each keeps its last line, and a task that fails late keeps all.
func TestLogsOfLargeJob(t *testing.T) {
	m := newSim(t, 1)
	m.every = 0
	s := m.add("p", Config{Slots: 8}).s
	log := append(bytes.Repeat([]byte("working\n"), 8000), "the end\n"...)
	m.result = func(_ *simPeer, task *Task) Result {
		if task.Index == 9999 {
			return Result{Log: log, Err: fmt.Sprint("error ", task.Attempt)}
		}
		return Result{Log: log}
	}
	job := m.submitSpec("p", Spec{Code: Code{Func: "work/v1"}, Inputs: inputs("", 10000), MaxErrors: 2})
	m.run(time.Hour, m.finished("p", job))
	size, tasks := 0, s.Tasks(job, 0, 10000)
	for _, st := range tasks[:9999] {
		if size += len(st.Result.Log); st.State != TaskDone || !bytes.HasSuffix(st.Result.Log, []byte("the end\n")) {
			t.Fatalf("task %d is %s with the log %.100q", st.Index, st.State, st.Result.Log)
		}
	}
	if last := tasks[9999]; size > 32<<20 || !bytes.Equal(last.Result.Log, log) || last.Attempts[0].Log != string(log) {
		t.Errorf("logs of %d bytes; of the failed task %d and %d", size, len(last.Attempts[0].Log), len(last.Result.Log))
	}
}
