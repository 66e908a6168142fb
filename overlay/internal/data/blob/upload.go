package blob

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// PutStream does the work of Node.PutStream, where it is documented.
func (bl *Blobs) PutStream(ctx context.Context, key string, r io.Reader, opts ...client.PutOption) (client.Receipt, error) {
	if o := client.NewPutOptions(opts...); o.Exact {
		r = chunk.Exactly(r, o.Size)
	}
	// A value that fits into one record is stored as one.
	head, whole, err := chunk.Head(r, store.MaxValue)
	switch {
	case err != nil:
		return client.Receipt{}, fmt.Errorf("put %q: %w", key, err)
	case whole:
		return bl.kv.Put(ctx, key, head, opts...)
	}
	up := client.Upload{Key: key, Level: client.NewPutOptions(opts...).W}
	begun, err := bl.Begin(ctx, key, opts)
	if err != nil {
		return client.Receipt{}, err
	}
	up.Manifest, err = chunk.Cut(ctx, io.MultiReader(bytes.NewReader(head), r), chunk.Window, func(ctx context.Context, h chunk.Hash, data []byte) error {
		return up.Store(h, func() (client.Kept, error) {
			return bl.PutChunk(ctx, Chunk{Key: key, Hash: h, Data: data, New: begun.New}, up.Level)
		})
	})
	if errors.Is(err, chunk.ErrTooLarge) {
		return client.Receipt{}, mesh.ValueTooLarge(key, fmt.Sprintf("more than %d", int64(chunk.MaxValue)), chunk.MaxValue)
	}
	if err != nil {
		return client.Receipt{}, bl.mesh.OrClosed(err)
	}
	return bl.Commit(ctx, &up, opts)
}

// Begin starts an upload of a value under key. It writes the note "_large/KEY" before the first chunk
// is stored, so that the collector looks after the chunks if the upload is cut short. It refuses a
// value that may not be written, or for which there is no room.
//
// The note stays for as long as there are chunks of KEY. So if there was none, no chunk needs to be asked for.
func (bl *Blobs) Begin(ctx context.Context, key string, opts []client.PutOption) (begun client.Begun, err error) {
	ns, name := store.SplitKey(key)
	if err := mesh.CheckKey(ns, name); err != nil {
		return begun, err
	}
	if err := bl.kv.Owned.MayWrite(ctx, ns); err != nil {
		return begun, err // now, not when all chunks are stored and the manifest is refused
	}
	o := client.NewPutOptions(opts...)
	if o.W == client.LevelSloppy {
		return begun, kv.SloppyLarge(key)
	}
	level, _, err := bl.kv.WriteOptions(ctx, ns, o)
	if err != nil {
		return begun, fmt.Errorf("put %q: %w", key, err)
	}
	if len(replica.LargeNamespace)+1+len(key) > store.MaxKey {
		return begun, &client.Error{
			Code:    client.CodeKeyTooLong,
			Message: fmt.Sprintf("key %.40q: %d bytes, the limit is %d for a value of this size", key, len(key), store.MaxKey-len(replica.LargeNamespace)-1),
		}
	}
	if o.Size > chunk.MaxValue {
		return begun, mesh.ValueTooLarge(key, strconv.FormatInt(o.Size, 10), chunk.MaxValue)
	}
	if o.Size > 0 {
		if err := bl.checkRoom(ctx, key, o.Size, level); err != nil {
			return begun, err
		}
	}
	if level == store.LevelOne {
		// While a quorum has the note, the namespace cannot be given another number of replicas. That would put
		// the manifest into another shard than the collector expects.
		level = store.LevelQuorum
	}
	bl.inventories.drop(key)
	if _, err := bl.kv.LookUp(ctx, replica.LargeNamespace, key, store.LevelQuorum); errors.Is(err, client.ErrNotFound) {
		begun.New = true
	}
	_, err = bl.kv.Write(ctx, ns, store.Record{Namespace: replica.LargeNamespace, Key: key, Position: store.Route(replica.LargeNamespace, key)}, level)
	return begun, err
}

// Chunk is a part of the value under Key.
type Chunk struct {
	Key  string
	Hash chunk.Hash // of Data
	Data []byte
	New  bool // the value has no chunks yet, as Begin told
}

