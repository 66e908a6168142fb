package compute

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/chord"
)

func TestSubmitRefuses(t *testing.T) {
	now := time.Unix(1, 0)
	s, err := New(Config{Self: "a", MaxTasks: 10, MaxBytes: 4 << 10, MaxInput: 1 << 10, Funcs: []string{"f/v1"}}, now, rand.New(rand.NewPCG(1, 1)))
	if err != nil {
		t.Fatal(err)
	}
	f := Code{Func: "f/v1"}
	inputs := func(n, size int) [][]byte {
		in := make([][]byte, n)
		for i := range in {
			in[i] = make([]byte, size)
		}
		return in
	}
	for _, c := range []struct {
		name string
		spec Spec
		want error
		text string
	}{
		{"no inputs", Spec{Code: f}, ErrBadSpec, "no inputs"},
		{"no code", Spec{Inputs: inputs(1, 0)}, ErrBadSpec, "neither"},
		{"both codes", Spec{Code: Code{Func: "f/v1", Module: [32]byte{1}}, Inputs: inputs(1, 0)}, ErrBadSpec, "both"},
		{"no version", Spec{Code: Code{Func: "f"}, Inputs: inputs(1, 0)}, ErrBadSpec, `"f" is not NAME/vN`},
		{"negative limit", Spec{Code: f, Inputs: inputs(1, 0), Limits: Limits{Time: -1}}, ErrBadSpec, "negative"},
		{"large input", Spec{Code: f, Inputs: inputs(1, 1025)}, ErrTooLarge, "input 0 has 1.0 KiB, the limit is 1.0 KiB"},
		{"many tasks", Spec{Code: f, Inputs: inputs(11, 0)}, ErrQueueFull, "0 tasks wait or run and 11 more would pass the limit of 10"},
		{"many bytes", Spec{Code: f, Inputs: inputs(5, 1000)}, ErrQueueFull, "5.7 KiB more would pass the limit of 4.0 KiB"},
		{"fits", Spec{Code: f, Inputs: inputs(10, 100)}, nil, ""},
		{"full now", Spec{Code: f, Inputs: inputs(1, 0)}, ErrQueueFull, "10 tasks wait or run"},
	} {
		_, _, err := s.Submit(now, c.spec)
		if !errors.Is(err, c.want) || err != nil && !strings.Contains(err.Error(), c.text) {
			t.Errorf("%s: %v", c.name, err)
		}
		if err := s.check(); err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
	}
}

