package store

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/chorus-net/chorus/internal/dev/seeded"
)

// casHistory is what clients saw of registers, by key. Calls and returns are
// numbered in the order in which they happened.
type casHistory struct {
	clock  int64
	ops    map[string][]porcupine.Operation
	known  map[string]Change // by the value, which no other change has
	reads  int
	latest map[string]CASState // what clients go by when they expect a version
	plain  bool                // nothing is deleted or expires, reads do not look first, all peers are of one release
}

type casOutput struct {
	known   bool // false: the client never learned what became of it
	verdict Verdict
	state   casView
}

// casView is what tells one state of a register from another. One without a value is gone.
type casView struct {
	version uint64
	value   string
	expires bool
}

func viewOf(s CASState) casView { return casView{s.Version, string(s.Value), s.Expires() > 0} }

func (h *casHistory) tick() int64 { h.clock++; return h.clock }

// casModel is one register, for porcupine. That it expires is a change of its own, which
// nobody calls for.
var casModel = (&porcupine.NondeterministicModel{
	Init: func() []any { return []any{casView{}} },
	Step: func(state, in, out any) (next []any) {
		now, c, o := state.(casView), in.(Change), out.(casOutput)
		states := []casView{now}
		if now.expires {
			states = append(states, casView{version: now.version + 1})
		}
		fits := false
		for _, s := range states {
			match := s.value == "" && c.Expect == 0 || s.value != "" && s.version == c.Expect
			made := casView{s.version + 1, string(c.Value), c.TTL > 0}
			fits = fits || match
			switch {
			case c.Read || o.known && o.verdict == Conflict:
				if s == o.state && (c.Read || !match) {
					next = append(next, s)
				}
			case match && (!o.known || o.verdict == Unsure || o.state == made):
				next = append(next, made)
			}
		}
		if !c.Read && (!o.known || o.verdict == Unsure) && !fits {
			next = append(next, now)
		}
		return next
	},
	DescribeOperation: func(in, out any) string { return fmt.Sprintf("%+v -> %+v", in, out) },
}).ToModel()

// verify checks every register's history, and returns whether the checker came
// to a verdict each time.
func (w *world) verify() (decided bool) {
	decided = true
	for _, key := range slices.Sorted(maps.Keys(w.history.ops)) {
		switch porcupine.CheckOperationsTimeout(casModel, relevant(w.history.ops[key]), time.Minute) {
		case porcupine.Illegal:
			w.fail("the history of %s is not linearizable", key)
		case porcupine.Unknown:
			decided = false
		case porcupine.Ok:
		}
	}
	return decided
}

// relevant leaves out the changes of unknown fate that cannot have happened, as
// somebody saw that another one made the version they would have made: each of
// them would double the checker's work.
func relevant(ops []porcupine.Operation) []porcupine.Operation {
	made := map[uint64]string{}
	for _, op := range ops {
		if o := op.Output.(casOutput); o.known {
			made[o.state.version] = o.state.value
		}
	}
	return slices.DeleteFunc(slices.Clone(ops), func(op porcupine.Operation) bool {
		c, o := op.Input.(Change), op.Output.(casOutput)
		value, seen := made[c.Expect+1]
		return !c.Read && (!o.known || o.verdict == Unsure) && c.Expect > 0 && seen && value != string(c.Value)
	})
}

// bootCAS starts a life from the registers on disk.
func (p *peer) bootCAS() {
	if p.w.mutant != casForgets {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(p.cas)) {
		r := p.register(key)
		r.Promised = r.Accepted
		p.cas[key] = r.AppendTo(nil)
	}
}

func (p *peer) register(key string) Register {
	b, ok := p.cas[key]
	if !ok {
		return Register{}
	}
	r, err := DecodeRegister(b)
	if err != nil {
		p.w.fail("register on disk: %v", err)
	}
	return r
}

// saveCAS puts a register, and the record that stands for it, on the disk.
func (p *peer) saveCAS(key string, r Register) {
	if err := r.check(); err != nil && p.w.mutant == sound {
		p.w.fail("register %s of %s: %v", key, p.self.Peer, err)
	}
	p.cas[key] = r.AppendTo(nil)
	if !r.Accepted.IsZero() {
		rec := r.Record(key)
		p.records[JoinKey(RegisterNamespace, key)] = rec.AppendTo(nil)
	}
}

