package store

import (
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

var modelFences = flag.Int("model.fences", tier.Size(10, 40), "number of schedules in which a namespace is fenced off that the model runs")

// The namespace that is fenced off while others write to it.
const (
	fencedSpace = "a/"
	fenceKey    = "_fence/a"
)

// elsewhere is the answer of a replica that keeps a key out, or that has one and will
// not fence it off.
type elsewhere struct{}

// fencing is what becomes of the fence.
type fencing struct {
	from  int64 // when the first write and the first attempt are, or so; 0: none ever
	until bool  // it is up: what follows is kept elsewhere
	at    int64 // since when
}

// newFence is a world in which a namespace comes into use, and is fenced off, at about
// the same time.
func newFence(seed uint64, m mutant) *world {
	w := newWorld(seed, m)
	w.fencing.from = 200 + w.roll(ofLoad).Int64N(modelChaos-800)
	w.after(w.fencing.from+w.roll(ofLoad).Int64N(60)-30, w.fenceOff)
	return w
}

// usable reports whether the load has come to a key.
func (f *fencing) usable(w *world, key string) bool {
	return f.from == 0 || w.now >= f.from || !strings.HasPrefix(key, fencedSpace)
}

// fenceOff has some peer try to fence the namespace off.
func (w *world) fenceOff() {
	if !w.chaos || w.fencing.until {
		return
	}
	p := w.peers[w.roll(ofLoad).IntN(len(w.peers))]
	if p.up && p.locate() {
		w.did["fences tried"]++
		p.fence()
	}
	w.after(30+w.roll(ofLoad).Int64N(200), w.fenceOff)
}

// keepsOut reports whether the replica keeps a key out.
func (p *peer) keepsOut(key string) bool {
	if !strings.HasPrefix(key, fencedSpace) {
		return false
	}
	coming := p.coming > 0 && p.w.mutant != fenceComing
	_, held := p.records[fenceKey]
	if p.w.mutant == fenceForgets {
		held = held && p.fenced
	}
	return coming || held
}

// keepsOutRecord is keepsOut for an encoded record.
func (p *peer) keepsOutRecord(record []byte) bool {
	v, err := OpenRecord(record)
	return err == nil && p.keepsOut(JoinKey(string(v.Namespace()), string(v.Key())))
}

// serveFence answers as the driver does: it keeps the namespace out from here on,
// waits for what was admitted before, and looks.
func (p *peer) serveFence(epoch uint64, req WriteRequest, answer func(any)) {
	life := p.life
	p.coming++
	gone := func(reply any) {
		if p.life == life {
			p.coming--
		}
		answer(reply)
	}
	if status := p.admit(req.Target, epoch, false); status != StatusOK {
		reply := WriteReply{Status: status}
		if status == StatusReferral {
			reply.Config = p.mem.Config
		}
		p.barrier(func() { gone(reply) })
		return
	}
	look := func() {
		for key := range p.records {
			if strings.HasPrefix(key, fencedSpace) && p.w.mutant != fenceBlindly {
				p.w.did["fences refused"]++
				gone(elsewhere{})
				return
			}
		}
		p.fenced = true
		p.serveWrite(epoch, req, gone)
	}
	if p.w.mutant == fenceUnsettled {
		look()
		return
	}
	p.enqueue(commit{apply: func() {}, done: look})
}

// fence writes the fence by the configuration that the peer has.
func (p *peer) fence() {
	w := p.w
	ns, k := SplitKey(fenceKey)
	rec := Record{Namespace: ns, Key: k, Position: Route(ns, k), Version: p.stamp()}
	w.written[rec.Version] = fenceKey
	encoded := rec.AppendTo(nil)
	var op Write
	over := false
	level := LevelQuorum
	if w.mutant == fenceMinority {
		level = LevelOne
	}
	var handle func(st Step)
	handle = func(st Step) {
		switch {
		case over:
			return
		case st.Outcome == Failed || st.Outcome == Stamp:
			over = true
			p.forget()
			if st.Outcome == Stamp {
				_ = p.clock.Observe(p.now(), op.Newest())
			}
			return
		case st.Outcome == Done:
			over = true
			if !w.fencing.until {
				w.fencing.until, w.fencing.at = true, w.now
				w.did["fences up"]++
				w.logf("%s fenced %s off epoch %d by %b", p.self.Peer, fencedSpace, op.Config().Epoch, op.Acks())
				for key, v := range w.acked {
					if strings.HasPrefix(key, fencedSpace) {
						w.fail("%s is fenced off, and %s %v was acknowledged", fencedSpace, key, v)
					}
				}
			}
			return
		}
		c := op.Config()
		for i := range st.Send.All() {
			to := op.Member(i)
			req := WriteRequest{Target: p.target(c, i, to, st.Push), Record: encoded}
			w.call(p, to.Peer, func(q *peer, answer func(any)) {
				q.serveFence(c.Epoch, req, answer)
			}, func(reply any, ok bool) {
				if r, is := reply.(WriteReply); ok && is {
					handle(op.Reply(st.Round, i, r))
					return
				}
				handle(op.Fail(st.Round, i))
			})
		}
	}
	p.later(400, func() { over = true })
	handle(op.Start(p.cache, level, rec.Version))
}

// afterFence is told of every strict operation that went well.
func (w *world) afterFence(what, key string, began int64) {
	if !strings.HasPrefix(key, fencedSpace) || !w.fencing.until {
		return
	}
	w.fail("%s of %s, begun at %d, went well where it is fenced off", what, key, began)
}

// What is acknowledged before a namespace is fenced off prevents that, and nothing is
// afterwards, whatever becomes of the voters meanwhile. (A fence that did not come up
// may spread all the same, and closes the namespace until somebody takes it back: so
// what cannot be read in the end is no failure here.)
func TestModelFences(t *testing.T) {
	total := map[string]int{}
	for seed := range seeded.Series(1, *modelFences) {
		w := newFence(seed, sound).play()
		if err := w.failure; err != nil {
			t.Fatalf("seed %d: %v\n%s", seed, err, tail(w.trace))
		}
		for what, n := range w.did {
			total[what] += n
		}
	}
	t.Logf("%d schedules did:\n%s", *modelFences, lines(total))
	for _, what := range []string{"fences up", "fences refused", "answers elsewhere", "moves settled", "crashes"} {
		if total[what] == 0 {
			t.Errorf("no schedule did any: %s", what)
		}
	}
}

// tail is the end of a transcript.
func tail(trace []string) string {
	return fmt.Sprint(strings.Join(trace[max(0, len(trace)-20):], "\n"))
}

func TestModelFencesCatchesMutants(t *testing.T) {
	catches(t, "fences", func(seed uint64, m mutant) error { return newFence(seed, m).play().failure },
		fenceBlindly, fenceUnsettled, fenceComing, fenceMinority, fenceForgets)
}
