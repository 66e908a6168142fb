package blob

import (
	"encoding/hex"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Blobs stores values of any size, in chunks. Its methods may be called from any goroutine.
type Blobs struct {
	mesh    *mesh.Peer
	replica *replica.Local
	kv      *kv.Store

	ChunkTimes ChunkTimes

	inventories inventories
	chunkTime   atomic.Int64 // how long a chunk from another peer has taken lately, in nanoseconds
}

// New returns the blobs of a peer. If times is zero, it uses defaultChunkTimes.
func New(mesh *mesh.Peer, replica *replica.Local, kv *kv.Store, times ChunkTimes) *Blobs {
	if times == (ChunkTimes{}) {
		times = defaultChunkTimes
	}
	return &Blobs{mesh: mesh, replica: replica, kv: kv, ChunkTimes: times}
}

// Start collects chunks that no value needs, in the background, until the peer stops.
func (bl *Blobs) Start() { bl.mesh.Loop(bl.collect) }

// ChunkTimes are the ages by which uploads and the collector tell chunks in use from garbage. All
// peers of a ring must have the same. The doc of this package says why they are safe.
type ChunkTimes struct {
	Reuse  time.Duration // an upload relies on a chunk that it finds up to this age
	Commit time.Duration // an upload fails if one of its chunks is older than this
	Keep   time.Duration // the collector drops no chunk that is younger than this
	Sweep  time.Duration // mean time between two passes of the collector, and how long a reader has for a value that was replaced
}

// defaultChunkTimes are what all peers use, except in tests.
var defaultChunkTimes = ChunkTimes{Reuse: 12 * time.Hour, Commit: 18 * time.Hour, Keep: 24 * time.Hour, Sweep: time.Hour}

// chunkScope returns the prefix of the names of a value's chunks: SCOPE/, with the first half of the
// position of its key.
func chunkScope(key string) string {
	ns, name := store.SplitKey(key)
	at := store.Route(ns, name)
	return fmt.Sprintf("%x/", at[:16])
}

// ChunkName returns the name of a chunk of the value under key. It is a key in the namespace
// replica.ChunkNamespace.
func ChunkName(key string, h chunk.Hash) string { return chunkScope(key) + hex.EncodeToString(h[:]) }
