package blocks

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// ReplyBytes is how many bytes of blocks one answer has. Peers of all releases take frames of 1 MiB.
const ReplyBytes = 1<<20 - 4<<10

// MaxRequest bounds a request for ranges, in bytes.
const MaxRequest = 128 << 10

// Register adds the calls of other peers that this part serves.
func (b *Blocks) Register(add rpc.Add) {
	add(wire.MethodBlocks, rpc.Spec{Name: "blocks.read", MaxBytes: MaxRequest}, b.ServeRead)
	add(wire.MethodRuns, rpc.Spec{Name: "blocks.runs"}, b.ServeRuns)
	add(wire.MethodRunEnded, rpc.Spec{Name: "blocks.ended"}, b.ServeEnded)
	add(wire.MethodRunTaken, rpc.Spec{Name: "blocks.taken"}, b.ServeTaken)
	add(wire.MethodBlocksDone, rpc.Spec{Name: "blocks.done"}, b.ServeDone)
}

// ServeRead answers a request for ranges of blocks.
func (b *Blocks) ServeRead(ctx context.Context, req *rpc.Request) ([]byte, error) {
	r, err := wire.ParseBlocksRequest(req.Payload)
	if err != nil {
		return nil, err
	}
	req.Park() // it waits for the disk
	data, err := b.read(ctx, r.Run, r.Ranges)
	reply := wire.BlocksReply{Data: data}
	switch {
	case ctx.Err() != nil: // it says nothing of the block
		return nil, ctx.Err()
	case errors.Is(err, ErrGone):
		reply = wire.BlocksReply{Status: wire.BlocksGone}
	case err != nil:
		reply = wire.BlocksReply{Status: wire.BlocksFailed, Data: []byte(err.Error())}
	}
	return wire.AppendBlocksReply(make([]byte, 0, 1+len(reply.Data)), &reply), nil
}

// read returns the bytes of some ranges, up to ReplyBytes. An error counts only if the first range has it.
func (b *Blocks) read(ctx context.Context, id wire.RunID, ranges []wire.BlockRange) ([]byte, error) {
	var size int64
	for i := range ranges {
		size = min(size+ranges[i].Size, ReplyBytes)
	}
	data := make([]byte, 0, size)
	for i := range ranges {
		part := data[len(data):min(int64(len(data))+ranges[i].Size, size)]
		if err := b.readRange(ctx, id, ranges[i].Name, part, ranges[i].At); err != nil {
			if len(data) > 0 {
				return data, nil // the next request begins with this range, and gets the error
			}
			return nil, err
		}
		if data = data[:len(data)+len(part)]; int64(len(data)) == size {
			break
		}
	}
	return data, nil
}

// readRange fills p from a block or a source.
func (b *Blocks) readRange(ctx context.Context, id wire.RunID, name wire.BlockName, p []byte, at int64) error {
	b.mu.Lock()
	var x *block
	var source Source
	if r := b.runs[id]; r != nil {
		x, source = r.blocks[name], r.sources[name]
	}
	b.mu.Unlock()
	switch {
	case source != nil:
		return source.ReadRange(ctx, p, at)
	case x == nil:
		return ErrGone
	case at+int64(len(p)) > x.size:
		return fmt.Errorf("block has %d bytes, not %d", x.size, at+int64(len(p)))
	}
	file, err := os.Open(x.path)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrGone, err)
	}
	defer file.Close()
	if _, err := file.ReadAt(p, at); err != nil {
		return fmt.Errorf("%w: %w", ErrGone, err) // a damaged disk; its task runs again
	}
	return nil
}

// ServeEnded removes the blocks of a run whose owner says that it has ended.
func (b *Blocks) ServeEnded(_ context.Context, req *rpc.Request) ([]byte, error) {
	runs, err := wire.ParseRuns(req.Payload)
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.unlock()
	for _, id := range runs {
		if r := b.runs[id]; r != nil && r.owner == req.From {
			b.drop(r)
		}
	}
	return nil, nil
}

// ServeRuns tells which of some runs of this peer go on.
func (b *Blocks) ServeRuns(_ context.Context, req *rpc.Request) ([]byte, error) {
	runs, err := wire.ParseRuns(req.Payload)
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	var live []wire.RunID
	for _, id := range runs {
		if r := b.runs[id]; r != nil && (r.owner == b.mesh.Self.Peer || time.Since(r.gaveUp) <= youngFor) {
			live = append(live, id)
		} else if r == nil && b.mayTake(id) {
			return nil, errYoung
		}
	}
	return wire.AppendRuns(nil, live), nil
}

// askOwners removes the runs of other peers that have ended, or whose owners are lost.
func (b *Blocks) askOwners(ctx context.Context) {
	for mesh.Sleep(ctx, askEvery) {
		held := make(map[chord.PeerID][]wire.RunID)
		b.mu.Lock()
		for id, r := range b.runs {
			if r.owner != b.mesh.Self.Peer {
				held[r.owner] = append(held[r.owner], id)
			}
		}
		b.mu.Unlock()
		for owner, runs := range held {
			b.mesh.Group.Start(func() { b.askOwner(ctx, owner, runs) })
		}
	}
}

// askOwner asks a peer which of its runs go on, and removes the others.
func (b *Blocks) askOwner(ctx context.Context, owner chord.PeerID, runs []wire.RunID) {
	asked := time.Now()
	ctx, cancel := context.WithTimeout(ctx, mesh.OpTimeout)
	defer cancel()
	live, err := mesh.Call(ctx, b.mesh, owner, rpc.Header{Method: wire.MethodRuns}, wire.AppendRuns(nil, runs), wire.ParseRuns)
	b.settle(owner, runs, live, err, asked)
}

// settle takes in what an owner said of its runs when it was asked: which go on, or that it did not answer.
func (b *Blocks) settle(owner chord.PeerID, runs, live []wire.RunID, err error, asked time.Time) {
	b.mu.Lock()
	defer b.unlock()
	for _, id := range runs {
		r := b.runs[id]
		switch {
		case r == nil || r.owner != owner:
		case err == nil && slices.Contains(live, id):
			r.heard = asked
		case err == nil && asked.Sub(r.gaveUp) > youngFor, asked.Sub(r.heard) > ownerSilence:
			if r.latest == owner || r.latest == b.mesh.Self.Peer { // this peer would know that it owns the run
				b.drop(r)
				continue
			}
			r.owner, r.heard = r.latest, asked // it is asked next
		}
	}
}
