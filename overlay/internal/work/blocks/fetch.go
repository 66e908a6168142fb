package blocks

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

const (
	// readTries is how often a peer is asked for the same bytes that did not come in time.
	readTries = 3
	// readTimeout bounds a request for blocks, which are on the disk of the peer that is asked.
	readTimeout = 10 * time.Second
	// sourceTimeout bounds a request for an input. Its owner may have it from a client behind a slow line, of which many tasks ask at the
	// same time. So this is as long as a task may run by default. A lost owner is noticed earlier, by its connection.
	sourceTimeout = 10 * time.Minute
	// sourceRequests is how many requests for inputs this peer has under way at one owner. Each holds a worker there until the client has
	// sent the bytes. A peer can always have 4 workers at another one, so its other calls get through.
	sourceRequests = 3
)

// Read reads ranges of blocks of one peer, and hands on their bytes in order: number i is that of the range.
// It has one request under way, of up to 1 MiB. The error is ErrGone if the peer does not have a block any
// more or cannot be reached.
func (b *Blocks) Read(ctx context.Context, peer chord.PeerID, run wire.RunID, ranges []wire.BlockRange, take func(i int, p []byte) error) error {
	return b.readAll(ctx, readTimeout, peer, run, ranges, take)
}

// readAll is Read with a limit for each request.
func (b *Blocks) readAll(ctx context.Context, limit time.Duration, peer chord.PeerID, run wire.RunID, ranges []wire.BlockRange, take func(i int, p []byte) error) error {
	next, done := 0, int64(0) // the first range that is not complete, and how much of it there is
	for {
		for next < len(ranges) && done == ranges[next].Size {
			next, done = next+1, 0
		}
		if next == len(ranges) {
			return nil
		}
		data, err := b.ask(ctx, limit, peer, run, remaining(ranges[next:], done))
		if err != nil {
			return err
		}
		if len(data) == 0 {
			return fmt.Errorf("%w: %s sent none of its bytes", ErrGone, b.mesh.FormatID(peer))
		}
		for len(data) > 0 && next < len(ranges) {
			part := data[:min(int64(len(data)), ranges[next].Size-done)]
			if len(part) > 0 {
				if err := take(next, part); err != nil {
					return err
				}
			}
			data, done = data[len(part):], done+int64(len(part))
			if done == ranges[next].Size {
				next, done = next+1, 0
			}
		}
	}
}

// ReadFull fills p with a part of one block.
func (b *Blocks) ReadFull(ctx context.Context, peer chord.PeerID, run wire.RunID, name wire.BlockName, p []byte, at int64) error {
	return b.fill(ctx, readTimeout, peer, run, name, p, at)
}

// ReadSource fills p with a part of an input, which the owner of the run has. It waits while this peer has sourceRequests under way there.
func (b *Blocks) ReadSource(ctx context.Context, owner chord.PeerID, run wire.RunID, name wire.BlockName, p []byte, at int64) error {
	if owner != b.mesh.Self.Peer {
		leave, err := b.enter(ctx, owner)
		if err != nil {
			return err
		}
		defer leave()
	}
	return b.fill(ctx, sourceTimeout, owner, run, name, p, at)
}

// line has the requests of this peer for inputs of one owner.
type line struct {
	slots chan struct{} // has a token for each that is under way
	users int           // requests that wait or are under way; Blocks.mu guards it
}

// enter waits until a request for an input of owner may begin. Call leave when it has ended.
func (b *Blocks) enter(ctx context.Context, owner chord.PeerID) (leave func(), err error) {
	b.mu.Lock()
	l := b.lines[owner]
	if l == nil {
		l = &line{slots: make(chan struct{}, sourceRequests)}
		b.lines[owner] = l
	}
	l.users++
	b.mu.Unlock()
	forget := func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		if l.users--; l.users == 0 {
			delete(b.lines, owner)
		}
	}
	select {
	case l.slots <- struct{}{}:
		return func() { <-l.slots; forget() }, nil
	case <-ctx.Done():
		forget()
		return nil, ctx.Err()
	}
}

func (b *Blocks) fill(ctx context.Context, limit time.Duration, peer chord.PeerID, run wire.RunID, name wire.BlockName, p []byte, at int64) error {
	if peer == b.mesh.Self.Peer {
		return b.readRange(ctx, run, name, p, at)
	}
	return b.readAll(ctx, limit, peer, run, []wire.BlockRange{{Name: name, At: at, Size: int64(len(p))}}, func(_ int, part []byte) error {
		p = p[copy(p, part):]
		return nil
	})
}

// remaining returns the next ranges to ask for, as far as one answer can have them. done bytes of the first
// are there.
func remaining(ranges []wire.BlockRange, done int64) []wire.BlockRange {
	var list []wire.BlockRange
	for size := int64(0); len(ranges) > 0 && size < ReplyBytes && len(list) < wire.MaxRanges; ranges = ranges[1:] {
		r := ranges[0]
		r.At, r.Size = r.At+done, r.Size-done
		list, size, done = append(list, r), size+r.Size, 0
	}
	return list
}

// ask sends one request. It repeats one that was not answered in time, since the peer may be busy.
func (b *Blocks) ask(ctx context.Context, limit time.Duration, peer chord.PeerID, run wire.RunID, ranges []wire.BlockRange) ([]byte, error) {
	if peer == b.mesh.Self.Peer {
		return b.read(ctx, run, ranges)
	}
	payload := wire.AppendBlocksRequest(nil, &wire.BlocksRequest{Run: run, Ranges: ranges})
	for try := 1; ; try++ {
		limited, cancel := rpc.WithPatience(ctx, limit)
		reply, err := mesh.Call(limited, b.mesh, peer, rpc.Header{Method: wire.MethodBlocks}, payload, wire.ParseBlocksReply)
		cancel()
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case err == nil && reply.Status == wire.BlocksFailed:
			return nil, errors.New(string(reply.Data))
		case err == nil && reply.Status == wire.BlocksGone:
			return nil, fmt.Errorf("%w from %s", ErrGone, b.mesh.FormatID(peer))
		case err == nil:
			return reply.Data, nil
		case errors.Is(err, rpc.ErrUnreachable) || try == readTries:
			return nil, fmt.Errorf("%w: %s does not answer: %s", ErrGone, b.mesh.FormatID(peer), mesh.Reason(err))
		}
		if !mesh.Sleep(ctx, time.Duration(try)*100*time.Millisecond) {
			return nil, ctx.Err()
		}
	}
}
