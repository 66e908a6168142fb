package replica

import (
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

const (
	// FullFor is for how long a peer gets no new copies after it had no room for one.
	FullFor = 10 * time.Minute
	// roomTimeout bounds the call that asks a peer for its room: others wait for the answers of all.
	roomTimeout = time.Second
	// shortageShown is for how long a peer tells others of a record that it had no room for.
	shortageShown = time.Minute
)

// Shortage remembers when this peer last refused a record because its disk or its quota was full.
// Its methods may be called from any goroutine.
type Shortage struct {
	disk *disk.Store // nil until it is open

	last     atomic.Int64 // Unix time in nanoseconds
	keptThen atomic.Int64
}

// Note takes in the result of storing a record.
func (r *Shortage) Note(err error) {
	if errors.Is(err, disk.ErrQuota) || errors.Is(err, disk.ErrFull) {
		r.keptThen.Store(r.kept())
		r.last.Store(time.Now().UnixNano())
	}
}

// Freed returns how many bytes fewer this peer keeps than when it last refused a record.
func (r *Shortage) Freed() int64 { return r.keptThen.Load() - r.kept() }

func (r *Shortage) kept() int64 {
	if r.disk == nil {
		return 0
	}
	return r.disk.Totals().Bytes
}

// Recently reports whether that was within shortageShown. If the wall clock was set back since, it was not.
func (r *Shortage) Recently() bool {
	return time.Since(time.Unix(0, r.last.Load())).Abs() < shortageShown
}

// votes reports whether this peer is a voter of any shard.
func (l *Local) votes() bool {
	for id := range l.Shards.All() {
		if l.Shards.Config(id).IsVoter(l.mesh.Self) {
			return true
		}
	}
	return false
}

// FullPeers remembers which other peers had no room for copies lately, so that shards do not choose
// them again and again. Its methods may be called from any goroutine.
type FullPeers struct {
	Noted func(store.Voter) // called with a peer that was not known to be full

	mu    sync.Mutex
	until map[store.Voter]time.Time
}

// Has reports whether a peer had no room lately.
func (f *FullPeers) Has(v store.Voter) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return time.Now().Before(f.until[v])
}

// Note remembers for the time FullFor that a peer has no room.
func (f *FullPeers) Note(v store.Voter) {
	now := time.Now()
	f.mu.Lock()
	old := f.until[v]
	maps.DeleteFunc(f.until, func(_ store.Voter, until time.Time) bool { return now.After(until) })
	if f.until == nil {
		f.until = make(map[store.Voter]time.Time)
	}
	f.until[v] = now.Add(FullFor)
	f.mu.Unlock()
	if now.After(old) {
		f.Noted(v)
	}
}

// ServeRoom tells how many more bytes this peer may keep. It says 0 after it lacked room, but only
// while it is no voter: a shard can choose another peer then, and a voter has to stay.
func (l *Local) ServeRoom(context.Context, *rpc.Request) ([]byte, error) {
	if (l.Shortage.Recently() || l.Disk.Room().Disk == 0) && !l.votes() {
		return wire.AppendRoom(nil, 0), nil
	}
	return wire.AppendRoom(nil, l.Disk.Room().Quota), nil
}

// AskRoom asks a peer how many more bytes it may keep.
func (l *Local) AskRoom(ctx context.Context, peer chord.PeerID) (int64, error) {
	if peer == l.mesh.Self.Peer {
		return l.Disk.Room().Quota, nil
	}
	ctx, cancel := context.WithTimeout(ctx, roomTimeout)
	defer cancel()
	return mesh.Call(ctx, l.mesh, peer, rpc.Header{Method: wire.MethodRoom}, nil, wire.ParseRoom)
}
