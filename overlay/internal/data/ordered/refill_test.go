package ordered

import (
	"slices"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
)

// A replica with a damaged value goes on with its log, which has all that it has confirmed. Otherwise two such replicas of three
// would stop the shard.
func TestDamagedValueKeepsLog(t *testing.T) {
	g := alone(t, store.Voter{Peer: "b", Incarnation: 1}, store.Voter{Peer: "c", Incarnation: 2})
	g.logs.mesh.Group.Close() // there is nobody to copy from
	g.found(mvcc.ErrCorrupt)
	for _, fn := range g.inbox {
		fn()
	}
	if g.log == nil {
		t.Error("it has stopped")
	}
}

// wantState checks what the group reports of itself.
func (g *group) wantState(t *testing.T, when string, want wire.ReplicaState) {
	t.Helper()
	g.publishHealth()
	if got := g.describe(t.Context()).State; got != want {
		t.Errorf("%s: state %d, want %d", when, got, want)
	}
}

// A replica that finds no intact state to copy says that it is damaged, and tries again by itself, until its data is gone.
func TestUnrepairedDamageIsReported(t *testing.T) {
	g := alone(t)
	g.campaign(t)
	g.put(t, "a", nil)
	g.found(mvcc.ErrCorrupt)
	g.until(t, "the repair has failed", func() bool { return g.unrepaired })
	g.put(t, "b", nil)
	g.wantState(t, "after the repair", wire.ReplicaDamaged)
	before := time.Now().Add(-2 * renewEvery)
	g.renewed = before
	g.until(t, "it has tried again", func() bool { return g.renewed.After(before) && g.fetching == nil })
	g.wantState(t, "after the second repair", wire.ReplicaDamaged)
	if err := g.forget(); err != nil {
		t.Fatal(err)
	}
	g.wantState(t, "without data", wire.ReplicaUnused)
}

// A log that damage has stopped does not blame a full disk.
func TestPauseTellsDamage(t *testing.T) {
	g := alone(t)
	g.fail(disk.ErrCorrupt)
	g.wantState(t, "after a bad checksum", wire.ReplicaDamaged)
	g.fail(disk.ErrFull)
	g.wantState(t, "with a full disk", wire.ReplicaPaused)
}

// A copy takes the place of a damaged state. A log that is whole goes on behind the copy with all its entries, and one that is
// damaged begins anew there.
func TestCopyInPlaceOfDamage(t *testing.T) {
	for _, whole := range []bool{true, false} {
		g := alone(t)
		g.campaign(t)
		g.put(t, "a", []byte("1"))
		g.rest(t)
		index := g.applied()
		term, err := g.log.TermOf(index)
		if err != nil {
			t.Fatal(err)
		}
		var writes []disk.Write
		err = g.storage.disk.WalkValues(g.id, []byte(stateKey), nil, func(key, value []byte) bool {
			writes = append(writes, stateWrite(1, mvcc.Change{Key: key[2:], Value: slices.Clone(value)}),
				disk.Write{Key: slices.Clone(key), Value: []byte("damaged")})
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
		want := []string{"a", "b"}
		if whole {
			g.put(t, "b", nil) // the copy lacks it, and the log has it
			g.rest(t)
		} else {
			want = want[:1]
			writes = append(writes, disk.Write{Key: pieceKey(g.storage.runOf(index).slot, 0), Value: []byte("damaged")})
		}
		before := g.log.Head()
		if err := g.storage.put(t.Context(), writes); err != nil {
			t.Fatal(err)
		}
		g.unrepaired = true
		g.refilled(g.config(), 1, index, term, nil, nil)
		if g.unrepaired {
			t.Errorf("whole %v: it still counts as damaged", whole)
		}
		again := newGroup(g.logs, g.id)
		if err := again.open(t.Context()); err != nil {
			t.Fatalf("whole %v: %v", whole, err)
		}
		if h := again.log.Head(); h.Last != before.Last || h.Term != before.Term || h.Vote != before.Vote {
			t.Errorf("whole %v: the log has %+v, and had %+v", whole, h, before)
		}
		again.campaign(t)
		again.put(t, "a", []byte("2"))
		page, err := again.machine.Range("bank", mvcc.Range{Key: []byte{0}, End: []byte{0}})
		var keys []string
		for _, kv := range page.KVs {
			keys = append(keys, string(kv.Key))
		}
		if err != nil || !slices.Equal(keys, want) {
			t.Errorf("whole %v: keys %q, %v", whole, keys, err)
		}
	}
}
