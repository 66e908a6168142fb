package overlay

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
	"github.com/chorus-net/chorus/store"
)

// The results of a job are the same in parts of any size.
func TestJobParts(t *testing.T) { virtual(t, testJobParts) }

func testJobParts(t *testing.T) {
	const tasks = 30
	var bound, runs atomic.Int64
	bound.Store(tasks)
	n := joinTest(t, nil, Config{Workers: 4, Funcs: []AnyFunc{answering(&bound, &runs)}})
	for _, durable := range []bool{false, true} {
		id, err := n.Submit(t.Context(), JobSpec{Code: Code{Func: "answer"}, Inputs: numbered(tasks), Durable: durable})
		if err != nil {
			t.Fatal(err)
		}
		whole, err := n.Wait(t.Context(), id)
		if err == nil {
			err = complete(whole, tasks)
		}
		if err != nil {
			t.Fatal(err)
		}
		for _, q := range []client.JobQuery{{Bytes: 1}, {Bytes: 2000}, {Bytes: 1 << 20}, {Bytes: 2000, Bare: true}} {
			q.ID = id
			var got []client.TaskResult
			for first := true; first || q.From > 0; first = false {
				p, err := n.calls.JobPart(t.Context(), q)
				if err != nil || len(p.Results) == 0 || q.Bytes == 1 && len(p.Results) != 1 {
					t.Fatalf("durable %t, %+v: %d results, %v", durable, q, len(p.Results), err)
				}
				got, q.From = append(got, p.Results...), p.Next
			}
			for i := range got {
				if q.Bare && got[i].Output == nil {
					got[i].Output = whole.Results[i].Output
				}
			}
			if diff := cmp.Diff(whole.Results, got); diff != "" {
				t.Errorf("durable %t, %+v:\n%s", durable, q, diff)
			}
		}
		if _, err := n.calls.JobPart(t.Context(), client.JobQuery{ID: id, From: -1}); codeOf(err) != string(client.CodeUsage) {
			t.Errorf("from task -1 on: %v", err)
		}
		if !durable {
			continue
		}
		job, err := compute.ParseID(id)
		if err != nil {
			t.Fatal(err)
		}
		held, err := n.job.ShowDurable(t.Context(), job, client.JobQuery{Bytes: 1, Bare: true})
		if err != nil || len(held.Results) != tasks || slices.ContainsFunc(held.Results, func(r client.TaskResult) bool { return r.Output != nil }) {
			t.Errorf("outputs that nobody wants are held: %+v, %v", held, err)
		}
	}
}

// Results that are not kept any more are not taken for none: who reads on is told.
func TestJobPartsGone(t *testing.T) { virtual(t, testJobPartsGone) }

func testJobPartsGone(t *testing.T) {
	var bound, runs atomic.Int64
	bound.Store(2)
	n := joinTest(t, nil, Config{Workers: 2, Funcs: []AnyFunc{answering(&bound, &runs)}})
	id, err := n.Submit(t.Context(), JobSpec{Code: Code{Func: "answer"}, Inputs: numbered(2), Durable: true})
	if err == nil {
		_, err = n.Wait(t.Context(), id)
	}
	if err != nil {
		t.Fatal(err)
	}
	spec := store.Record{Namespace: durable.Namespace, Key: id + "/spec", Tombstone: true}
	spec.Position = store.Route(spec.Namespace, spec.Key)
	if _, err := n.kv.Write(t.Context(), "", spec, store.LevelQuorum); err != nil {
		t.Fatal(err)
	}
	if p, err := n.calls.JobPart(t.Context(), client.JobQuery{ID: id}); err != nil || p.State != "done" || p.Why == "" {
		t.Errorf("the job: %+v, %v", p, err)
	}
	if p, err := n.calls.JobPart(t.Context(), client.JobQuery{ID: id, From: 1}); !errors.Is(err, ErrNotFound) {
		t.Errorf("from task 1 on: %+v, %v", p, err)
	}
}

