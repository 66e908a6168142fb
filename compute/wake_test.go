package compute

import (
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// Tasks that have failed at an idle peer wait at a busy one. That does not wake the idle peer for them at each round trip.
func TestNoWakeForAvoidingTasks(t *testing.T) {
	m := newSim(t, 1)
	m.addN(2, Config{Slots: 1})
	m.drag = map[chord.PeerID]time.Duration{"p00": time.Second}
	m.result = func(p *simPeer, _ *Task) Result {
		if p.id == "p01" {
			return Result{Err: "not here"}
		}
		return Result{}
	}
	m.run(time.Second, nil)
	job := m.submitSpec("p00", Spec{Code: Code{Func: "work/v1"}, Inputs: inputs("", 4), MaxErrors: 2})
	if !m.run(time.Minute, m.finished("p00", job)) {
		m.fatalf("not finished: %+v", m.peers["p00"].s.Jobs())
	}
	if reruns := m.stats(func(st Stats) uint64 { return st.Reruns }); reruns == 0 || m.sent[KindWake] > 10 {
		t.Errorf("%d wakes for %d tasks that ran again", m.sent[KindWake], reruns)
	}
}
