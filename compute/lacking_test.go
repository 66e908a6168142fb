package compute

import (
	"slices"
	"testing"

	"github.com/chorus-net/chorus/chord"
)

// A task does not go back to a peer that lacks its program while another one is busy. It fails when that one lacks it too.
func TestLacking(t *testing.T) {
	w := newWard(t, -1)
	w.s.can = nil // the owner does not offer the function
	w.s.holder.queue.setCan(nil)
	lack := func(p chord.PeerID, task Task) {
		r := Result{Task: task.ID, Attempt: task.Attempt, Token: task.Token, Peer: p, Crashed: true, Err: "not installed", Code: CodeLacking}
		w.step(p, Message{Kind: KindResult, Results: []Result{r}})
	}
	done := w.steal("busy", 1)[0]
	w.step("busy", Message{Kind: KindResult, Results: []Result{{Task: done.ID, Attempt: done.Attempt, Token: done.Token}}})
	first := w.steal("bare", 1)[0]
	isFirst := func(task Task) bool { return task.ID == first.ID }
	lack("bare", first)
	w.hold("busy", nil, 3*w.s.cfg.Avoid)
	if slices.ContainsFunc(w.steal("bare", 100), isFirst) {
		t.Fatal("the task went back to the peer that lacks its program")
	}
	given := w.steal("busy", 100)
	at := slices.IndexFunc(given, isFirst)
	if at < 0 {
		t.Fatalf("the task is not among the %d that the other peer got: %+v", len(given), w.s.Tasks(w.job, int(first.Index), 1))
	}
	lack("busy", given[at])
	if st, _ := w.s.Job(w.job); st.Failed != 1 {
		t.Errorf("%d tasks have failed, want the one that no peer can run", st.Failed)
	}
}
