package compute

import (
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// A worker is lost again and again at the same point of a run. The task fails only if the worker has ended three times.
func TestCutOffWorkerIsNoDeath(t *testing.T) {
	// c: cut off briefly; l: for so long that it gives the task up; k: killed and restarted; g: gone for good.
	for fates, guilty := range map[string]bool{"ccccc": false, "lllll": false, "kkc": false, "kkl": false, "lkk": false, "kklk": true, "kkg": true} {
		t.Run(fates, func(t *testing.T) {
			m, kill := suspects(t, 1, 1)
			m.every = 1
			m.cost = func(*Task) time.Duration { return 2 * time.Minute }
			runs := 0
			cut := func(on bool) { m.cut[[2]chord.PeerID{"p00", "p01"}], m.cut[[2]chord.PeerID{"p01", "p00"}] = on, on }
			m.began = func(*simPeer, *Task) {
				if runs++; runs > len(fates) {
					return
				}
				m.after(3*time.Second, func() {
					switch fate := fates[runs-1]; fate {
					case 'k':
						kill("p01")
					case 'g':
						m.crash("p01", time.Second)
					default:
						cut(true)
						m.after(map[byte]time.Duration{'c': 10 * time.Second, 'l': 45 * time.Second}[fate], func() { cut(false); m.view() })
					}
				})
			}
			job := m.submit("p00", 1, "work/v1")
			m.run(time.Hour, m.finished("p00", job))
			st := m.peers["p00"].s.Tasks(job, 0, 1)[0]
			if guilty && (runs != len(fates) || st.State != TaskFailed || st.Result.Code != CodeEndsPeer) || !guilty && st.State != TaskDone {
				t.Errorf("%s after %d runs: %+v", st.State, runs, st.Result)
			}
		})
	}
}

// A new owner finds three deaths on record, the last of a peer that is alive.
func TestInheritedTrial(t *testing.T) {
	for name, c := range map[string]struct {
		older, cancel bool
		verify        int
		want          TaskState
	}{
		"alive":                        {want: TaskDone},
		"alive, with verification":     {verify: 2, want: TaskDone},
		"cancelled meanwhile":          {cancel: true, want: TaskCancelled},
		"record of an earlier release": {older: true, want: TaskFailed},
	} {
		t.Run(name, func(t *testing.T) {
			m, _ := suspects(t, 1, 2)
			m.every = 1
			deaths := []Death{{Peer: "a"}, {Peer: "b", Watch: WatchTimed}, {Peer: "p01", Watch: WatchAlone}}
			if !c.older {
				deaths[2].Session = m.peers["p01"].s.cfg.Session
			}
			past := &Past{Owners: 3, Owner: "p01", Keys: []uint64{0}, Deaths: map[uint64][]Death{0: deaths}}
			job, owner := m.submitSpec("p00", Spec{Code: Code{Func: "work/v1"}, Inputs: inputs("same ", 1), Verify: c.verify, Past: past}), m.peers["p00"]
			if c.cancel {
				m.call(owner, func() Output { out, _ := owner.s.Cancel(m.now, job); return out })
			}
			m.run(30*time.Second, nil)
			if st := owner.s.Tasks(job, 0, 1)[0]; st.State != c.want || len(owner.s.owner.trials) > 0 {
				t.Errorf("%s with %d trials, want %s: %+v", st.State, len(owner.s.owner.trials), c.want, st.Result)
			}
		})
	}
}
