package blob

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// GetStream does the work of Node.GetStream, where it is documented.
func (bl *Blobs) GetStream(ctx context.Context, key string, opts ...client.GetOption) (*client.Stream, error) {
	rec, value, err := bl.Open(ctx, key, opts)
	if err != nil {
		return nil, err
	}
	if !rec.Large {
		return &client.Stream{Reader: chunk.NewBytesReader(ctx, value), Record: rec}, nil
	}
	m, err := chunk.ParseManifest(value)
	if err != nil {
		return nil, damaged(key, err)
	}
	r := chunk.NewReader(ctx, m, chunk.Window, func(ctx context.Context, i int) ([]byte, error) {
		from, to := m.Span(i)
		return bl.GetChunk(ctx, key, m.Hashes[i], int(to-from))
	})
	return &client.Stream{Reader: r, Record: rec}, nil
}

// Open reads the record of a key. It returns the record without its value and, beside it, the value
// or, if the value is large, the encoded manifest.
func (bl *Blobs) Open(ctx context.Context, key string, opts []client.GetOption) (client.Record, []byte, error) {
	ns, name := store.SplitKey(key)
	if err := mesh.CheckKey(ns, name); err != nil {
		return client.Record{}, nil, err
	}
	level, err := bl.kv.ReadLevel(ctx, ns, client.NewGetOptions(opts...))
	if err != nil {
		return client.Record{}, nil, fmt.Errorf("get %q: %w", key, err)
	}
	rec, err := bl.kv.Read(ctx, ns, name, level)
	if err != nil {
		return client.Record{}, nil, err
	}
	value := rec.Value
	rec.Value = nil
	if rec.Large {
		m, err := chunk.ParseManifest(value)
		if err != nil {
			return client.Record{}, nil, damaged(key, err)
		}
		rec.Size = m.Size
	}
	return rec, value, nil
}

// locateChunk finds the shard of a chunk of the value under key. It needs the settings of the key's
// namespace, since they say how many replicas there are, and so in which shard the chunk is. No
// replica could correct a wrong guess.
func (bl *Blobs) locateChunk(ctx context.Context, verb, key, name string) (*kv.Location, error) {
	ns, _ := store.SplitKey(key)
	if _, err := bl.kv.Settings.Get(ctx, ns); err != nil {
		return nil, fmt.Errorf("%s %q: %w", verb, key, err)
	}
	return bl.kv.Locate(ctx, verb, ns, key, store.Route(replica.ChunkNamespace, name))
}

// GetChunk returns a chunk of the value under key. It takes the chunk from any replica whose bytes
// match the hash.
func (bl *Blobs) GetChunk(ctx context.Context, key string, h chunk.Hash, size int) (_ []byte, err error) {
	defer bl.kv.Metrics.End("get", bl.kv.Metrics.Begin(), &err)
	name := ChunkName(key, h)
	p, err := bl.locateChunk(ctx, "get", key, name)
	if err != nil {
		return nil, err
	}
	shard, c := p.Shard, p.Config
	for t, silent := (tries{}), false; ; { // a newer configuration does not count as a try
		s := chunkSearch{blobs: bl, shard: shard, name: name, hash: h, size: size}
		data, newer := s.run(ctx, c)
		switch {
		case data != nil:
			return data, nil
		case bl.mesh.Ctx.Err() != nil:
			return nil, client.ErrClosed
		case ctx.Err() != nil:
			return nil, ctx.Err()
		}
		// The shard may have moved to other replicas meanwhile. They are asked at once.
		found := newer.Epoch > c.Epoch
		if !found {
			newer, found = bl.kv.NewerConfig(ctx, shard, c)
		}
		if found {
			bl.kv.LearnConfig(shard, c, newer)
			c = newer
			continue
		}
		silent = silent || s.timedOut || t.stalled(bl.mesh, c)
		if s.missing || s.lost != nil || !silent || !t.again(ctx, bl.mesh, c) {
			return nil, s.failed(key)
		}
	}
}

// chunkSearch asks the replicas of a chunk for it.
type chunkSearch struct {
	blobs    *Blobs
	shard    store.ShardID
	name     string
	hash     chunk.Hash
	size     int
	reasons  []string // for each replica without the chunk, what was wrong
	missing  bool     // all replicas answered, and none has the chunk
	lost     error    // the refusal of a replica that knows that none has a good copy
	timedOut bool     // some replicas did not answer in time

	progress rpc.Progress // of the search's context
	moved    atomic.Int64 // when the chunk was last said to be on its way, in Unix nanoseconds
}

// Moved implements rpc.Progress.
func (s *chunkSearch) Moved() {
	s.moved.Store(time.Now().UnixNano())
	s.progress.Moved()
}

// coming reports whether the chunk is on its way, and no slower than others. A second copy would then only take up the line.
func (s *chunkSearch) coming(asked time.Time) bool {
	usual := time.Duration(s.blobs.chunkTime.Load())
	return time.Since(time.Unix(0, s.moved.Load())) < rpc.Grace && (usual == 0 || time.Since(asked) < rpc.Grace+4*usual)
}

