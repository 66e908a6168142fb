package updates

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

const (
	writers = 16
	// objects is how many keys get updates. A few get most, so the values of the others outlive their neighbours on disk.
	objects = 200
	// keepRevisions is how many revisions a compaction leaves. The next one is sent when there are twice as many.
	keepRevisions = 100
	// keepLeases is how many leases stay when the oldest one is revoked.
	keepLeases = 4
	// retryPause is the pause of a writer whose call has failed.
	retryPause = 20 * time.Millisecond
)

// Write makes calls, several at a time, until n of them have succeeded or ctx ends. A call that fails is not repeated.
func (a *Account) Write(ctx context.Context, conn *grpc.ClientConn, n int) {
	var done atomic.Int64
	var all sync.WaitGroup
	for range writers {
		all.Go(func() {
			for done.Load() < int64(n) && ctx.Err() == nil {
				if a.newOperation(conn).run(ctx) == nil {
					done.Add(1)
				} else if ctx.Err() == nil {
					time.Sleep(retryPause)
				}
			}
		})
	}
	all.Wait()
}

// Fill writes until values of so many more bytes are confirmed.
func (a *Account) Fill(t testing.TB, conn *grpc.ClientConn, bytes int) {
	t.Helper()
	want := a.written + bytes
	wait.For(t, "the namespace takes writes", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), checkTime)
		defer cancel()
		if a.Write(ctx, conn, 100); len(a.confirmed) > 0 {
			a.Verify(t, conn) // a write without an answer has a revision, at which the compactions would stop
		}
		return a.written >= want
	})
}

// operation is one step of a writer. What it does depends on the seed and on its serial number.
type operation struct {
	*Account
	pb.KVClient
	pb.LeaseClient
	number int64
	noise  *rand.ChaCha8
	random *rand.Rand
}

func (a *Account) newOperation(conn *grpc.ClientConn) *operation {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.serial++
	var seed [32]byte
	binary.BigEndian.PutUint64(seed[:], seeded.First(1))
	binary.BigEndian.PutUint64(seed[8:], uint64(a.serial))
	noise := rand.NewChaCha8(seed)
	return &operation{a, pb.NewKVClient(conn), pb.NewLeaseClient(conn), a.serial, noise, rand.New(noise)}
}

func (o *operation) run(ctx context.Context) error {
	if err := o.compact(ctx); err != nil {
		return err
	}
	switch n := o.random.IntN(100); {
	case n < 62:
		return o.update(ctx)
	case n < 77:
		return o.txn(ctx, nil, change{key: fmt.Sprint("small/", o.random.IntN(50)), value: o.value(1, 1500)})
	case n < 82:
		return o.txn(ctx, nil, change{key: o.object()})
	case n < 87:
		pair := o.random.IntN(20)
		return o.txn(ctx, nil, change{key: fmt.Sprint("pair/", pair, "/a"), value: o.usual()}, change{key: fmt.Sprint("pair/", pair, "/b"), value: o.usual()})
	case n < 90:
		return o.keep(ctx)
	case n < 94:
		return o.grant(ctx)
	case n < 98:
		return o.revoke(ctx)
	}
	most := o.largest
	if o.random.IntN(4) > 0 {
		most = max(most/8, 8<<10)
	}
	return o.txn(ctx, nil, change{key: fmt.Sprint("large/", o.random.IntN(3)), value: o.value(most/2, most)})
}

// value returns from least to most bytes that do not compress.
func (o *operation) value(least, most int) []byte {
	b := make([]byte, least+o.random.IntN(most-least+1))
	_, _ = o.noise.Read(b) // it cannot fail
	return b
}

func (o *operation) usual() []byte { return o.value(2<<10, 8<<10) }

func (o *operation) object() string {
	return fmt.Sprint("object/", o.random.IntN(1+o.random.IntN(objects)))
}

