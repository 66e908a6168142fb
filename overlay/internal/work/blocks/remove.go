package blocks

import (
	"context"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Key names a block among those of all runs.
type Key struct {
	Run  wire.RunID
	Name wire.BlockName
}

// Has reports whether this peer has a block.
func (b *Blocks) Has(key Key) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.runs[key.Run]
	return r != nil && r.blocks[key.Name] != nil
}

// OnGone has a function called with each block that this peer removes, after the removal and from any goroutine.
func (b *Blocks) OnGone(gone func(Key)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.watchers = append(b.watchers, gone)
}

// unlock releases the lock, and then tells of the blocks that were removed under it.
func (b *Blocks) unlock() {
	removed, watchers := b.removed, b.watchers
	b.removed = nil
	b.mu.Unlock()
	for _, key := range removed {
		for _, gone := range watchers {
			gone(key)
		}
	}
}

// Remove removes a block of this peer, if it is there.
func (b *Blocks) Remove(key Key) {
	b.mu.Lock()
	defer b.unlock()
	b.removeFrom(b.runs[key.Run], key.Name)
}

// removeFrom removes a block of a run, which may be nil. The caller holds the lock, and releases it by unlock.
func (b *Blocks) removeFrom(r *run, name wire.BlockName) {
	if r != nil && r.blocks[name] != nil {
		b.remove(r.blocks[name])
		delete(r.blocks, name)
		b.removed = append(b.removed, Key{r.id, name})
	}
}

// RemoveAt has some peers remove a block of a run that this peer owns. One that does not hear of it keeps the block until the run ends.
func (b *Blocks) RemoveAt(peers []chord.PeerID, key Key) {
	b.Remove(key)
	b.tell(peers, wire.MethodBlocksDone, wire.AppendBlocksRequest(nil, &wire.BlocksRequest{Run: key.Run, Ranges: []wire.BlockRange{{Name: key.Name}}}))
}

// ServeDone removes blocks that the owner of their run needs no more.
func (b *Blocks) ServeDone(_ context.Context, req *rpc.Request) ([]byte, error) {
	done, err := wire.ParseBlocksRequest(req.Payload)
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.unlock()
	if r := b.runs[done.Run]; r != nil && r.owner == req.From {
		for i := range done.Ranges {
			b.removeFrom(r, done.Ranges[i].Name)
		}
	}
	return nil, nil
}

// tell sends a message to other peers in the background, and expects no answer.
func (b *Blocks) tell(peers []chord.PeerID, method rpc.Method, payload []byte) {
	for _, peer := range peers {
		if peer == b.mesh.Self.Peer {
			continue
		}
		b.mesh.Group.Start(func() {
			ctx, cancel := context.WithTimeout(b.mesh.Ctx, mesh.OpTimeout)
			defer cancel()
			if err := b.mesh.Host.Cast(ctx, peer, rpc.Header{Method: method}, payload); err != nil {
				b.mesh.Log.Debug("tell that blocks can go", "peer", b.mesh.FormatID(peer), "err", err)
			}
		})
	}
}
