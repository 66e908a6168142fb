package calls

import (
	"context"
	"io"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/data/watch"
	"github.com/chorus-net/chorus/overlay/internal/work/steps"
)

// Ordered serves the keys of ordered namespaces. Package ordered implements it.
type Ordered interface {
	Keys
	Serves(ctx context.Context, key string) bool
	Txn(ctx context.Context, t client.Txn) (client.TxnResult, error)
	List(ctx context.Context, ns, prefix, after string, limit int) (keys []string, err error)
	Watch(ctx context.Context, spec client.WatchSpec) (*ordered.Watch, error)
}

// Keys reads and writes single keys.
type Keys interface {
	Get(ctx context.Context, key string, opts ...client.GetOption) (client.Record, error)
	Put(ctx context.Context, key string, value []byte, opts ...client.PutOption) (client.Receipt, error)
	Delete(ctx context.Context, key string, opts ...client.PutOption) (client.Receipt, error)
}

// Store serves all other keys, registers, and the settings of namespaces. Package kv implements it.
type Store interface {
	Keys
	Registers
	Namespaces
	List(ctx context.Context, prefix, after string, limit int) ([]string, error)
	BankMapOf(ctx context.Context, prefix string) (kv.BankMap, error)
}

// Registers reads and changes registers.
type Registers interface {
	ReadRegister(ctx context.Context, key string) (client.Register, error)
	Registers(ctx context.Context, prefix, after string, limit int) ([]client.Register, error)
	CompareAndSwap(ctx context.Context, key string, version uint64, value []byte) (client.Register, error)
	SetRegister(ctx context.Context, key string, version uint64, value []byte, opts ...client.PutOption) (client.Register, error)
	DeleteRegister(ctx context.Context, key string, version uint64) error
	Update(ctx context.Context, key string, change func(old []byte, exists bool) ([]byte, error), opts ...client.PutOption) (client.Register, error)
	Count(ctx context.Context, key string, by int64) (int64, error)
}

// Namespaces reads and changes the settings of namespaces, and lets others write in an owned one.
type Namespaces interface {
	Namespace(ctx context.Context, name string) (client.Namespace, error)
	Namespaces(ctx context.Context, after string, limit int) ([]client.Namespace, error)
	SetNamespace(ctx context.Context, ns client.Namespace) (client.Receipt, error)
	ChangeNamespace(ctx context.Context, ns client.Namespace, settings ...string) (client.Receipt, error)
	Grant(ctx context.Context, spec client.GrantSpec) (client.Grant, error)
}

// Blobs reads and writes values of any size. Package blob implements it.
type Blobs interface {
	GetStream(ctx context.Context, key string, opts ...client.GetOption) (*client.Stream, error)
	PutStream(ctx context.Context, key string, r io.Reader, opts ...client.PutOption) (client.Receipt, error)
}

// Driver runs jobs. Package job implements it.
type Driver interface {
	JobParts
	Submit(ctx context.Context, spec client.JobSpec) (string, error)
	Job(ctx context.Context, id string) (client.Job, error)
	Jobs(ctx context.Context) ([]client.Job, error)
	Wait(ctx context.Context, id string) (client.Job, error)
	CancelJob(ctx context.Context, id string) error
}

// JobParts reads a large job part by part.
type JobParts interface {
	JobPart(ctx context.Context, q client.JobQuery) (client.JobPart, error)
	WaitPart(ctx context.Context, q client.JobQuery) (client.JobPart, error)
	ResultsPart(ctx context.Context, q client.ResultsQuery) (client.ResultsPart, error)
}

// Placement gives up peers that will not come back. Package placement implements it.
type Placement interface {
	PlanForget(ctx context.Context, peers ...string) (client.ForgetPlan, error)
	Forget(ctx context.Context, spec client.ForgetSpec) (client.Forgotten, error)
	ForgetAll(ctx context.Context, spec client.ForgetAllSpec) ([]client.Forgotten, error)
}

// Reporter reports on this peer and its ring. Package report implements it.
type Reporter interface {
	Health
	Measurements
}

// Health tells who is in the ring, and what is wrong.
type Health interface {
	Status(ctx context.Context) (client.Status, error)
	Ring(ctx context.Context) (client.Ring, error)
	Peers(ctx context.Context) ([]client.PeerHealth, error)
	Health(ctx context.Context) (client.Health, error)
	Doctor(ctx context.Context) (client.Diagnosis, error)
}

// Measurements tells how busy peers are, and how long their work takes.
type Measurements interface {
	Top(ctx context.Context) ([]client.PeerLoad, error)
	Times(ctx context.Context) ([]client.PeerTimes, error)
	Trace(ctx context.Context, key string) (client.Trace, error)
	Lookups(ctx context.Context, spec client.LookupSpec) (client.Lookups, error)
}

// Watches follows the changes of keys that are not ordered. Package watch implements it.
type Watches interface {
	Watch(ctx context.Context, spec client.WatchSpec) (*watch.Watcher, error)
}

// Steps runs jobs of several steps. Package steps implements it.
type Steps interface {
	Begin(ctx context.Context, spec client.MapReduceSpec) (*steps.Run, error)
	BeginDurable(ctx context.Context, spec client.MapReduceSpec) (*steps.StoredRows, error)
}