// PutChunk stores a chunk. It does not store one that as many voters hold as the level asks for, in a version that is young
// enough to rely on.
func (bl *Blobs) PutChunk(ctx context.Context, c Chunk, w client.Level) (client.Kept, error) {
	key, data := c.Key, c.Data
	ns, _ := store.SplitKey(key)
	level, _, err := bl.kv.WriteOptions(ctx, ns, client.PutOptions{W: w, Forever: true})
	if err != nil {
		return client.Kept{}, fmt.Errorf("put %q: %w", key, err)
	}
	if len(data) < 1 || len(data) > chunk.Size {
		return client.Kept{}, mesh.Usage("put %q: a chunk of %d bytes", key, len(data))
	}
	if _, err := bl.kv.Settings.Get(ctx, ns); err != nil { // locateChunk says why they must be known
		return client.Kept{}, fmt.Errorf("put %q: %w", key, err)
	}
	name := ChunkName(key, c.Hash)
	if !c.New {
		if v := bl.chunkHeld(ctx, key, c.Hash, level); !v.IsZero() {
			return client.Kept{Version: v.String(), Reused: true}, nil
		}
	}
	rec := store.Record{Namespace: replica.ChunkNamespace, Key: name, Position: store.Route(replica.ChunkNamespace, name), Value: data}
	for t := (tries{}); ; {
		once, cancel := rpc.WithPatience(ctx, mesh.OpTimeout)
		r, err := bl.kv.Write(once, ns, rec, level)
		cancel()
		if err == nil {
			return client.Kept{Version: r.Version}, nil
		}
		// It does no harm to store a chunk twice. A timeout is worth another try, too: the disks may only be busy.
		again := errors.Is(err, client.ErrQuorum) || errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil
		if !again || !t.again(ctx, bl.mesh, bl.configAt(ctx, ns, rec.Position)) {
			return client.Kept{}, fmt.Errorf("put %q: store a chunk: %w", key, err)
		}
	}
}

// configAt returns the configuration of the shard with a position, as far as this peer knows it. ns decides the number of replicas.
func (bl *Blobs) configAt(ctx context.Context, ns string, at chord.ID) store.Config {
	return bl.replica.Shards.Config(bl.kv.ShardOf(ctx, ns, at))
}

// Commit makes the chunks of an upload visible as the value of its key, by writing the manifest.
//
// It fails if the oldest chunk is older than ChunkTimes.Commit, before or after a quorum has the
// manifest. The collector drops no chunk that is younger than ChunkTimes.Keep. So whenever it judges a
// chunk of this upload, it finds the manifest.
func (bl *Blobs) Commit(ctx context.Context, up *client.Upload, opts []client.PutOption) (client.Receipt, error) {
	bl.inventories.drop(up.Key)
	oldest, err := store.ParseVersion(up.Oldest)
	if err != nil || len(up.Manifest.Hashes) == 0 {
		return client.Receipt{}, mesh.Usage("put %q: commit of an upload without chunks", up.Key)
	}
	if age := time.Since(oldest.Time()); age > bl.ChunkTimes.Commit {
		return client.Receipt{}, tooSlow(up.Key, age)
	}
	opts = append(slices.Clip(opts), client.WithSize(up.Manifest.Size))
	ns, name := store.SplitKey(up.Key)
	var r client.Receipt
	for t := (tries{}); ; {
		r, err = bl.kv.PutRecord(ctx, up.Key, store.Record{Value: up.Manifest.AppendTo(nil), Large: true}, opts)
		if !errors.Is(err, client.ErrQuorum) || !t.stalled(bl.mesh, bl.configAt(ctx, ns, store.Route(ns, name))) || !mesh.Sleep(ctx, chunkPause) {
			break
		}
	}
	if err != nil {
		return client.Receipt{}, err
	}
	if age := time.Since(oldest.Time()); age > bl.ChunkTimes.Commit {
		return client.Receipt{}, tooSlow(up.Key, age) // the write itself took hours, as on a suspended machine
	}
	r.Bytes, r.Chunks, r.Reused = up.Manifest.Size, len(up.Manifest.Hashes), up.Reused
	return r, nil
}

// tooSlow returns the error of an upload whose first chunks are too old to rely on.
func tooSlow(key string, age time.Duration) error {
	return &client.Error{
		Code:    client.CodeTimeout,
		Message: fmt.Sprintf("put %q: its first chunk was stored %v ago, which is too long for it to be kept for certain", key, age.Round(time.Minute)),
		Fix:     "the same command again: it stores anew what is old, and nothing else",
	}
}
