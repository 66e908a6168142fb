package repair

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// AskLearn tells a member of a decided configuration. The answer says by which configuration the
// member goes then, and from which voters it has everything.
func (p *Repairer) AskLearn(ctx context.Context, to store.Voter, info store.ShardInfo) (store.ShardInfo, error) {
	if to == p.mesh.Self {
		return p.Learn(ctx, info)
	}
	infos, err := mesh.Call(ctx, p.mesh, to.Peer, replica.ShardHeader(wire.MethodLearn, info.Shard, replica.CallOptions{Config: info.Config}), wire.AppendShardInfos(nil, []store.ShardInfo{info}), wire.ParseShardInfos)
	if err != nil {
		return store.ShardInfo{}, err
	}
	if len(infos) != 1 || infos[0].Shard != info.Shard {
		return store.ShardInfo{}, fmt.Errorf("learn: %w", store.ErrBadPeer)
	}
	return infos[0], nil
}

// Progress is how far this peer has caught up with a shard, as a member of one configuration.
type Progress struct {
	epoch   uint64                 // the configuration's
	From    []store.Voter          // voters of which this peer has everything
	Reached map[store.Voter]string // of other voters: the full key up to which everything is here
	Running bool                   // a goroutine is at it
	Done    chan struct{}          // closed when that goroutine ends
}

// NewProgress returns the progress of a member that has yet to begin.
func NewProgress(c store.Config) *Progress {
	return &Progress{epoch: c.Epoch, Reached: make(map[store.Voter]string)}
}

// Synced returns the voters of which this peer has everything, if it caught up under the
// configuration c.
func (p *Repairer) Synced(id store.ShardID, c store.Config) []store.Voter {
	p.mu.Lock()
	defer p.mu.Unlock()
	if k := p.progress[id]; k != nil && k.epoch == c.Epoch {
		return slices.Clone(k.From)
	}
	return nil
}

// CatchUp starts to catch up in the background, if c makes this peer a new member and nothing is
// under way yet.
func (p *Repairer) CatchUp(id store.ShardID, c store.Config) {
	if c.SyncSources(p.mesh.Self) == 0 {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	k := p.progress[id]
	// Progress under an older configuration does not count: its voters were others.
	if k == nil || k.epoch != c.Epoch {
		k = NewProgress(c)
		p.progress[id] = k
	}
	if k.Running || c.Synced(p.mesh.Self, k.From) {
		return
	}
	k.Done = make(chan struct{})
	k.Running = p.mesh.Group.Start(func() { p.SyncFromVoters(id, c, k) })
}

// awaitTimeout is how long Await waits at most.
const awaitTimeout = 250 * time.Millisecond

// Await waits for a catch-up that is under way, for awaitTimeout at the most. The leader asks new
// voters how far they are. If there is little to copy, the first answer can say that it is done.
func (p *Repairer) Await(ctx context.Context, id store.ShardID) {
	p.mu.Lock()
	k := p.progress[id]
	if k == nil || !k.Running {
		p.mu.Unlock()
		return
	}
	done := k.Done // the next one that runs has another
	p.mu.Unlock()
	t := time.NewTimer(awaitTimeout)
	defer t.Stop()
	select {
	case <-done:
	case <-t.C:
	case <-ctx.Done():
	}
}

// SyncFromVoters pulls the shard from one voter after the other, until the configuration has enough
// of them.
func (p *Repairer) SyncFromVoters(id store.ShardID, c store.Config, k *Progress) {
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		k.Running = false
		close(k.Done)
	}()
	for _, v := range c.Voters {
		if v == p.mesh.Self || slices.Contains(p.Synced(id, c), v) {
			continue
		}
		// A pull that was cut off goes on where it was. It misses nothing: writes of former epochs were there before the
		// first pull began, and later ones are written to a quorum of the new voters.
		reached, err := p.Pull(p.mesh.Ctx, NewSource(id, c, v), k.Reached[v], false)
		k.Reached[v] = reached
		if err != nil {
			level := slog.LevelDebug
			if errors.Is(err, store.ErrSkew) {
				level = slog.LevelWarn // somebody has to set a clock right
			}
			p.mesh.Log.Log(p.mesh.Ctx, level, "catch up", "shard", id, "peer", p.mesh.FormatID(v.Peer), "err", err)
			continue
		}
		p.mu.Lock()
		k.From = append(k.From, v)
		enough := c.Synced(p.mesh.Self, k.From)
		p.mu.Unlock()
		if enough {
			return
		}
	}
}

// Learn answers AskLearn: it takes in a decided configuration, and tells how far this peer has
// caught up under the newest one that it knows.
func (p *Repairer) Learn(ctx context.Context, info store.ShardInfo) (store.ShardInfo, error) {
	if err := p.replica.Server.Learn(ctx, info.Shard, info.Config); err != nil {
		return store.ShardInfo{}, err
	}
	c := p.replica.Shards.Config(info.Shard)
	p.CatchUp(info.Shard, c)
	p.Await(ctx, info.Shard)
	info = store.ShardInfo{Shard: info.Shard, Config: c}
	if c.Stable() || p.HasLog(info.Shard, c) {
		info.Synced = p.Synced(info.Shard, c)
	}
	return info, nil
}
