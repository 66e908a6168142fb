package report

import (
	"context"
	"time"

	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/data/table"
	"github.com/chorus-net/chorus/overlay/internal/member/access"
	"github.com/chorus-net/chorus/overlay/internal/member/clone"
	"github.com/chorus-net/chorus/overlay/internal/member/ring"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Ring is this peer's part in the ring. Package ring implements it.
type Ring interface {
	RingState
	RingLookups
}

// RingState tells how the Chord core fares.
type RingState interface {
	Agreement(ctx context.Context) (agree, of int, differ []chord.PeerID, err error)
	Look(ctx context.Context, read func(*chord.Ring)) error
	Stats() ring.Stats
}

// RingLookups looks up positions.
type RingLookups interface {
	Lookup(ctx context.Context, target chord.ID) (chord.LookupResult, error)
	HasPlain() bool
	LookupPlain(ctx context.Context, target chord.ID) (chord.LookupResult, error)
}

// Repairer tells which replicas lack records, and compares them on request. Package repair implements it.
type Repairer interface {
	Lacking(id store.ShardID, c store.Config) (keys int, all bool)
	IsBehind(id store.ShardID, c store.Config) bool
	IsDamaged(id store.ShardID) bool
	Kick()
}

// Store is what reports need of the store of keys. Package kv implements it.
type Store interface {
	Locator
	Replicas(id store.ShardID) int
	CountHints() int
}

// Locator finds the shard of a key, and its replicas.
type Locator interface {
	ShardOf(ctx context.Context, placedBy string, at chord.ID) store.ShardID
	IsOrdered(ctx context.Context, name string) bool
	OrderedShard(ctx context.Context, name string) (store.ShardID, error)
	LocateIn(ctx context.Context, verb, key string, id store.ShardID) (*kv.Location, error)
}

// Logs tells how the logs of ordered namespaces are. Package ordered implements it.
type Logs interface {
	LogContents
	Examine(ctx context.Context) []wire.LogReport
	LastIndex(ctx context.Context, id store.ShardID, member store.Voter) (index uint64, ok bool)
	Glance() []ordered.Glance
}

// LogContents tells what the logs hold at this peer.
type LogContents interface {
	Held(id store.ShardID, names int) (keys int, some []string)
	Locals() []ordered.Local
}

// Tables tells how the tables are that this peer keeps, and what it has done with them. Package table implements it.
type Tables interface {
	ExamineReplica(ctx context.Context, name string, read func(mvcc.Range) (mvcc.RangeResult, error)) (client.TableInfo, bool)
	Stats() table.Stats
}

// Placement tells which shards move, and what holds them up. Package placement implements it.
type Placement interface {
	Forgetting
	AtRest(id store.ShardID) bool
	Unavailable(shards map[store.ShardID]wire.ShardReport) *client.Unavailable
	GCBlockers() (waiting int, blockers []client.Blocker)
}

// Forgetting tells which peers the operator has given up.
type Forgetting interface {
	ForgottenVoters() []store.Voter
	Forces() (forced []client.ForcedPeer, shards int)
}

// Tasks tells what the scheduler and its workers do. Package job implements it.
type Tasks interface {
	Look(ctx context.Context, read func(*compute.Scheduler)) error
	Stats() job.Stats
	Functions() []string
	Slots() int
}

// Access is what reports need of access control. Package access implements it.
type Access interface {
	Pass
	Admission
}

// Pass tells about this peer's own pass. Only a peer of a closed ring has a Right and a Standing.
type Pass interface {
	IsClosed() bool
	Right() (right passes.Right, expires time.Time)
	Standing() access.Standing
	CanInvite() bool
}

// Admission tells who was let into the ring, and who was put out.
type Admission interface {
	Guests() []client.Guest
	Revoked(key passes.Key) bool
	DecreesDiffer(ctx context.Context, peer chord.PeerID) bool
}

// Twins tells which identities answered from two places. Package clone implements it.
type Twins interface {
	Sightings() map[chord.PeerID]clone.Sighting
}
