package compute

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// needing returns a job of n tasks of work/v1 with needs.
func needing(needs Resources, n int) Spec {
	return Spec{Code: Code{Func: "work/v1", Needs: needs}, Inputs: inputs("", n)}
}

// took runs a job to its end, checks its results, and returns the time since its submission.
func (m *sim) took(owner chord.PeerID, job ID, limit time.Duration) time.Duration {
	m.t.Helper()
	if !m.run(limit, m.finished(owner, job)) {
		st, _ := m.peers[owner].s.Job(job)
		m.fatalf("not finished within %s: %+v", limit, st)
	}
	st := m.verify(owner, job)
	return st.Finished.Sub(st.Submitted)
}

// lasting makes all tasks take the same time.
func (m *sim) lasting(d time.Duration) { m.cost = func(*Task) time.Duration { return d } }

// account keeps books of its own on what runs where, from the jobs and the settings of the peers alone. It fails
// the test if a peer starts a task that does not fit, or lacks its labels.
func (m *sim) account() {
	type life struct {
		peer chord.PeerID
		n    int
	}
	running := make(map[life]map[run]amounts)
	m.began = func(p *simPeer, t *Task) {
		cfg := &p.s.cfg
		need := amounts{Cores: 1}
		need.raise(cfg.Needs[t.Code.Func].parse())
		need.raise(m.needs[t.Job].parse())
		here := running[life{p.id, p.life}]
		if here == nil {
			here = make(map[run]amounts)
			running[life{p.id, p.life}] = here
		}
		maps.DeleteFunc(here, func(r run, _ amounts) bool { return !p.runs[r] })
		here[run{t.ID, t.Attempt}] = need
		has := cfg.Has.parse()
		has[Cores] = int64(cfg.Slots)
		for name := range need {
			sum := int64(0)
			for _, other := range here {
				sum += other[name]
			}
			if have, ok := has[name]; !ok || sum > have {
				m.fatalf("%s has %v, and runs tasks that need %d of %s", p.id, has, sum, name)
			}
		}
	}
}

// makeOlder lets a peer behave as a release that knows no needs: it tells none, and must not be given a task
// that has some.
func (m *sim) makeOlder(id chord.PeerID) {
	m.spy = func(msg *Message) {
		if msg.From == id {
			msg.Has, msg.Needs, msg.Free = "", nil, ""
		}
		if msg.To == id && slices.ContainsFunc(msg.Tasks, func(t Task) bool { return t.Code.Needs != "" }) {
			m.fatalf("%s gave a task with needs to an older peer", msg.From)
		}
	}
}

// Each kind of need keeps the tasks to the peers that have it, and these are kept busy.
func TestTasksGoWhereTheyFit(t *testing.T) {
	for _, c := range []struct {
		needs, own Resources // of the job, and of the function at all peers
		atOnce     int
	}{
		{"gpu=1", "", 3},
		{"", "gpu=1", 3},
		{"gpu=2", "gpu=1", 1},
		{"cores=3", "", 4},
		{"memory=3000", "", 3},
		{"site:lab", "", 4},
		{"gpu=1,site:lab", "", 1},
	} {
		t.Run(string(c.needs+"+"+c.own), func(t *testing.T) {
			m := newSim(t, 1)
			m.account()
			m.lasting(time.Second)
			needs := map[string]Resources{"work/v1": c.own}
			m.add("a", Config{Slots: 2, Needs: needs})
			m.add("b", Config{Slots: 4, Needs: needs, Has: "gpu=1,memory=4000,site:lab"})
			m.add("c", Config{Slots: 9, Needs: needs, Has: "gpu=2,memory=8000,site:home"})
			m.run(time.Second, nil)
			ideal := time.Duration(24/c.atOnce) * time.Second
			if took := m.took("a", m.submitSpec("a", needing(c.needs, 24)), time.Minute); took < ideal || took > ideal+time.Second/2 {
				t.Errorf("took %s, want a little more than %s", took, ideal)
			}
			m.settleDown()
		})
	}
}

