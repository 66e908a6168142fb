package promotion

import (
	"bytes"
	"crypto/ed25519"
	"encoding/hex"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap/pass"
)

var (
	now  = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	ring = [32]byte{0: 0xa0, 31: 0x0a}

	owner, ada, bob, cyd = person(1), person(2), person(3), person(4) // the ring's key, an inviter, and two members

	adas = must(pass.NewChain(ring, owner.Key, pass.Link{Key: ada.Key, Right: pass.Right{Role: pass.Member, Invite: true}, Issued: now}, owner.sign))
	bobs = must(adas.Extend(ring, pass.Link{Key: bob.Key, Right: pass.Right{Role: pass.Member}, Issued: now}, ada.sign))
)

type who struct {
	pass.Key
	private ed25519.PrivateKey
}

func person(n byte) who {
	private := ed25519.NewKeyFromSeed(append(make([]byte, 31), n))
	return who{pass.Key(private.Public().(ed25519.PublicKey)), private}
}

func (w who) sign(m []byte) ([]byte, error) { return ed25519.Sign(w.private, m), nil }

// says signs whatever it is asked to.
func (w who) says(c pass.Chain, peer pass.Key, server bool, at time.Time) Statement {
	s := Statement{Peer: peer, Server: server, Issued: at.UnixMilli(), Signer: w.Key, Pass: c.Append(nil)}
	s.Signature = pass.Signature(ed25519.Sign(w.private, s.message(ring)))
	return s
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func anybody(Statement) bool { return true }

func TestWhoseWordCounts(t *testing.T) {
	changed := ada.says(adas, bob.Key, false, now)
	changed.Server = true
	for _, tt := range []struct {
		name         string
		says         Statement
		revoked      *who
		closed, open bool
	}{
		{"an inviter", ada.says(adas, bob.Key, true, now), nil, true, true},
		{"a member", bob.says(bobs, cyd.Key, true, now), nil, false, true},
		{"a member with an inviter's pass", bob.says(adas, cyd.Key, true, now), nil, false, true},
		{"a member of itself", bob.says(bobs, bob.Key, true, now), nil, false, false},
		{"an inviter of itself", ada.says(adas, ada.Key, true, now), nil, false, false},
		{"an inviter that demotes itself", ada.says(adas, ada.Key, false, now), nil, true, true},
		{"a changed statement", changed, nil, false, false},
		{"from the future", ada.says(adas, bob.Key, true, now.Add(time.Hour)), nil, false, false},
		{"a revoked inviter", ada.says(adas, bob.Key, true, now), &ada, false, true},
		{"of a revoked peer", ada.says(adas, bob.Key, true, now), &bob, false, true},
	} {
		a := pass.NewAuthority(ring, owner.Key)
		if tt.revoked != nil {
			must(a.Apply(must(pass.RevokeByRing(ring, owner.Key, tt.revoked.Key, now, owner.sign))))
		}
		closed, _ := NewSet(ring).Merge([]Statement{tt.says}, now, Judge(a, now))
		open, _ := NewSet(ring).Merge([]Statement{tt.says}, now, anybody)
		if len(closed) > 0 != tt.closed || len(open) > 0 != tt.open {
			t.Errorf("%s: a closed ring takes %d, and an open one %d", tt.name, len(closed), len(open))
		}
	}
	if _, err := NewSet([32]byte{1}).Merge([]Statement{ada.says(adas, bob.Key, true, now)}, now, anybody); !errors.Is(err, ErrInvalid) {
		t.Errorf("another ring: %v", err)
	}
}

// Peers hold the same set in whatever order the statements came, also when there are too many.
func TestSetsConverge(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var list []Statement
	for i := range Max + 100 {
		peer := i % (Max + 20)
		list = append(list, ada.says(adas, pass.Key{byte(peer), byte(peer >> 8)}, rng.IntN(2) == 0, now.Add(time.Duration(rng.IntN(50))*time.Second)))
	}
	var want []byte
	for range 3 {
		rng.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
		s := NewSet(ring)
		must(s.Merge(list, now, anybody))
		got := Append(nil, s.All()...)
		if len(s.All()) != Max || want != nil && !bytes.Equal(got, want) {
			t.Fatalf("another set, of %d statements", len(s.All()))
		}
		want = got
	}
}

// A demotion replaces a promotion, even if the clock of its signer is behind.
func TestNextReplaces(t *testing.T) {
	s := NewSet(ring)
	promoted := ada.says(adas, bob.Key, true, now.Add(time.Minute))
	must(s.Merge([]Statement{promoted}, now, anybody))
	must(s.Merge([]Statement{ada.says(adas, bob.Key, false, time.UnixMilli(s.Next(bob.Key, now))), promoted}, now, anybody))
	if slices.ContainsFunc(s.All(), func(st Statement) bool { return st.Server }) {
		t.Error("the peer is still a server")
	}
}

func TestGolden(t *testing.T) {
	got := hex.EncodeToString(Append(nil, ada.says(adas, bob.Key, true, now)))
	if want := strings.TrimSpace(string(must(os.ReadFile("testdata/statement.hex")))); got != want {
		t.Errorf("the encoding has changed:\n%s", got)
	}
}

func FuzzParse(f *testing.F) {
	b := Append(nil, ada.says(adas, bob.Key, true, now), Statement{Peer: cyd.Key})
	f.Add(b)
	f.Add(b[:len(b)-1])
	f.Add(b[:40])
	f.Fuzz(func(t *testing.T, b []byte) {
		if list, err := Parse(b); err == nil && !bytes.Equal(Append(nil, list...), b) {
			t.Errorf("%x is encoded differently", b)
		}
	})
}