// Whoever asks again and again how a durable job stands has the results that it put out read once.
func TestDurableBriefly(t *testing.T) { virtual(t, testDurableBriefly) }

func testDurableBriefly(t *testing.T) {
	var bound, runs atomic.Int64
	bound.Store(2)
	n := joinTest(t, nil, Config{Workers: 2, Funcs: []AnyFunc{answering(&bound, &runs)}})
	text, err := n.Submit(t.Context(), JobSpec{Code: Code{Func: "answer"}, Inputs: numbered(2), Durable: true})
	if err == nil {
		_, err = n.Wait(t.Context(), text)
	}
	if err != nil {
		t.Fatal(err)
	}
	id, err := compute.ParseID(text)
	if err != nil {
		t.Fatal(err)
	}
	job, err := n.job.Durable.Read(t.Context(), id)
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range job.Ledger.Batches {
		gone := store.Record{Namespace: durable.Namespace, Key: text + "/" + durable.BatchName(b.Epoch, b.Seq), Tombstone: true}
		gone.Position = store.Route(gone.Namespace, gone.Key)
		if _, err := n.kv.Write(t.Context(), "", gone, store.LevelQuorum); err != nil {
			t.Fatal(err)
		}
	}
	p, err := n.calls.JobPart(t.Context(), client.JobQuery{ID: text, Bare: true})
	if err != nil || p.ByPeer[n.ID()] != 2 || len(p.Results) != 2 || p.Results[1].Output != nil {
		t.Errorf("in brief: %+v, %v", p, err)
	}
	if p, err := n.calls.JobPart(t.Context(), client.JobQuery{ID: text}); !errors.Is(err, ErrNotFound) {
		t.Errorf("with outputs, which are gone: %+v, %v", p, err)
	}
}

// A job whose outputs do not fit in one message is read all the same, by a peer's owner and
// by a guest's.
func TestLargeJob(t *testing.T) { virtual(t, testLargeJob) }

func testLargeJob(t *testing.T) {
	tier.Long(t)
	if testing.Short() {
		t.Skip("encodes much, and does little of it at the same time")
	}
	const tasks, size = 110, 480 << 10 // 67 MiB in base64
	blob := Func("blob/v1", func(_ context.Context, in []byte) ([]byte, error) { return append(make([]byte, size), in...), nil })
	member := closedRing(t, 1, func(c *Config) { c.Home, c.Funcs = t.TempDir(), []AnyFunc{blob} })[0]
	g := asGuest(t, member, "submit", func(c *Config) { c.Home = t.TempDir() })
	id, err := g.Submit(t.Context(), JobSpec{Code: Code{Func: "blob"}, Inputs: numbered(tasks)})
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range []*Node{member, g} {
		cl, err := client.Dial(t.Context(), n.mesh.Home.Dir())
		if err != nil {
			t.Fatal(err)
		}
		defer cl.Close()
		whole, err := cl.Wait(t.Context(), id)
		brief, bad := cl.JobTasks(t.Context(), id)
		if err := errors.Join(err, bad); err != nil {
			t.Fatal(err)
		}
		if p, err := cl.JobPart(t.Context(), client.JobQuery{ID: id}); err != nil || p.Next == 0 || p.Next != len(p.Results) {
			t.Errorf("asked for all at once: %d results, next is %d, %v", len(p.Results), p.Next, err)
		}
		if len(whole.Results) != tasks || len(brief.Results) != tasks {
			t.Fatalf("%d results, %d without outputs", len(whole.Results), len(brief.Results))
		}
		for i, want := range numbered(tasks) {
			if r := whole.Results[i]; r.Index != i || len(r.Output) != size+len(want) || string(r.Output[size:]) != string(want) {
				t.Fatalf("task %d: %d bytes of task %d", i, len(r.Output), r.Index)
			}
			if brief.Results[i].Output != nil {
				t.Fatalf("task %d has its output", i)
			}
		}
	}
}