// failed returns the error of a search that ended without the chunk.
func (s *chunkSearch) failed(key string) error {
	if s.lost != nil {
		return kv.LostError("get", key, s.lost)
	}
	why := strings.Join(s.reasons, "; ")
	if s.missing {
		return damaged(key, fmt.Errorf("no replica has chunk %x of it: %s", s.hash[:4], why))
	}
	return mesh.QuorumLost("get", key, fmt.Sprintf("no replica with chunk %x of it answered: %s", s.hash[:4], why))
}

// chunkAnswer is what one replica said.
type chunkAnswer struct {
	from    store.Voter
	data    []byte
	missing bool         // the replica has no such chunk, or a damaged one
	newer   store.Config // sent with a refusal: the replica's own configuration
	err     error
}

// run asks the members of c until one has the chunk: the nearest first, and the next one when one
// fails or is slow. If none has the chunk, it returns the newest configuration that they know.
func (s *chunkSearch) run(ctx context.Context, c store.Config) (data []byte, newer store.Config) {
	ctx, cancel := rpc.WithPatience(ctx, mesh.OpTimeout)
	defer cancel()
	s.progress = rpc.ProgressOf(ctx)
	members := slices.Clone(c.Members())
	slices.SortStableFunc(members, func(a, b store.Voter) int { return s.blobs.mesh.RankByRTT(a) - s.blobs.mesh.RankByRTT(b) })
	answers := make(chan chunkAnswer, len(members))
	asked, waiting := 0, 0                                            // how many members were asked, and how many of them have yet to answer
	slow := time.NewTicker(s.blobs.mesh.HedgeAfter(c) + chunkPause/4) // a chunk takes longer than a round trip
	defer slow.Stop()
	s.missing = true
	var lastAsked time.Time
	for more := true; ; {
		// Each turn asks one more member: at the start, after a failure, and when the others are slow.
		if more && asked < len(members) {
			to := members[asked]
			asked, lastAsked = asked+1, time.Now()
			if s.blobs.mesh.Group.Start(func() { answers <- s.ask(ctx, to, c) }) {
				waiting++
			}
		}
		if waiting == 0 {
			return nil, newer
		}
		select {
		case a := <-answers:
			waiting, more = waiting-1, true
			// The first good answer wins. The others are cancelled when this function returns.
			switch {
			case a.err == nil && a.data != nil:
				return a.data, newer
			case a.newer.Epoch > newer.Epoch:
				newer = a.newer
			}
			if errors.Is(a.err, replica.ErrLost) {
				s.lost = a.err
			}
			s.missing = s.missing && a.missing
			s.timedOut = s.timedOut || mesh.TimedOut(a.err)
			s.reasons = append(s.reasons, fmt.Sprintf("%s %v", s.blobs.mesh.FormatID(a.from.Peer), a.err))
		case <-slow.C:
			more = !s.coming(lastAsked)
		case <-ctx.Done():
			s.missing, s.timedOut = false, true
			s.reasons = append(s.reasons, fmt.Sprintf("%d of %d replicas did not answer in time", waiting, len(members)))
			return nil, newer
		}
	}
}

// ask asks one replica, and checks its answer.
func (s *chunkSearch) ask(ctx context.Context, to store.Voter, c store.Config) (a chunkAnswer) {
	a.from = to
	began := time.Now()
	by := replica.CallOptions{Config: c, Push: true, Until: began.Add(mesh.OpTimeout), Progress: s}
	var r store.ReadReply
	if r, a.err = s.blobs.replica.AskRead(ctx, to, s.shard, by, replica.ChunkNamespace, s.name); a.err != nil {
		return a
	}
	if usual := &s.blobs.chunkTime; to.Peer != s.blobs.mesh.Self.Peer { // it rises at once, and falls slowly
		usual.Store(max(int64(time.Since(began)), usual.Load()*7/8))
	}
	a.newer = r.Config
	switch {
	case r.Status != store.StatusOK:
		a.err = fmt.Errorf("answered %s", r.Status)
	case len(r.Record) == 0:
		a.err = errors.New("has none")
		a.missing = true
	default:
		a.data, a.err = s.check(r.Record)
		a.missing = a.err != nil
	}
	if errors.Is(a.err, chunk.ErrMismatch) {
		s.blobs.mesh.Log.Warn("a chunk at a replica does not match its hash", "peer", s.blobs.mesh.FormatID(to.Peer), "key", s.name)
	}
	return a
}

// check returns the chunk that a record holds, if its bytes match the hash.
func (s *chunkSearch) check(record []byte) ([]byte, error) {
	v, err := store.OpenRecord(record)
	if err == nil {
		err = v.Verify()
	}
	if err != nil {
		return nil, err
	}
	if v.Tombstone() || !v.Is(replica.ChunkNamespace, s.name) {
		return nil, errors.New("has none")
	}
	return v.Value(), chunk.Check(s.hash, s.size, v.Value())
}

// damaged returns the error of a large value that cannot be put together.
func damaged(key string, why error) error {
	return &client.Error{
		Code:    client.CodeValueDamaged,
		Message: fmt.Sprintf("get %q: %v", key, why),
		Fix:     "peer ring (to see who is missing), or store the value again",
	}
}
