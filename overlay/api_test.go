package overlay

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/overlay/client"
)

// nodeOrClient is what a Node and a client of one have in common, as the doc of package client says.
type nodeOrClient interface {
	Put(ctx context.Context, key string, value []byte, opts ...PutOption) (Receipt, error)
	Get(ctx context.Context, key string, opts ...GetOption) (Record, error)
	Delete(ctx context.Context, key string, opts ...PutOption) (Receipt, error)
	List(ctx context.Context, prefix, after string, limit int) ([]string, error)
	PutStream(ctx context.Context, key string, r io.Reader, opts ...PutOption) (Receipt, error)
	GetStream(ctx context.Context, key string, opts ...GetOption) (*Stream, error)
	CompareAndSwap(ctx context.Context, key string, version uint64, value []byte) (Register, error)
	ReadRegister(ctx context.Context, key string) (Register, error)
	SetRegister(ctx context.Context, key string, version uint64, value []byte, opts ...PutOption) (Register, error)
	DeleteRegister(ctx context.Context, key string, version uint64) error
	Registers(ctx context.Context, prefix, after string, limit int) ([]Register, error)
	Update(ctx context.Context, key string, change func(old []byte, exists bool) ([]byte, error), opts ...PutOption) (Register, error)
	Count(ctx context.Context, key string, by int64) (int64, error)
	Namespace(ctx context.Context, name string) (Namespace, error)
	Namespaces(ctx context.Context, after string, limit int) ([]Namespace, error)
	SetNamespace(ctx context.Context, ns Namespace) (Receipt, error)

	Submit(ctx context.Context, spec JobSpec) (string, error)
	Wait(ctx context.Context, id string) (Job, error)
	Job(ctx context.Context, id string) (Job, error)
	Jobs(ctx context.Context) ([]Job, error)
	CancelJob(ctx context.Context, id string) error

	Status(ctx context.Context) (Status, error)
	Ring(ctx context.Context) (Ring, error)
	Top(ctx context.Context) ([]PeerLoad, error)
	Ping(ctx context.Context, id string) (client.Pong, error)
	Trace(ctx context.Context, key string) (client.Trace, error)
	Lookups(ctx context.Context, spec client.LookupSpec) (client.Lookups, error)
	Doctor(ctx context.Context) (client.Diagnosis, error)
	Leave(ctx context.Context) error
	Forget(ctx context.Context, spec client.ForgetSpec) (client.Forgotten, error)
	Invite(ctx context.Context, spec client.InviteSpec) (client.Invitation, error)
	Revoke(ctx context.Context, id string) (client.Revoked, error)
	RotateKey(ctx context.Context, overlap time.Duration) (client.Rotation, error)
	Grant(ctx context.Context, spec client.GrantSpec) (client.Grant, error)

	Done() <-chan struct{}
	Close() error
}

// TestNodeOrClient runs the same code against a Node and a client of it.
func TestNodeOrClient(t *testing.T) { virtual(t, testNodeOrClient) }

func testNodeOrClient(t *testing.T) {
	n, cl := startAt(t, t.TempDir())
	ctx := t.Context()
	var ids []string
	for _, p := range []nodeOrClient{n, cl} {
		id, err := p.Submit(ctx, JobSpec{Code: Code{Func: "nobody/v1"}, Inputs: [][]byte{nil}})
		if err != nil {
			t.Fatal(err)
		}
		if err := p.CancelJob(ctx, id); err != nil {
			t.Error(err)
		}
		if job, err := p.Job(ctx, id); err != nil || job.ID != id || !job.Ended() {
			t.Errorf("%T: %+v, %v", p, job, err)
		}
		ids = append([]string{id}, ids...)
	}
	for _, p := range []nodeOrClient{n, cl} {
		jobs, err := p.Jobs(ctx)
		var got []string
		for _, j := range jobs {
			got = append(got, j.ID)
		}
		if diff := cmp.Diff(ids, got); diff != "" || err != nil {
			t.Errorf("%T: %v, jobs (-want +got):\n%s", p, err, diff)
		}
	}
}