// A thief with free cores is given no task for its GPU while that is in use, and comes back when it is free.
func TestThiefAsksForWhatFits(t *testing.T) {
	m := newSim(t, 1)
	m.account()
	m.lasting(20 * time.Second)
	m.add("a", Config{Has: "gpu=1"})
	b := m.add("b", Config{Slots: 4, Has: "gpu=1"})
	m.submitSpec("b", needing("gpu=1", 1))
	m.run(time.Second, nil)
	m.lasting(time.Minute)
	m.submitSpec("a", needing("gpu=1", 3))
	m.run(18*time.Second, nil)
	if st := b.s.Stats(); st.StolenIn != 0 || st.Steals > 4 {
		t.Errorf("while its GPU is in use: %d steals brought %d tasks", st.Steals, st.StolenIn)
	}
	m.run(time.Second+100*time.Millisecond, nil)
	if _, used := b.s.Resources(); used != "cores=1,gpu=1" {
		t.Errorf("soon after its GPU came free it uses %q", used)
	}
}

// A peer that fell asleep with one free core is woken for tasks that need all of them, also where gossip does not reach it.
func TestSleeperIsWokenForLargeTasks(t *testing.T) {
	m := newSim(t, 1)
	m.add("a", Config{})
	m.add("b", Config{Slots: 4})
	m.spy = func(msg *Message) {
		if msg.Kind == KindLoad {
			msg.Load.Lanes = nil
		}
	}
	m.lasting(time.Second)
	m.submit("b", 3, "work/v1")
	m.run(3*time.Second, nil)
	if took := m.took("a", m.submitSpec("a", needing("cores=4", 1)), time.Minute); took > 1100*time.Millisecond {
		t.Errorf("took %s", took)
	}
}

// Small tasks come faster than they end. A large one still runs soon, wherever it was submitted.
func TestLargeTaskDoesNotStarve(t *testing.T) {
	for _, c := range []struct {
		small, large chord.PeerID
		priority     int8
	}{{"big", "big", 0}, {"big", "big", -1}, {"none", "big", 0}, {"big", "none", 0}, {"none", "none", 0}, {"none", "other", 0}} {
		for _, needs := range []Resources{"cores=4", "memory=4000"} {
			t.Run(fmt.Sprint(c, needs), func(t *testing.T) {
				m := newSim(t, 1)
				m.account()
				m.cost = func(t *Task) time.Duration { return 100*time.Millisecond + time.Duration(t.ID[0])*time.Millisecond }
				m.add("big", Config{Slots: 4, Has: "memory=4000"})
				m.add("none", Config{Slots: -1, Funcs: []string{}})
				m.add("other", Config{Slots: -1, Funcs: []string{}})
				for i := range 100 {
					m.after(time.Duration(i)*time.Second, func() { m.submitSpec(c.small, needing("memory=100", 20)) })
				}
				m.run(3*time.Second, nil)
				large := needing(needs, 2)
				large.Priority = c.priority
				m.took(c.large, m.submitSpec(c.large, large), 20*time.Second)
			})
		}
	}
}

// A task that waits for the GPU keeps no core from plain tasks, and starts as soon as the GPU is free.
func TestPlainTasksPassOneThatWaitsForAGPU(t *testing.T) {
	m := newSim(t, 1)
	m.account()
	m.lasting(time.Second)
	m.add("a", Config{Slots: 2, Has: "gpu=1"})
	m.add("none", Config{Slots: -1, Funcs: []string{}})
	gpu, own, stolen := m.submitSpec("a", needing("gpu=1", 20)), m.submit("a", 5, "work/v1"), m.submit("none", 14, "work/v1")
	got := []time.Duration{m.took("a", own, time.Minute), m.took("none", stolen, time.Minute), m.took("a", gpu, time.Minute)}
	if got[0] != 5*time.Second || got[1] > 20*time.Second || got[2] != 20*time.Second {
		t.Errorf("own plain tasks, stolen ones and those for the GPU took %v", got)
	}
}