// mergeCAS queues a register that another replica handed over.
func (p *peer) mergeCAS(v View, done func()) {
	o, err := RegisterOf(v)
	if err != nil {
		p.w.fail("register on the wire: %v", err)
	}
	key := string(v.Key())
	p.enqueue(commit{
		apply: func() {
			r := p.register(key)
			switch p.w.mutant {
			case casNoMerge:
				return
			case casMergesOld:
				r.Accepted = CASBallot{}
			}
			if r.Merge(o) {
				p.saveCAS(key, r)
				p.w.did["registers handed over"]++
			}
		},
		done: done,
	})
}

func (p *peer) serveCAS(epoch uint64, req CASRequest, answer func(any)) {
	status := p.admit(req.Target, epoch, false)
	if status != StatusOK {
		reply := CASReply{Status: status}
		if status == StatusReferral {
			reply.Config = p.mem.Config
		}
		p.barrier(func() { answer(reply) })
		return
	}
	if p.w.mutant == casFlat {
		req.Ballot.Epoch = 1
	} else if err := req.Check(epoch); err != nil {
		p.w.fail("register request: %v", err)
	}
	if p.old {
		req.Look, req.State.Past = false, nil
	}
	if p.w.mutant == casKeepsExpiry && req.State.Expires() > 0 {
		req.State.Dot.Counter &= dotClock
	}
	var reply CASReply
	step := func() {
		p.enqueue(commit{
			apply: func() {
				r := p.register(req.Key)
				if p.w.mutant == casAnyBallot && req.Accept && req.Ballot.Compare(r.Promised) < 0 {
					r.Promised = req.Ballot
				}
				var changed bool
				var err error
				if reply, changed, err = r.Step(&req); err != nil && p.w.mutant == sound {
					p.w.fail("register %s of %s: %v", req.Key, p.self.Peer, err)
				}
				if changed {
					p.saveCAS(req.Key, r)
				}
				if p.w.mutant == casReclaims && r.State.Version > 0 && r.State.Gone() {
					delete(p.cas, req.Key)
					delete(p.records, JoinKey(RegisterNamespace, req.Key))
				}
				if reply.Status == StatusOutbid {
					p.w.did["ballots outbid"]++
				}
			},
			done: func() {
				if !p.old {
					reply.Now = p.now().UnixMilli()
				}
				answer(reply)
			},
		})
	}
	if p.w.mutant == casLate {
		p.later(p.w.roll(ofDisks).Int64N(60), step)
		return
	}
	step()
}

// change reads a register, or tries to change it from what a client saw last.
func (p *peer) change(key string) {
	if !p.locate() {
		return
	}
	h := p.w.history
	c := Change{Read: true}
	if p.w.chance(ofLoad, 0.6) {
		at := p.stamp()
		last := h.latest[key].expired(p.now().UnixMilli())
		c = Change{Dot: Dot{Actor: at.Writer, Counter: at.Clock}}
		if !last.Gone() {
			c.Expect = last.Version
		}
		if c.Delete = !h.plain && c.Expect > 0 && p.w.chance(ofRegisters, 0.3); !c.Delete {
			c.Value = fmt.Appendf(nil, "%s=%v", key, c.Dot)
			if !h.plain && p.w.chance(ofRegisters, 0.3) {
				c.TTL = 50 + p.w.roll(ofRegisters).Int64N(500)
			}
			h.known[string(c.Value)] = c
		}
	}
	p.runCAS(key, c)
}

