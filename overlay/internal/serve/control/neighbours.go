package control

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/blob"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
	"github.com/chorus-net/chorus/store"
)

// Store is what handlers need of the store of keys, beyond Calls. Package kv implements it.
type Store interface {
	Reader
	Shards
	Sample(ctx context.Context, at chord.PeerID, r wire.SampleRequest) ([]wire.Sample, error)
}

// Reader reads and lists keys.
type Reader interface {
	LookUp(ctx context.Context, ns, name string, level store.Level) (client.Record, error)
	NewKeyIterator(prefix, after string, page int) *kv.KeyIterator
	ListInputs(ctx context.Context, prefix string) ([][]byte, error)
	IsOrdered(ctx context.Context, name string) bool
}

// Shards tells which shards there are, and who their voters are.
type Shards interface {
	ShardsOfBank(bank int) []store.ShardID
	FirstConfigs(ctx context.Context, bank int) ([]store.Config, error)
	ConfigOf(ctx context.Context, id store.ShardID) (store.Config, error)
	LearnConfig(id store.ShardID, had, c store.Config)
}

// Blobs moves large values chunk by chunk. Package blob implements it.
type Blobs interface {
	Uploader
	Downloader
}

// Uploader has the steps of an upload.
type Uploader interface {
	Begin(ctx context.Context, key string, opts []client.PutOption) (begun client.Begun, err error)
	PutChunk(ctx context.Context, c blob.Chunk, w client.Level) (client.Kept, error)
	Commit(ctx context.Context, up *client.Upload, opts []client.PutOption) (client.Receipt, error)
}

// Downloader has the steps of a download.
type Downloader interface {
	Open(ctx context.Context, key string, opts []client.GetOption) (client.Record, []byte, error)
	GetChunk(ctx context.Context, key string, h chunk.Hash, size int) ([]byte, error)
}

// Jobs is what handlers need of the scheduler, beyond Calls. Package job implements it.
type Jobs interface {
	Submitter
	Backlog
}

// Submitter starts jobs for guests, and jobs whose inputs come in several calls.
type Submitter interface {
	SubmitAs(ctx context.Context, spec client.JobSpec, by chord.PeerID) (compute.ID, error)
	CreateInputs() (*job.InputFile, error)
	SubmitKept(ctx context.Context, spec client.JobSpec, kept *job.KeptInputs, by chord.PeerID) (id compute.ID, err error)
}

// Backlog tells how many tasks of a job are left.
type Backlog interface {
	Look(ctx context.Context, read func(*compute.Scheduler)) error
	DurableLeft(id compute.ID) int
}

// Access lets peers into a closed ring, and puts them out. Package access implements it.
type Access interface {
	IsClosed() bool
	HasRingKey() bool
	Invite(ctx context.Context, spec client.InviteSpec) (client.Invitation, error)
	Revoke(ctx context.Context, peer string) (client.Revoked, error)
	RotateKey(ctx context.Context, overlap time.Duration) (client.Rotation, error)
}

// Reporter makes the reports that are not among Calls. Package report implements it.
type Reporter interface {
	Overview(ctx context.Context) (client.Overview, error)
	Runs(ctx context.Context, spec client.RunsSpec) ([]client.PeerRuns, error)
	Ping(ctx context.Context, peer string) (client.Pong, error)
}

// Relay hands a call on to a member, if this peer is a guest. Package guest implements it.
type Relay interface {
	Relay(ctx context.Context, req *rpc.Request) ([]byte, error)
}

// Snapshots reads the ring for backups, and restores them. Package backup implements it.
type Snapshots interface {
	Exporter
	Restorer
	Stager
	Run(ctx context.Context, in wire.ControlRun) (wire.ControlRun, error)
}

// Exporter reads a backup page by page.
type Exporter interface {
	AskExport(ctx context.Context, to store.Voter, id store.ShardID, by replica.CallOptions, q wire.ExportRequest) (wire.ExportReply, error)
	GatherPage(ctx context.Context, id store.ShardID, prefix, after string) (wire.ExportReply, error)
	GatherKey(ctx context.Context, id store.ShardID, full string) (wire.ExportReply, error)
	Ordered(ctx context.Context) (names []string, logs map[int][]byte, err error)
	OrderedPage(ctx context.Context, in wire.ControlBackupOrdered) (next wire.ControlBackupOrdered, block []byte, err error)
}

// Restorer restores a backup block by block.
type Restorer interface {
	RestoreRecords(ctx context.Context, in wire.ControlRestoreBlock, body []byte) (client.Restored, error)
	RestoreChunk(ctx context.Context, c backupfmt.Chunk, first bool) error
	RestoreOrdered(ctx context.Context, in wire.ControlRestoreBlock, body []byte) (done client.Restored, err error)
}

// Stager restores an ordered namespace, so that all its keys appear at once.
type Stager interface {
	BeginNamespace(ctx context.Context, in wire.ControlRestoreNamespace) (wire.ControlRestoreNamespace, error)
	RestoreKeys(ctx context.Context, in wire.ControlRestoreNamespace, body []byte) (client.Restored, error)
	PublishNamespace(ctx context.Context, in wire.ControlRestoreNamespace) (bool, error)
}

// Locks carries out the calls about locks of ordered namespaces. It is package ordered.
type Locks interface {
	Lock(ctx context.Context, in wire.ControlLock, value []byte) (now wire.ControlLocked, holder []byte, err error)
	Leader(ctx context.Context, in wire.ControlLeader) (now wire.ControlLed, value []byte, err error)
	Guard(ctx context.Context, in wire.ControlGuard) error
	GuardList(ctx context.Context, ns string) ([]wire.ControlGuard, error)
	BackedUp(ctx context.Context, ns string) (bool, error)
}