func TestConfigRefuses(t *testing.T) {
	for name, c := range map[string]Config{
		"Self":     {},
		"MaxQueue": {Self: "a", MaxQueue: -1},
		"Lease":    {Self: "a", Lease: time.Second, Renew: time.Second},
		"MaxInput": {Self: "a", MaxInput: MaxBlob + 1},
		"function": {Self: "a", Funcs: []string{"f"}},
	} {
		if _, err := New(c, time.Unix(1, 0), rand.New(rand.NewPCG(1, 1))); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestFuncName(t *testing.T) {
	for in, want := range map[string]string{
		"f": "f/v1", "f/v2": "f/v2", "img/resize": "img/resize/v1", "a.b_c-D/v10": "a.b_c-D/v10", "f/v": "f/v/v1", "f/v01": "f/v01/v1",
		"": "", "/v1": "", "f/": "", "f/v0": "", "a b": "", "ü": "", strings.Repeat("x", 126): "",
	} {
		got, err := FuncName(in)
		if got != want || (err == nil) != (want != "") {
			t.Errorf("FuncName(%q) = %q, %v, want %q", in, got, err, want)
		}
		if err == nil {
			if again, err := FuncName(got); again != got || err != nil {
				t.Errorf("FuncName(%q) = %q, %v", got, again, err)
			}
		}
	}
}

// TestHistory: finished jobs are forgotten beyond the limit, oldest first, and
// their late results are only counted.
func TestHistory(t *testing.T) {
	m := newSim(t, 1)
	m.add("a", Config{MaxHistory: 3, History: 1})
	var jobs []ID
	for range 5 {
		job := m.submit("a", 2, "work/v1")
		jobs = append(jobs, job)
		m.run(time.Second, m.finished("a", job))
	}
	s := m.peers["a"].s
	var kept []ID
	for _, st := range s.Jobs() {
		kept = append(kept, st.ID)
	}
	if diff := cmp.Diff(jobs[2:], kept); diff != "" { // of the four that there are
		t.Errorf("listed (-want +got):\n%s", diff)
	}
	if s.Tasks(jobs[0], 0, 9) != nil || s.Forget(jobs[0]) || !s.Forget(jobs[1]) {
		t.Error("a forgotten job is known, or a known one is not")
	}
	m.apply(m.peers["a"], Output{}) // checks
}

// TestRecentHistory: what has just finished is kept, however many jobs there were since, unless they take
// too much; and large results for a while in any case.
func TestRecentHistory(t *testing.T) {
	m := newSim(t, 1)
	m.add("a", Config{MaxHistory: 3, HistoryBytes: 60_000, MaxJobOutput: 100_000, MaxOutput: 100_000, MaxTasks: 1})
	output := 2000 // 5 kB a job
	m.result = func(*simPeer, *Task) Result { return Result{Output: make([]byte, output)} }
	s := m.peers["a"].s
	var jobs []ID
	submit := func(n int) {
		for range n {
			jobs = append(jobs, m.submit("a", 1, "work/v1"))
			m.run(time.Second, m.finished("a", jobs[len(jobs)-1]))
		}
	}
	want := func(when string, least, most int) {
		t.Helper()
		n := 0
		for _, job := range jobs {
			if _, ok := s.Job(job); ok {
				n++
			}
		}
		if n < least || n > most {
			t.Errorf("%s: %d jobs are known of %d, want %d to %d", when, n, len(jobs), least, most)
		}
	}
	submit(20)
	want("many", 20, 20)
	submit(10)
	want("more than their tasks may take", 20, 23)
	m.run(s.cfg.History, func() bool { return false })
	submit(1)
	want("later", 4, 4)
	output = 90_000
	submit(1)
	output = 2000
	submit(2)
	want("a large one that has just finished", 4, 4)
	m.run(historyGrace, func() bool { return false })
	submit(1)
	want("when that was a while ago", 3, 3)
}

// TestRecentTasks: a job of many tasks that has just finished is kept for a while, too: its results are
// read in parts, while others submit.
func TestRecentTasks(t *testing.T) {
	m := newSim(t, 1)
	m.add("a", Config{HistoryBytes: 60_000, MaxTasks: 100})
	large := m.submit("a", 100, "work/v1") // 92 kB
	m.run(time.Minute, m.finished("a", large))
	for range 2 {
		m.run(time.Minute, m.finished("a", m.submit("a", 1, "work/v1")))
	}
	if _, ok := m.peers["a"].s.Job(large); !ok {
		t.Error("it is forgotten at once")
	}
	m.run(historyGrace, func() bool { return false })
	m.submit("a", 1, "work/v1")
	if _, ok := m.peers["a"].s.Job(large); ok {
		t.Error("it is not forgotten later")
	}
}

// TestOutputLimits: a job's results are bounded in all, so that a job with
// large outputs fails in part instead of taking all memory.
func TestOutputLimits(t *testing.T) {
	m := newSim(t, 1)
	m.add("a", Config{MaxOutput: 1000, MaxJobOutput: 2500})
	m.result = func(_ *simPeer, t *Task) Result {
		return Result{Output: make([]byte, 900+100*int(t.Index))} // 900, 1000, 1100, 1200
	}
	job := m.submit("a", 4, "work/v1")
	m.run(time.Second, m.finished("a", job))
	var got []string
	for _, ts := range m.peers["a"].s.Tasks(job, 0, 4) {
		got = append(got, ts.State.String()+" "+ts.Result.Err)
	}
	want := []string{"done ", "done ", "failed output of 1.1 KiB, the limit is 1000 bytes", "failed output of 1.2 KiB, the limit is 1000 bytes"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("tasks (-want +got):\n%s", diff)
	}
	m.result = func(*simPeer, *Task) Result { return Result{Output: make([]byte, 900)} }
	job = m.submit("a", 3, "work/v1")
	m.run(time.Second, m.finished("a", job))
	st, _ := m.peers["a"].s.Job(job)
	if st.State != JobFailed || st.Done != 2 || st.Failed != 1 {
		t.Errorf("job: %+v", st)
	}
}

// TestPause: a peer that stood still for a minute does not take its own
// silence for that of others: nothing that they hold runs again.
func TestPause(t *testing.T) {
	m := newSim(t, 5)
	m.cost = func(*Task) time.Duration { return 20 * time.Second }
	m.addN(2, Config{Slots: 4})
	m.run(time.Second, nil)
	job := m.submit("p00", 8, "work/v1")
	m.run(time.Second, nil)
	m.peers["p00"].paused = m.now.Add(time.Minute)
	if !m.run(5*time.Minute, m.finished("p00", job)) {
		m.fatalf("not finished: %+v", m.peers["p00"].s.Jobs())
	}
	m.verify("p00", job)
	if n := m.peers["p00"].s.Stats().Lost; n != 0 {
		t.Errorf("%d attempts given up for lost", n)
	}
}

// TestGrain: tasks that take less than a round trip stay where they are,
// except what a peer could not start within it.
func TestGrain(t *testing.T) {
	for _, c := range []struct {
		cost     time.Duration
		min, max int // done by the other peer
	}{
		{10 * time.Microsecond, 0, 0},
		{time.Millisecond, 50, 500},
		{10 * time.Millisecond, 400, 520},
	} {
		m := newSim(t, 2)
		m.every = 50
		m.latency = 10 * time.Millisecond
		m.cost = func(*Task) time.Duration { return c.cost }
		m.addN(2, Config{})
		m.run(time.Second, nil)
		m.run(time.Second, m.finished("p00", m.submit("p00", 10, "work/v1"))) // learns the cost
		job := m.submit("p00", 1000, "work/v1")
		m.run(time.Minute, m.finished("p00", job))
		st := m.verify("p00", job)
		other := 0
		for _, p := range st.ByPeer {
			if p.Peer == "p01" {
				other = p.Tasks
			}
		}
		if other < c.min || other > c.max {
			t.Errorf("tasks of %s: the other peer did %d, want %d to %d", c.cost, other, c.min, c.max)
		}
	}
}

// TestManyHolders: one owner may have tasks at more peers than any ring here has.
func TestManyHolders(t *testing.T) {
	const peers = 12_000
	now := time.Unix(1, 0)
	s, err := New(Config{Self: "a", Slots: -1, Funcs: []string{"f/v1"}}, now, rand.New(rand.NewPCG(1, 1)))
	if err != nil {
		t.Fatal(err)
	}
	job, _, err := s.Submit(now, Spec{Code: Code{Func: "f/v1"}, Inputs: make([][]byte, peers)})
	if err != nil {
		t.Fatal(err)
	}
	step := func(m Message) Output {
		t.Helper()
		now = now.Add(10 * time.Microsecond)
		m.To, m.Session, m.Load.Peer = "a", 1, m.From
		out, err := s.Step(now, m)
		if err != nil {
			t.Fatalf("%s of %s: %v", m.Kind, m.From, err)
		}
		return out
	}
	var refs []Ref
	thief := func(i int) chord.PeerID { return chord.PeerID("x" + strconv.Itoa(i)) }
	for i := range peers {
		out := step(Message{Kind: KindSteal, From: thief(i), Seq: 1, Load: Load{Seq: 1}, Funcs: []string{"f/v1"}, Room: 1, RoomBytes: 1 << 20})
		for _, m := range out.Send {
			if m.Kind == KindGive && len(m.Tasks) == 1 {
				refs = append(refs, m.Tasks[0].ref())
				step(Message{Kind: KindTaken, From: thief(i), Seq: m.Seq})
			}
		}
	}
	if len(refs) != peers {
		t.Fatalf("%d of %d tasks were given", len(refs), peers)
	}
	for i, r := range refs {
		step(Message{Kind: KindHold, From: thief(i), Seq: 2, Refs: []Ref{r}})
	}
	if st, _ := s.Job(job); st.Away != peers || s.Stats().Reruns > 0 {
		t.Errorf("%d tasks away, %d reruns, want %d and 0", st.Away, s.Stats().Reruns, peers)
	}
	if err := s.check(); err != nil {
		t.Error(err)
	}
}

// TestTooManyPeers: strangers make room for each other, but not those that matter.
func TestTooManyPeers(t *testing.T) {
	now := time.Unix(1, 0)
	s, err := New(Config{Self: "a", MaxPeers: 4, Funcs: []string{"f/v1"}}, now, rand.New(rand.NewPCG(1, 1)))
	if err != nil {
		t.Fatal(err)
	}
	s.SetPeers(now, []Neighbor{{ID: "b"}, {ID: "c"}})
	for i := range 10 {
		id := chord.PeerID("x" + string(rune('0'+i)))
		now = now.Add(time.Second)
		if _, err := s.Step(now, Message{Kind: KindLoad, From: id, To: "a", Session: 1, Register: true, Load: Load{Peer: id, Seq: 1}}); err != nil {
			t.Fatal(err)
		}
		if err := s.check(); err != nil {
			t.Fatal(err)
		}
	}
	for _, id := range []chord.PeerID{"b", "c", "x8", "x9"} {
		if s.peers.get(id) == nil {
			t.Errorf("%s is forgotten", id)
		}
	}
	s.SetPeers(now, []Neighbor{{ID: "b"}, {ID: "c"}, {ID: "d"}, {ID: "e"}, {ID: "f"}})
	if _, err := s.Step(now, Message{Kind: KindLoad, From: "g", To: "a", Session: 1}); !errors.Is(err, ErrTooManyPeers) {
		t.Errorf("a stranger in a table full of neighbours: %v", err)
	}
	if err := s.check(); err != nil {
		t.Error(err)
	}
}

// A task that was cancelled names the peer that had it.
func TestCancelledElsewhere(t *testing.T) {
	w := newWard(t, -1)
	given := w.steal("thief", 1)
	if _, err := w.s.Cancel(w.now, w.job); err != nil {
		t.Fatal(err)
	}
	for _, st := range w.s.Tasks(w.job, 0, 40) {
		want := chord.PeerID("o")
		if st.ID == given[0].ID {
			want = "thief"
		}
		if st.State != TaskCancelled || st.Peer != want {
			t.Errorf("task %d: %s at %s, want %s", st.Index, st.State, st.Peer, want)
		}
	}
}

// A task that takes down the peers that run it is given up, with what became of each attempt;
// where it only waited when its peer went, that does not count.
func TestTakesPeersDown(t *testing.T) {
	w := newWard(t, -1)
	w.s.cfg.Contained = func(Code) bool { return true } // so it is no suspect, and only Config.MaxLost holds
	w.steal("x", 1)
	w.finish("honest")
	w.s.PeerDown(w.now, "x")
	for i := 0; i <= 2*w.s.cfg.MaxLost; i++ {
		st, _ := w.s.Job(w.job)
		if st.State == JobFailed {
			ts := w.s.Tasks(w.job, 0, 40)
			bad := ts[slices.IndexFunc(ts, func(ts TaskStatus) bool { return ts.State == TaskFailed })]
			if i != 2*w.s.cfg.MaxLost || st.Done != 39 || !strings.Contains(bad.Result.Err, "lost 32 times with the peer that ran it: peer down") || len(bad.Attempts) != maxAttempts {
				t.Errorf("after %d peers %+v: %+v", i, st, bad)
			}
			return
		}
		p := chord.PeerID("p" + strconv.Itoa(i))
		given := w.steal(p, 1)
		if len(given) != 1 {
			t.Fatalf("%d tasks given after %d peers: %+v", len(given), i, st)
		}
		ref := given[0].ref()
		ref.Running = i%2 == 1
		w.step(p, Message{Kind: KindHold, Refs: []Ref{ref}})
		w.s.PeerDown(w.now, p)
	}
	t.Error("it takes down one after the other")
}

// Crashes use up none of the errors that a task may have.
func TestCrashesCountApart(t *testing.T) {
	w := newWard(t, -1)
	w.s.owner.jobs[w.job].maxErrors = 2
	given := w.steal("p0", 1)
	w.finish("honest")
	for i, r := range []Result{{Crashed: true, Err: "crash"}, {Err: "error"}, {Crashed: true, Err: "crash"}, {}} {
		r.Task, r.Attempt, r.Token = given[0].ID, given[0].Attempt, given[0].Token
		w.step(chord.PeerID("p"+strconv.Itoa(i)), Message{Kind: KindResult, Results: []Result{r}})
		if i == 3 {
			break
		}
		if given = w.steal(chord.PeerID("p"+strconv.Itoa(i+1)), 1); len(given) == 0 {
			t.Fatalf("not tried again after result %d", i)
		}
	}
	if st, _ := w.s.Job(w.job); st.State != JobDone {
		t.Errorf("%+v", st)
	}
}
