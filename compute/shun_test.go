package compute

import (
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// greedy has a peer steal from others without end. It acknowledges what it gets, or does not,
// names it to its owner, or does not, and runs none of it. Between two rounds of thefts it pauses.
func greedy(m *sim, acks, names bool, pause time.Duration) {
	seq := uint64(0)
	tell := func(to *simPeer, msg Message) {
		seq++
		msg.From, msg.To, msg.Session = "x", to.id, 1
		if msg.Seq == 0 {
			msg.Seq = seq
		}
		msg.Load = Load{Peer: "x", Seq: seq, Slots: 1}
		m.call(to, func() Output {
			out, err := to.s.Step(m.now, msg)
			if err != nil {
				m.fatalf("%v", err)
			}
			return out
		})
	}
	has := make(map[ID]Ref)
	m.spy = func(msg *Message) {
		if msg.To != "x" || msg.Kind != KindGive || msg.Seq == 0 {
			return
		}
		from, number := m.peers[msg.From], msg.Seq
		for _, t := range msg.Tasks {
			has[t.ID] = t.ref()
		}
		if acks {
			m.after(time.Millisecond, func() { tell(from, Message{Kind: KindTaken, Seq: number}) })
		}
	}
	var again func()
	n := 0
	again = func() {
		for _, id := range m.order {
			tell(m.peers[id], Message{Kind: KindSteal, Funcs: []string{"work/v1"}, Room: 1000, RoomBytes: 1 << 30})
		}
		if n++; names && n%200 == 0 {
			var refs []Ref
			for _, r := range has {
				refs = append(refs, r)
			}
			tell(m.peers["p00"], Message{Kind: KindHold, Refs: refs})
		}
		m.after(pause, again)
	}
	again()
}

// TestShunned: a peer that steals without end, and answers for nothing, delays a job by what its first theft
// takes to be noticed, not by one theft after another.
func TestShunned(t *testing.T) {
	for what, c := range map[string]struct {
		acks, names bool
		pause       time.Duration
		within      time.Duration
	}{
		"never answers":              {false, false, 5 * time.Millisecond, 15 * time.Second},
		"is silent after each theft": {false, false, 7 * time.Second, 30 * time.Second},
		"acknowledges":               {true, false, 5 * time.Millisecond, 3 * time.Minute},
		"says that it has them":      {true, true, 5 * time.Millisecond, 4 * time.Minute},
	} {
		m := newSim(t, 1)
		m.every = 10
		m.addN(2, Config{Slots: 2})
		m.cost = func(*Task) time.Duration { return 50 * time.Millisecond }
		greedy(m, c.acks, c.names, c.pause)
		m.run(max(time.Second, c.pause-100*time.Millisecond), nil)
		job := m.submit("p00", 400, "work/v1")
		began := m.now
		if !m.run(time.Hour, m.finished("p00", job)) {
			st, _ := m.peers["p00"].s.Job(job)
			t.Errorf("who %s keeps a job from its end: %+v", what, st)
			continue
		}
		took := m.now.Sub(began)
		t.Logf("%s: %s, ideal %s", what, took, 400*50*time.Millisecond/4)
		if blamed := m.stats(func(st Stats) uint64 { return st.Blamed }); blamed == 0 || blamed > 20 {
			t.Errorf("who %s was blamed %d times", what, blamed)
		}
		if took > c.within {
			t.Errorf("who %s delays a job to %s, want %s at most", what, took, c.within)
		}
	}
}

// Peers that do their best are not blamed, nor is anything lost, however long tasks take and wherever
// they may not run.
func TestHonestAreNotBlamed(t *testing.T) {
	taken := 0
	for seed := range tier.Size[uint64](8, 30) {
		m := newSim(t, seed)
		m.every = 100
		n := 3 + m.rng.IntN(4)
		m.latency = time.Duration(1+m.rng.IntN(100)) * time.Millisecond
		scale := time.Duration(1+m.rng.IntN(12)) * time.Second
		m.cost = func(t *Task) time.Duration { return scale * time.Duration(t.ID[0]) / 64 }
		for i := range n {
			m.addSome(i, Config{Slots: 1 + m.rng.IntN(3)})
		}
		m.run(time.Second, nil)
		var jobs []ID
		for range 1 + m.rng.IntN(3) {
			spec := Spec{Code: Code{Func: "work/v1"}, Inputs: inputs("same ", 1+m.rng.IntN(150)), Verify: 2 * m.rng.IntN(2)}
			if spec.Verify == 0 && m.rng.IntN(2) == 0 {
				spec.Code.Func = "rare/v1"
			}
			jobs = append(jobs, m.submitSpec("p00", spec))
		}
		if !m.run(10*time.Hour, m.finished("p00", jobs...)) {
			m.fatalf("not finished: %+v", m.peers["p00"].s.Jobs())
		}
		taken += int(m.stats(func(st Stats) uint64 { return st.Lost }))
		if blamed := m.stats(func(st Stats) uint64 { return st.Blamed }); blamed > 0 {
			t.Errorf("seed %d: honest peers were blamed %d times", seed, blamed)
		}
	}
	t.Logf("%d tasks taken back", taken)
}

// A peer that is heard of is shunned twice as long with each loss. A silent one is shunned only for what the loss has cost.
func TestBlameDoublesOnlyIfHeard(t *testing.T) {
	for silent, want := range map[time.Duration]time.Duration{0: 4 * time.Second, time.Hour: time.Second} {
		s, p := newSim(t, 1).add("owner", Config{}).s, new(peer)
		for range 3 {
			s.now += time.Hour
			p.heard = s.now - silent
			s.blame(p, time.Second)
		}
		if got := p.shunned - s.now; got != want {
			t.Errorf("silent for %v: shunned for %v after the third loss, want %v", silent, got, want)
		}
	}
}

// Whose owner, or worker, is cut off again and again goes on with a job: each time costs what it takes, not
// twice as much as the time before.
func TestCutOffAgainAndAgain(t *testing.T) {
	for seed := range tier.Size[uint64](4, 20) {
		m := newSim(t, seed)
		m.every = 10
		m.add("owner", Config{Slots: -1})
		m.add("worker", Config{Slots: 2})
		m.cost = func(t *Task) time.Duration { return 3 * time.Second * time.Duration(t.ID[0]) / 64 }
		var again func()
		again = func() {
			m.cut[[2]chord.PeerID{"owner", "worker"}], m.cut[[2]chord.PeerID{"worker", "owner"}] = true, true
			m.after(10*time.Second, func() { clear(m.cut) })
			m.after(26*time.Second, again)
		}
		m.after(3*time.Second, again)
		job := m.submit("owner", 100, "work/v1")
		if !m.run(30*time.Minute, m.finished("owner", job)) { // they take 18 to 23
			st, _ := m.peers["owner"].s.Job(job)
			t.Errorf("seed %d: after half an hour %d of 100 tasks are done; the worker was blamed %d times", seed, st.Done, m.peers["owner"].s.Stats().Blamed)
		}
	}
}

// A peer that was blamed is given nothing, for longer each time, until one of its results counts.
func TestRedeemed(t *testing.T) {
	w := newWard(t, -1)
	lapse := func() { // it takes a task, and says no more of that
		t.Helper()
		w.step("thief", Message{Kind: KindSteal, Funcs: []string{"f/v1"}, Room: 1, RoomBytes: 1 << 20})
		if w.away() == 0 {
			t.Fatal("nothing was given")
		}
		for range 8 {
			w.now = w.now.Add(w.s.cfg.Lease / 4)
			w.s.Tick(w.now)
			if w.away() > 0 {
				w.step("thief", Message{Kind: KindLoad})
			}
		}
		if w.away() > 0 {
			t.Fatal("what was not acknowledged is away still")
		}
	}
	p := w.s.peers.add("thief")
	lapse()
	first := p.shunned
	if !w.s.shuns(p) && p.blames != 1 {
		t.Fatalf("blamed %d times", p.blames)
	}
	w.now = w.s.start.Add(first)
	lapse()
	if got := p.shunned - first; p.blames != 2 || got < 2*w.s.cfg.Lease {
		t.Errorf("blamed %d times, shunned for %s more", p.blames, got)
	}
	if given := w.steal("thief", 1); len(given) > 0 {
		t.Error("it was given a task while it is shunned")
	}
	w.now = w.s.start.Add(p.shunned)
	p.hoards = true
	for range 2 {
		given := w.steal("thief", 1)
		if len(given) != 1 {
			t.Fatalf("%d tasks given after the time, want 1", len(given))
		}
		w.step("thief", Message{Kind: KindResult, Results: []Result{{Task: given[0].ID, Attempt: given[0].Attempt, Token: given[0].Token}}})
	}
	if p.blames != 0 || w.s.shuns(p) || p.hoards {
		t.Errorf("after two results it is blamed %d times; hoards: %v", p.blames, p.hoards)
	}
}

// A victim that owns nothing of what it gives away forgives a thief that acknowledges it.
func TestRedeemedByAcknowledgement(t *testing.T) {
	l := newLone(t, "victim")
	var tasks []Task
	for i := range uint32(8) {
		tasks = append(tasks, Task{ID: TaskID(ID{1}, ID{}, i), Job: ID{1}, Index: i, Code: Code{Func: "f/v1"}, Owner: "owner", Attempt: 1, Hop: 1})
	}
	l.step(Message{Kind: KindGive, From: "owner", Seq: 5, Load: Load{Seq: 1}, Tasks: tasks})
	p := l.s.peers.add("thief")
	p.blames = 2 // the time is over
	out := l.step(Message{Kind: KindSteal, From: "thief", Seq: 1, Load: Load{Seq: 1}, Funcs: []string{"f/v1"}, Room: 1, RoomBytes: 1 << 20})
	gives := sent(out, KindGive)
	if len(gives) != 1 || len(gives[0].Tasks) != 1 {
		t.Fatalf("given %+v", gives)
	}
	l.step(Message{Kind: KindTaken, From: "thief", Seq: gives[0].Seq, Load: Load{Seq: 2}})
	if p.blames != 1 {
		t.Errorf("blamed %d times, want 1", p.blames)
	}
}

// Who sleeps while it is shunned is woken afterwards: it thinks that it is registered.
func TestWokenAfterwards(t *testing.T) {
	w := newWard(t, -1)
	w.step("thief", Message{Kind: KindLoad, Funcs: []string{"f/v1"}})
	p := w.s.peers.get("thief")
	p.session = 1
	w.s.blame(p, 3*wakePatience)
	w.step("thief", Message{Kind: KindLoad, Funcs: []string{"f/v1"}, Register: true})
	woken := func() (n int) {
		for range 4 {
			w.now = w.now.Add(wakePatience / 2)
			n += len(sent(w.s.Tick(w.now), KindWake))
		}
		return n
	}
	if len(w.send) != 1 || w.send[0].Kind != KindLoad || woken() > 0 {
		t.Errorf("woken while it is shunned: %+v", w.send)
	}
	if woken() == 0 {
		t.Error("not woken afterwards")
	}
}

// A peer that is blamed while it sleeps stays registered.
func TestBlamedAsleep(t *testing.T) {
	w := newWard(t, -1)
	w.step("thief", Message{Kind: KindLoad, Funcs: []string{"f/v1"}, Register: true})
	p := w.s.peers.get("thief")
	w.s.blame(p, time.Second)
	if !p.sleeper.asleep {
		t.Error("forgotten")
	}
}
