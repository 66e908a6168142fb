package steps

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
)

// space is what package blocks calls a run: blocks that come and go together. Each step of a Plan has its own, so that its blocks can
// outlive the run or go before its end. Steps.graph guards it.
type space struct {
	id    wire.RunID
	peers map[chord.PeerID]bool // that may have blocks; nil until the space is in use
}

func newRunID() (id wire.RunID) {
	rand.Read(id[:]) // it does not fail
	return id
}

// spaceID returns the ID of the space of a step. All owners of a durable run get the same.
func spaceID(run wire.RunID, step int) wire.RunID {
	sum := sha256.Sum256(binary.BigEndian.AppendUint64(run[:], uint64(step)))
	return wire.RunID(sum[:])
}

// use makes this peer the owner of the space of a stage, and serves its inputs from then on. The caller holds the lock.
func (s *Steps) use(x *stage) {
	if x.space.peers == nil {
		x.space.peers = make(map[chord.PeerID]bool)
		s.blocks.Take(x.space.id)
	}
	for i := 0; !x.served && i < len(x.Inputs); i++ {
		if in := &x.Inputs[i]; in.Source != nil {
			s.blocks.AddSource(x.space.id, sourceName(in.numberAt(i)), in.Source)
		}
	}
	x.served = true
}

// release takes a reference away from each stage, and removes the blocks that nobody needs any more.
func (s *Steps) release(stages ...*stage) {
	var released []*stage
	s.graph.Lock()
	for _, x := range stages {
		released = append(released, x.unref()...)
	}
	s.graph.Unlock()
	s.remove(released)
}

// remove has all peers remove the blocks of stages that were released.
func (s *Steps) remove(released []*stage) {
	for _, x := range released {
		s.graph.Lock()
		peers := x.space.peers
		x.space.peers = nil
		s.graph.Unlock()
		if peers != nil {
			s.blocks.End(x.space.id, slices.Collect(maps.Keys(peers)))
		}
	}
}

// gone returns what tells whether a peer has left the ring by now.
func (s *Steps) gone() func(chord.PeerID) bool {
	in := map[chord.PeerID]bool{s.mesh.Self.Peer: true}
	for _, id := range s.mesh.Others() {
		in[id] = true
	}
	return func(id chord.PeerID) bool { return !in[id] }
}

// ReadRange implements blocks.Source, for a block that the owner has in memory.
func (m memory) ReadRange(_ context.Context, p []byte, at int64) error {
	if at > int64(len(m)-len(p)) {
		return fmt.Errorf("block has %d bytes, not %d", len(m), at+int64(len(p)))
	}
	copy(p, m[at:])
	return nil
}
