package store

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/chorus-net/chorus/internal/dev/seeded"
)

// A value stays for its time, however far off the clocks of replicas and callers are.
func TestCASExpires(t *testing.T) {
	rapid.Check(seeded.Rapid(t), func(rt *rapid.T) {
		n := rapid.IntRange(1, 5).Draw(rt, "voters")
		c := Config{Epoch: 4, Voters: vs("abcde"[:n])}
		off := rapid.SliceOfN(rapid.Int64Range(0, 7200_000), n, n).Draw(rt, "clocks")
		regs := make([]Register, n)
		now := int64(1_700_000_000_000)
		run := func(self uint64, change Change) CASState {
			var op CAS
			st := op.Start(c, self, "k", change)
			for tries := 0; st.Outcome != Done; tries++ {
				if st.Outcome != Running {
					st = op.Again(c)
				}
				req, order := op.Request(), rapid.Permutation(slices.Collect(st.Send.All())).Draw(rt, "order")
				for _, i := range order {
					reply, _, err := regs[i].Step(&req)
					if err != nil {
						rt.Fatal(err)
					}
					reply.Now = now + off[i]
					if s := op.Reply(st.Round, i, reply); s.Send != 0 || s.Outcome != Running {
						st = s
						break
					}
				}
			}
			_, s := op.Result()
			return s
		}
		ttl := rapid.Int64Range(1, 3600_000).Draw(rt, "ttl")
		set := run(1, Change{Dot: Dot{1, 1}, Value: []byte("v"), TTL: ttl})
		for past := int64(0); past < ttl+7200_000; {
			step := rapid.Int64Range(1, 3600_000).Draw(rt, "later")
			past, now = past+step, now+step
			if s := run(2, Change{Read: true}); s.Gone() {
				if past < ttl || s.Version != set.Version+1 {
					rt.Fatalf("a value for %d ms is gone after %d: %+v", ttl, past, s)
				}
				return
			}
		}
		if s := run(2, Change{Read: true}); !s.Gone() {
			rt.Fatalf("it never expires: %+v", s)
		}
	})
}

// What old peers hand on as it is says that a register was deleted, or when it expires.
func TestCASStateDots(t *testing.T) {
	rapid.Check(seeded.Rapid(t), func(t *rapid.T) {
		d := Dot{rapid.Uint64().Draw(t, "actor"), rapid.Uint64Range(1, dotClock).Draw(t, "clock")}
		at := rapid.Int64Range(1, maxExpiry).Draw(t, "expiry")
		one := CASState{}.next(d, []byte("value"))
		gone, short := one.deleted(Dot{d.Actor + 1, d.Counter}), one.next(d.expiring(at), nil)
		if one.Gone() || one.Expires() != 0 || !gone.Gone() || gone.Expires() != 0 || short.Gone() || short.Expires() != at {
			t.Fatalf("%+v %+v %+v", one, gone, short)
		}
		if short.expired(at-1).Gone() || !short.expired(at).Gone() || short.made(d) != 1 || short.made(short.Dot) != 2 {
			t.Fatalf("%+v at %d", short, at)
		}
		for _, s := range []CASState{one, gone, short, short.expired(at)} {
			if err := s.check(); err != nil {
				t.Fatalf("%+v: %v", s, err)
			}
		}
	})
}

// However often a register changes, what it tells of the past is bounded.
func TestCASStatePast(t *testing.T) {
	s := CASState{}
	for i := range uint64(100) {
		s = s.next(Dot{1, i + 1}, []byte("v"))
		if err := s.check(); err != nil {
			t.Fatal(err)
		}
	}
	if len(s.Past) != MaxOwner || s.made(Dot{1, 99}) != 99 || s.made(Dot{1, 68}) != 68 || s.made(Dot{1, 67}) != 0 || s.tells(67) || !s.tells(68) {
		t.Errorf("version %d tells of %d bytes", s.Version, len(s.Past))
	}
}