func (p *peer) runCAS(key string, c Change) {
	w, h := p.w, p.w.history
	index := len(h.ops[key])
	h.ops[key] = append(h.ops[key], porcupine.Operation{
		ClientId: index, Input: c, Call: h.tick(), Output: casOutput{}, Return: math.MaxInt64,
	})
	if c.Read { // one that nobody hears of says nothing
		h.ops[key] = h.ops[key][:index]
	}
	called := h.clock
	op := new(CAS)
	over, paused, attempts := false, false, 0
	finish := func() {
		over = true
		p.use(op.Config())
		verdict, state := op.Result()
		w.did["changes "+[...]string{"applied", "in conflict", "unsure"}[verdict]]++
		if w.mutant == casJudgesAlone && c.Read {
			state = state.expired(p.now().UnixMilli())
		}
		if state.Version > 0 && !state.Gone() {
			if by, ok := h.known[string(state.Value)]; !ok || (by.TTL > 0) != (state.Expires() > 0) {
				w.fail("register %s holds %+v, which nobody wrote", key, state)
			}
		}
		if state.Gone() && state.Version > 0 {
			w.did["registers deleted or expired"]++
		}
		if op.look {
			w.did["reads in one round"]++
		}
		if h.latest[key].Version < state.Version {
			h.latest[key] = state
		}
		out := casOutput{known: true, verdict: verdict, state: viewOf(state)}
		w.logf("%s ends %s %+v: %+v by %b epoch %d", p.self.Peer, key, c, out, op.Acks(), op.Config().Epoch)
		if c.Read {
			h.reads++
			h.ops[key] = append(h.ops[key], porcupine.Operation{ClientId: len(h.ops[key]), Input: c, Call: called, Output: out, Return: h.tick()})
			return
		}
		h.ops[key][index].Output = out
		if verdict != Unsure {
			h.ops[key][index].Return = h.tick()
		}
	}
	var handle func(st Step)
	handle = func(st Step) {
		if err := op.check(); err != nil && w.mutant == sound {
			w.fail("change: %v", err)
		}
		if over || paused {
			return
		}
		switch st.Outcome {
		case Done:
			finish()
			return
		case Outbid, Failed:
			if attempts++; attempts > 5 {
				over = true
				p.forget()
				w.did["changes failed"]++
				return
			}
			w.did["changes repeated"]++
			paused = true
			p.later(2+w.roll(ofLoad).Int64N(60), func() {
				paused = false
				if c := p.narrow(p.cache, false); c.Epoch > op.Config().Epoch {
					handle(op.Again(c))
				} else {
					handle(op.Again(op.Config()))
				}
			})
			return
		}
		p.spoil(op)
		if w.mutant == casReadShort && c.Read && op.accept {
			finish()
			return
		}
		conf, all := op.Config(), op.Request()
		for i := range st.Send.All() {
			to, req := op.Member(i), all
			req.Target = p.target(conf, i, to, st.Push)
			w.call(p, to.Peer, func(q *peer, answer func(any)) { q.serveCAS(conf.Epoch, req, answer) }, func(reply any, ok bool) {
				if !ok {
					handle(op.Fail(st.Round, i))
					return
				}
				r := reply.(CASReply)
				if r.Now == 0 {
					r.Now = p.now().UnixMilli()
				}
				r.Config = p.narrow(r.Config, false)
				if w.mutant == casMinority && op.accept && r.Status == StatusOK && st.Round == op.round && !over {
					finish()
					return
				}
				handle(op.Reply(st.Round, i, p.spoilReply(op, r)))
				if w.mutant == sound && r.Status == StatusOutbid && !op.ended { // mutants' seeds are of schedules without
					p.later(10, func() {
						if st.Round == op.round && !op.ended {
							w.did["attempts given up early"]++
							handle(op.Hurry())
						}
					})
				}
			})
		}
	}
	p.later(600, func() { over = true })
	st := op.Start(p.narrow(p.cache, false), p.self.Incarnation, key, c)
	op.look = op.look && !h.plain
	handle(st)
}

// spoil is what mutants make of a change before its requests leave.
func (p *peer) spoil(op *CAS) {
	switch p.w.mutant {
	case casForgetsDot:
		op.tried = false
	case casTwice:
		op.first = math.MaxUint64
	case casBeginsAnew:
		if op.accept && op.tried && op.change.Expect == 0 && op.state.made(op.made.Dot) == op.state.Version {
			op.state.Version, op.state.Past, op.made.Version = 1, nil, 1
		}
	case casNeverUnsure:
		if op.verdict == Unsure {
			op.verdict = Conflict
		}
	}
}

