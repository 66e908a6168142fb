package kv

import (
	"math"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// The voters of a bank come from a register, which any member may have written.
func FuzzParseBank(f *testing.F) {
	f.Add([]byte(`{"format":1,"voters":[{"peer":"QQ==","incarnation":7},{"peer":"Qg=="}],"shards":[[0,1],[1]]}`))
	f.Add([]byte(`{"format":1,"voters":[{"peer":"QQ=="}],"shards":[[0],[0,0]]}`))
	f.Add([]byte(`{"format":1,"voters":[],"shards":[[-1],[1]]}`))
	f.Add([]byte(`{"format":2}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		const shards = 2
		first, err := parseBank(b, shards)
		if err != nil {
			return
		}
		if len(first) != shards {
			t.Fatalf("%d shards, want %d", len(first), shards)
		}
		for _, c := range first {
			if err := c.Check(); err != nil || c.Epoch != 1 || !c.Stable() {
				t.Errorf("%+v: %v", c, err)
			}
		}
	})
}

// A namespace that has chosen a bank stays there, so a peer reads the choice once.
func TestBankMapReadsChoicesOnce(t *testing.T) {
	kv := openStore(t)
	for name, c := range map[string]string{"plain": client.ClassEventual, "ordered": client.ClassOrdered} {
		if _, err := kv.ChangeNamespace(t.Context(), client.Namespace{Name: name, Class: c, Replicas: 1}, "class", "n"); err != nil {
			t.Fatal(err)
		}
	}
	kv.Settings = newSettingsCache(kv) // as after a restart
	s := &countingSyncer{Syncer: kv.replica.Server.Syncer, refuseFrom: math.MaxInt32}
	kv.replica.Server.Syncer = s
	for _, most := range []int32{2, 0, 0} {
		s.requests.Store(0)
		banks, err := kv.BankMapOf(t.Context(), "")
		if err != nil || banks.Bank("plain") != 1 || banks.Bank("ordered") != store.OrderedBank+1 {
			t.Fatalf("%+v, %v", banks, err)
		}
		if requests := s.requests.Load(); requests > most {
			t.Errorf("%d requests about registers, want %d at most", requests, most)
		}
	}
}

// A job does not wait for shards that nobody knows. Meanwhile others are found.
func TestHoldersOfUnknownShard(t *testing.T) { bubble.Parallel(t, testHoldersOfUnknownShard) }

func testHoldersOfUnknownShard(t *testing.T) {
	kv := openStore(t)
	if _, err := kv.createBank(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	kv.banks.first[1] = nil // it has to be read again
	for name, replicas := range map[string]int{"none": 5, "few": 1} {
		kv.Settings.entries[name] = &cachedSettings{Namespace: client.Namespace{Name: name, Replicas: replicas}, at: time.Now()}
	}
	holders := kv.HoldersOf(t.Context(), [][]byte{[]byte("none/1"), []byte("few/1"), []byte("plain")})
	if len(holders) != 3 || len(holders[0]) != 0 || len(holders[1]) != 1 || len(holders[2]) != 1 {
		t.Errorf("%q", holders)
	}
}