func TestJobSaysWhatItLacks(t *testing.T) {
	m := newSim(t, 1)
	funcs, own := []string{"train/v1", "work/v1"}, map[string]Resources{"train/v1": "gpu=4"}
	a := m.add("a", Config{Slots: 2, Funcs: []string{"work/v1"}})
	m.add("b", Config{Slots: 4, Funcs: funcs, Needs: own, Has: "gpu=1,memory=1073741824"})
	m.run(time.Second, nil)
	var jobs []ID
	for _, c := range []struct {
		code Code
		want string
	}{
		{Code{Func: "work/v1", Needs: "gpu=2"}, "they need gpu=2, and the peer that comes closest has gpu=1;"},
		{Code{Func: "train/v1"}, "they need gpu=4, and the peer that comes closest has gpu=1;"},
		{Code{Func: "work/v1", Needs: "cores=8,memory=2147483648"}, "need cores=8 and 2.0 GiB of memory, and the peer that comes closest has cores=4 and 1.0 GiB of memory;"},
		{Code{Func: "work/v1", Needs: "gpu=1,site:lab"}, "they need the label site=lab, and the peer that comes closest has no such label;"},
		{Code{Func: "work/v1", Needs: "tpu=1"}, "has no tpu;"},
	} {
		job := m.submitSpec("a", Spec{Code: c.code, Inputs: inputs("", 2)})
		m.run(5*time.Second, nil)
		if st, _ := a.s.Job(job); st.State != JobWaiting || st.Able != 0 || !Unfit(st.Why) || !strings.Contains(st.Why, c.want) {
			t.Errorf("%s: %s, %d able: %s", c.code.Cap(), st.State, st.Able, st.Why)
		}
		jobs = append(jobs, job)
	}
	if lacks := a.s.Lacks(Code{Func: "nobody/v1", Needs: "gpu=2"}); lacks != "" {
		t.Errorf("a function that nobody has: %s", lacks)
	}
	m.add("c", Config{Slots: 8, Funcs: funcs, Needs: own, Has: "gpu=4,memory=4294967296,site:lab,tpu=1"})
	for _, job := range jobs {
		m.took("a", job, time.Second)
	}
}

func TestJobSaysWhatItWaitsFor(t *testing.T) {
	m := newSim(t, 1)
	a := m.add("a", Config{Slots: 3, Has: "gpu=1"})
	m.submitSpec("a", needing("gpu=1", 1))
	for _, c := range []struct {
		needs Resources
		want  string
	}{{"gpu=1", "a task needs gpu=1, and"}, {"cores=3", "a task needs cores=3, and"}, {"", "keeps room for a larger task"}} {
		if st, _ := a.s.Job(m.submitSpec("a", needing(c.needs, 1))); st.State != JobWaiting || st.Able != 1 || !strings.Contains(st.Why, c.want) {
			t.Errorf("%q: %s, %d able: %s", c.needs, st.State, st.Able, st.Why)
		}
	}
}

func TestOlderPeerGetsNoTasksWithNeeds(t *testing.T) {
	m := newSim(t, 1)
	m.makeOlder("old")
	m.lasting(time.Second)
	m.add("a", Config{Slots: 2})
	old := m.add("old", Config{Slots: 8})
	m.took("a", m.submitSpec("a", needing("cores=2", 6)), time.Minute)
	if st := old.s.Stats(); st.Done > 0 {
		t.Errorf("it ran %d tasks", st.Done)
	}
	if m.took("a", m.submit("a", 6, "work/v1"), time.Minute); old.ran == 0 {
		t.Error("it ran no plain task")
	}
}