// spoilReply is what mutants make of an answer.
func (p *peer) spoilReply(op *CAS, r CASReply) CASReply {
	switch p.w.mutant {
	case casIgnores:
		r.Accepted, r.State = CASBallot{}, CASState{}
	case casFirst:
		if op.acks != 0 && !op.accept {
			r.Accepted, r.State = CASBallot{}, CASState{}
		}
	case casLookAcross:
		if r.Looked && !r.Accepted.IsZero() && r.Accepted == r.Promised {
			r.Accepted.Epoch, r.Promised.Epoch = op.ballot.Epoch, op.ballot.Epoch
		}
	case casFlat: // peers see epoch 1, the machine its own
		r.Promised.Epoch = op.ballot.Epoch
		if !r.Accepted.IsZero() {
			r.Accepted.Epoch = op.ballot.Epoch
		}
	}
	return r
}

// runCASModel runs one schedule of changes to registers.
func runCASModel(seed uint64, m mutant, plain bool) (w *world, decided bool) {
	w = newWorld(seed, m)
	w.history = &casHistory{ops: map[string][]porcupine.Operation{}, known: map[string]Change{}, latest: map[string]CASState{}, plain: plain}
	for _, p := range w.peers {
		p.old = !plain && w.chance(ofRegisters, 0.2)
	}
	w.play()
	if w.failure != nil {
		return w, true
	}
	reads := w.history.reads
	keys := slices.Sorted(maps.Keys(w.history.latest))
	for _, p := range w.peers {
		for !p.locate() {
			w.run(w.now + 50)
		}
		for _, key := range keys {
			p.runCAS(key, Change{Read: true})
		}
		w.run(w.now + 300)
	}
	w.run(w.now + 1000)
	if got := w.history.reads - reads; got != len(w.peers)*len(keys) {
		w.stuck("once quiet %d of %d reads of registers are answered", got, len(w.peers)*len(keys))
	}
	return w, w.verify()
}

func TestCASModel(t *testing.T) {
	if *modelSeed > 0 {
		w, _ := runCASModel(*modelSeed, sound, false)
		t.Logf("%s", strings.Join(w.trace, "\n"))
		if err := w.verdict(); err != nil {
			t.Error(err)
		}
		return
	}
	total, unknown := map[string]int{}, 0
	for seed := range seeded.Series(1, *modelSchedules) {
		w, decided := runCASModel(seed, sound, false)
		if err := w.verdict(); err != nil {
			t.Fatalf("%v\nreplay: go test ./store -run TestCASModel$ -v -model.seed=%d", err, seed)
		}
		if !decided {
			unknown++
		}
		for what, n := range w.did {
			total[what] += n
		}
	}
	if unknown > 0 {
		t.Errorf("of %d histories the checker did not say whether they are linearizable", unknown)
	}
	var lines []string
	for what, n := range total {
		lines = append(lines, fmt.Sprintf("%-26s %7d", what, n))
	}
	slices.Sort(lines)
	t.Logf("%d schedules did:\n%s", *modelSchedules, strings.Join(lines, "\n"))
	for _, what := range []string{
		"crashes", "disks lost", "splits", "moves settled", "moves aborted", "duplicates", "referrals followed", "ballots outbid",
		"registers handed over", "changes applied", "changes in conflict", "changes unsure", "changes repeated", "changes failed",
		"registers deleted or expired", "reads in one round",
	} {
		if total[what] == 0 {
			t.Errorf("no schedule did any: %s", what)
		}
	}
}

// As TestModelCatchesMutants, for what registers add and what they rely on.
func TestCASModelCatchesMutants(t *testing.T) {
	catches(t, "cas", func(seed uint64, m mutant) error {
		w, _ := runCASModel(seed, m, true)
		return w.failure
	}, casForgets, casIgnores, casFirst, casFlat, casReadShort, casMinority, casAnyBallot, casForgetsDot,
		casNoMerge, casMergesOld, casLate, noSync, jointOldOnly, serveOldEpochs, anyIncarnation)
}

// And for deletions, expiry, reads that look first, and peers of an earlier release.
func TestRegisterModelCatchesMutants(t *testing.T) {
	catches(t, "registers", func(seed uint64, m mutant) error {
		w, _ := runCASModel(seed, m, false)
		return w.failure
	}, casNeverUnsure, casLookAcross, casBeginsAnew, casReclaims, casKeepsExpiry, casJudgesAlone, casTwice)
}
