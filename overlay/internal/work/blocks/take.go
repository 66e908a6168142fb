package blocks

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// youngFor is how long the next owner of a run may need until it has told the holders of blocks. Meanwhile they keep them, whether the
// earlier owner has started again or was replaced while it ran. It is less than ownerSilence, after which holders drop the blocks of an
// owner that is gone.
const youngFor = 30 * time.Second

// errYoung is the answer of an owner that has started again and does not know yet whether its runs go on.
var errYoung = errors.New("this peer has just started")

// Take makes this peer the owner of a run that another peer began.
func (b *Blocks) Take(id wire.RunID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	r := b.runs[id]
	if r == nil {
		r = &run{id: id, blocks: make(map[wire.BlockName]*block)}
		b.runs[id] = r
	}
	r.owner, r.latest, r.gaveUp = b.mesh.Self.Peer, b.mesh.Self.Peer, time.Time{}
	if r.sources == nil {
		r.sources = make(map[wire.BlockName]Source)
	}
	delete(b.ended, id)
}

// TakeFrom tells a peer that this one owns a run, and reports whether that peer has blocks of it.
func (b *Blocks) TakeFrom(ctx context.Context, id wire.RunID, holder chord.PeerID) (has bool, err error) {
	if holder == b.mesh.Self.Peer {
		b.mu.Lock()
		defer b.mu.Unlock()
		return b.runs[id] != nil && len(b.runs[id].blocks) > 0, nil
	}
	ctx, cancel := context.WithTimeout(ctx, mesh.OpTimeout)
	defer cancel()
	runs, err := mesh.Call(ctx, b.mesh, holder, rpc.Header{Method: wire.MethodRunTaken}, wire.AppendRuns(nil, []wire.RunID{id}), wire.ParseRuns)
	return slices.Contains(runs, id), err
}

// Release gives up a run that another peer owns. The blocks stay as long as that peer wants them.
func (b *Blocks) Release(id wire.RunID, next chord.PeerID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r := b.runs[id]; r != nil && r.owner == b.mesh.Self.Peer {
		now := time.Now()
		r.owner, r.latest, r.heard, r.gaveUp, r.sources = next, next, now, now, nil
	}
}

// ServeTaken notes that the caller owns some runs. Only peers that ran tasks of a run know its ID; of a durable run, all members can.
func (b *Blocks) ServeTaken(_ context.Context, req *rpc.Request) ([]byte, error) {
	runs, err := wire.ParseRuns(req.Payload)
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	var held []wire.RunID
	for _, id := range runs {
		if r := b.runs[id]; r != nil {
			if r.owner != b.mesh.Self.Peer { // an owner learns from the job that it was replaced, and calls Release
				r.owner, r.latest, r.heard = req.From, req.From, time.Now()
			}
			if len(r.blocks) > 0 {
				held = append(held, id)
			}
		}
	}
	return wire.AppendRuns(nil, held), nil
}

// noteEnd remembers the end of a run of this peer while mayTake would report otherwise. The caller holds the lock.
func (b *Blocks) noteEnd(id wire.RunID) {
	if b.ended == nil {
		b.ended = make(map[wire.RunID]bool)
	}
	if time.Since(b.opened) > youngFor {
		clear(b.ended)
	} else if len(b.ended) < maxHeld {
		b.ended[id] = true
	}
}

// mayTake reports whether this peer may have owned an unknown run before it started again, and may still take it over. The caller
// holds the lock.
func (b *Blocks) mayTake(id wire.RunID) bool { return time.Since(b.opened) <= youngFor && !b.ended[id] }