func TestResourcesHaveOneText(t *testing.T) {
	r, err := NewResources(map[string]int64{"site:lab": 0, "gpu": 2, "tpu": 0, Cores: 4})
	if r != "cores=4,gpu=2,site:lab" || err != nil {
		t.Errorf("%q, %v", r, err)
	}
	s := benchScheduler(t, "a", time.Unix(1, 0))
	for _, bad := range []Resources{"gpu", "gpu=0", "gpu=-1", "gpu=01", "gpu=1,cores=2", "gpu=1,gpu=1", "a b=1", "site:", "site:a=1", "gpu=1?", "x:" + Resources(strings.Repeat("y", maxNeeds))} {
		if _, _, err := s.Submit(time.Unix(1, 0), needing(bad, 1)); err == nil {
			t.Errorf("needs %.40q are accepted", bad)
		}
	}
}

// fitChaos plays one seeded schedule of jobs with all kinds of needs, on unequal peers that fail as in chaos. One
// of them is of an older release. p01 stays, and fits every task.
func fitChaos(t testing.TB, seed uint64) {
	m := newSim(t, seed)
	m.every = 3
	m.account()
	m.makeOlder("p02")
	rng := m.rng
	m.jitter = time.Duration(rng.IntN(40)) * time.Millisecond
	if rng.IntN(2) == 0 {
		m.loss, m.dup = rng.Float64()*0.2, rng.Float64()*0.2
	}
	scale := time.Duration(1+rng.IntN(200)) * time.Millisecond
	m.cost = func(t *Task) time.Duration { return scale * time.Duration(t.ID[0]) / 64 }
	draw := func() Resources {
		a := amounts{Cores: rng.Int64N(5) * rng.Int64N(2), "gpu": rng.Int64N(3) * rng.Int64N(2), Memory: rng.Int64N(9) * rng.Int64N(2)}
		if rng.IntN(4) == 0 {
			a["site:lab"] = 0
		}
		return a.text()
	}
	cfgs := make([]Config, 4+rng.IntN(8))
	for i := range cfgs {
		has := draw().parse()
		has.raise(draw().parse())
		cfgs[i] = Config{Slots: 1 + rng.IntN(4), Has: has.text(), Needs: map[string]Resources{"rare/v1": draw()}}
	}
	cfgs[1].Slots, cfgs[1].Has, cfgs[2].Needs = 4, "gpu=2,memory=8,site:lab", nil
	for i, cfg := range cfgs {
		m.addSome(i, cfg)
	}
	var ends []func()
	for range 2 + rng.IntN(6) {
		m.after(time.Duration(rng.IntN(3000))*time.Millisecond, func() {
			owner, spec, units := m.order[rng.IntN(2)], needing(draw(), 1+rng.IntN(40)), 0
			spec.Priority = int8(rng.IntN(3) - 1)
			if rng.IntN(3) == 0 {
				spec.Code.Func = "rare/v1"
			}
			if rng.IntN(4) == 0 {
				units = 1 + rng.IntN(60)
				spec.Inputs = [][]byte{treeInput(units)}
			}
			job := m.submitSpec(owner, spec)
			ends = append(ends, func() {
				if units == 0 {
					m.took(owner, job, 5*time.Minute)
					return
				}
				m.run(5*time.Minute, m.finished(owner, job))
				m.verifyTree(owner, job, units)
			})
		})
	}
	for range rng.IntN(6) {
		i := 2 + rng.IntN(len(cfgs)-2)
		m.after(time.Duration(rng.IntN(6000))*time.Millisecond, func() { m.trouble(m.order[i], cfgs[i]) })
	}
	m.run(7*time.Second, nil)
	for _, end := range ends {
		end()
	}
	m.settleDown()
}

func TestFitChaos(t *testing.T) {
	for seed := range tier.Size[uint64](10, 40) {
		fitChaos(t, seed)
	}
}

// TestSoakFit plays many more schedules.
func TestSoakFit(t *testing.T) {
	if *soak == 0 {
		t.Skip("long; set -soak")
	}
	for seed := range seeded.Series(1000, *soak) {
		fitChaos(t, seed)
	}
}
