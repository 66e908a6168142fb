package kv

import (
	"testing"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/data/repair/repairtest"
	"github.com/chorus-net/chorus/store"
)

// openStore returns the part of a peer that is alone in its ring, and votes in all shards.
func openStore(t *testing.T) *Store {
	t.Helper()
	local := repairtest.Open(t)
	kv := New(local.Mesh, local.Replica, local.Repair)
	if err := kv.Open(); err != nil {
		t.Fatal(err)
	}
	return kv
}

// voters returns voters of other peers than this one.
func voters(names ...string) (list []store.Voter) {
	for _, name := range names {
		list = append(list, store.Voter{Peer: chord.PeerID(name), Incarnation: 1})
	}
	return list
}
