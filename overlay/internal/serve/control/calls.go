package control

import (
	"context"
	"io"

	"github.com/chorus-net/chorus/overlay/client"
)

// Calls are what programs may ask of a peer. A member does the work with its own parts. A guest has a
// member do it (package guest). So nothing above this interface needs to know which of them the peer is.
// It has the calls that are frequent, or that other parts make. A new call needs no method here: Server.Client
// reaches its handler. The methods do what those of the same names of overlay.Node do, where they are documented.
type Calls interface {
	Watch(ctx context.Context, spec client.WatchSpec) (Watch, error)
	MapReduce(ctx context.Context, spec client.MapReduceSpec) (MapReduceRun, error)
	CancelJob(ctx context.Context, id string) error
	ChangeNamespace(ctx context.Context, ns client.Namespace, settings ...string) (client.Receipt, error)
	CompareAndSwap(ctx context.Context, key string, version uint64, value []byte) (client.Register, error)
	Count(ctx context.Context, key string, by int64) (int64, error)
	Delete(ctx context.Context, key string, opts ...client.PutOption) (client.Receipt, error)
	DeleteRegister(ctx context.Context, key string, version uint64) error
	Doctor(ctx context.Context) (client.Diagnosis, error)
	Forget(ctx context.Context, spec client.ForgetSpec) (client.Forgotten, error)
	ForgetAll(ctx context.Context, spec client.ForgetAllSpec) ([]client.Forgotten, error)
	Get(ctx context.Context, key string, opts ...client.GetOption) (client.Record, error)
	GetStream(ctx context.Context, key string, opts ...client.GetOption) (*client.Stream, error)
	Grant(ctx context.Context, spec client.GrantSpec) (client.Grant, error)
	Health(ctx context.Context) (client.Health, error)
	Job(ctx context.Context, id string) (client.Job, error)
	JobPart(ctx context.Context, q client.JobQuery) (client.JobPart, error)
	Jobs(ctx context.Context) ([]client.Job, error)
	List(ctx context.Context, prefix, after string, limit int) ([]string, error)
	Lookups(ctx context.Context, spec client.LookupSpec) (client.Lookups, error)
	Namespace(ctx context.Context, name string) (client.Namespace, error)
	Namespaces(ctx context.Context, after string, limit int) ([]client.Namespace, error)
	Peers(ctx context.Context) ([]client.PeerHealth, error)
	PlanForget(ctx context.Context, peers ...string) (client.ForgetPlan, error)
	Put(ctx context.Context, key string, value []byte, opts ...client.PutOption) (client.Receipt, error)
	LogsPart(ctx context.Context, q client.LogQuery) (client.LogPart, error)
	PutStream(ctx context.Context, key string, r io.Reader, opts ...client.PutOption) (client.Receipt, error)
	ReadRegister(ctx context.Context, key string) (client.Register, error)
	Registers(ctx context.Context, prefix, after string, limit int) ([]client.Register, error)
	ResultsPart(ctx context.Context, q client.ResultsQuery) (client.ResultsPart, error)
	Ring(ctx context.Context) (client.Ring, error)
	SetNamespace(ctx context.Context, ns client.Namespace) (client.Receipt, error)
	SetRegister(ctx context.Context, key string, version uint64, value []byte, opts ...client.PutOption) (client.Register, error)
	Status(ctx context.Context) (client.Status, error)
	Submit(ctx context.Context, spec client.JobSpec) (string, error)
	Times(ctx context.Context) ([]client.PeerTimes, error)
	Top(ctx context.Context) ([]client.PeerLoad, error)
	Trace(ctx context.Context, key string) (client.Trace, error)
	Txn(ctx context.Context, t client.Txn) (client.TxnResult, error)
	Update(ctx context.Context, key string, change func(old []byte, exists bool) ([]byte, error), opts ...client.PutOption) (client.Register, error)
	Wait(ctx context.Context, id string) (client.Job, error)
	WaitPart(ctx context.Context, q client.JobQuery) (client.JobPart, error)
}

// Watch follows the changes of keys, at this peer or, for a guest, at a member.
type Watch interface {
	// Next waits for the next event and returns it.
	Next(ctx context.Context) (client.Event, error)
	// Take waits for an event, and returns it with up to limit-1 more that are there.
	Take(ctx context.Context, limit int) ([]client.Event, error)
	// Cursor tells where a later watch goes on after the last event that was returned.
	Cursor() string
	Close() error
	// Ended is closed when the watch has ended, or cannot go on.
	Ended() <-chan struct{}
}