// update replaces a value if nobody has done so since it was read.
func (o *operation) update(ctx context.Context) error {
	key := o.object()
	got, err := o.Range(ctx, &pb.RangeRequest{Key: []byte(key)})
	if err != nil {
		return err
	}
	read := &pb.Compare_ModRevision{}
	if len(got.Kvs) > 0 {
		read.ModRevision = got.Kvs[0].ModRevision
	}
	return o.txn(ctx, []*pb.Compare{{Key: []byte(key), Target: pb.Compare_MOD, TargetUnion: read}}, change{key: key, value: o.usual()})
}

func (o *operation) keep(ctx context.Context) error {
	c := change{key: fmt.Sprint("kept/", o.number), value: o.usual()}
	err := o.txn(ctx, nil, c)
	if err == nil {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.kept = append(o.kept, c.value)
	}
	return err
}

func leased(id int64) string { return fmt.Sprint("leased/", id) }

// grant makes a lease with one key. It outlasts any test.
func (o *operation) grant(ctx context.Context) error {
	if _, err := o.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: o.number, TTL: 30 * 24 * 3600}); err != nil {
		return err
	}
	err := o.txn(ctx, nil, change{leased(o.number), o.usual(), o.number})
	if err == nil {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.leases = append(o.leases, o.number)
	}
	return err
}

func (o *operation) revoke(ctx context.Context) error {
	o.mu.Lock()
	if len(o.leases) <= keepLeases {
		o.mu.Unlock()
		return o.grant(ctx)
	}
	id := o.leases[0]
	o.leases = o.leases[1:]
	o.mu.Unlock()
	return o.send([]change{{key: leased(id)}}, func() (int64, error) {
		r, err := o.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: id})
		if err == nil {
			o.mu.Lock()
			defer o.mu.Unlock()
			o.revoked = append(o.revoked, id)
		}
		return r.GetHeader().GetRevision(), err
	})
}

// txn makes some puts, or one delete, if the conditions hold.
func (o *operation) txn(ctx context.Context, conditions []*pb.Compare, changes ...change) error {
	txn := &pb.TxnRequest{Compare: conditions}
	for _, c := range changes {
		op := &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte(c.key), Value: c.value, Lease: c.lease}}}
		if c.value == nil {
			op.Request = &pb.RequestOp_RequestDeleteRange{RequestDeleteRange: &pb.DeleteRangeRequest{Key: []byte(c.key)}}
		}
		txn.Success = append(txn.Success, op)
	}
	return o.send(changes, func() (int64, error) {
		r, err := o.Txn(ctx, txn)
		if err != nil || !r.Succeeded || changes[0].value == nil && r.Responses[0].GetResponseDeleteRange().GetDeleted() == 0 {
			return 0, err
		}
		return r.Header.Revision, nil
	})
}

// send makes a call that returns the revision of the changes, or 0 if it has changed nothing.
func (o *operation) send(changes []change, call func() (int64, error)) error {
	revision, err := call()
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case err != nil:
		o.open[o.number] = changes
	case revision > 0:
		o.confirm(revision, changes)
		o.writes++
		for _, c := range changes {
			o.written += len(c.value)
		}
	}
	return err
}

// compact sends a compaction if one is due. It spares the revisions that the account does not know, since a check has to find out
// which writes these have.
func (o *operation) compact(ctx context.Context) error {
	o.mu.Lock()
	to := o.known - keepRevisions
	if to < o.asked+keepRevisions {
		o.mu.Unlock()
		return nil
	}
	o.asked = to
	o.history = slices.DeleteFunc(o.history, func(e *mvccpb.Event) bool { return e.Kv.ModRevision < to })
	o.mu.Unlock()
	_, err := o.Compact(ctx, &pb.CompactionRequest{Revision: to})
	if err == nil {
		o.mu.Lock()
		defer o.mu.Unlock()
		o.compacted, o.compactions = max(o.compacted, to), o.compactions+1
	}
	return err
}
