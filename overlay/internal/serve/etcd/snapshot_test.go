package etcd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/etcdsnap"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// pager exports one key at a time, and calls between before each page but the first.
type pager struct {
	service.Service
	folder  string
	room    int64
	between func()
}

func (p *pager) Export(ctx context.Context, ns string, from []byte, revision int64) (mvcc.RangeResult, error) {
	if from == nil {
		from = []byte{0}
	} else if p.between != nil {
		p.between()
	}
	return p.Range(ctx, ns, mvcc.Range{Key: from, End: []byte{0}, Revision: revision, Limit: 1}, false)
}

func (*pager) ReadReplica(context.Context, string, func(*mvcc.Machine) error) (bool, error) {
	return false, nil
}

func (p *pager) Scratch() (string, int64) { return p.folder, p.room }

func newPager(t *testing.T) *pager {
	return &pager{Service: newLocal(t), folder: t.TempDir(), room: math.MaxInt64}
}

// run runs a command, and returns the revision.
func (p *pager) run(t *testing.T, c mvcc.Command) int64 {
	c.Namespace = "app"
	res, err := p.Do(t.Context(), c)
	if err = errors.Join(err, res.Err); err != nil {
		t.Error(err)
	}
	return res.Revision
}

func (p *pager) put(t *testing.T, key, value string, lease int64) int64 {
	return p.run(t, mvcc.Command{Txn: &mvcc.Txn{Then: []mvcc.Op{{Put: &mvcc.Put{Key: []byte(key), Value: []byte(value), Lease: lease}}}}})
}

// askSnapshot begins a snapshot on a connection of its own, which buffers little.
func askSnapshot(ctx context.Context, t *testing.T, addr string) pb.Maintenance_SnapshotClient {
	t.Helper()
	conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithStaticStreamWindowSize(64<<10))
	check(t, err)
	t.Cleanup(func() { conn.Close() })
	stream, err := pb.NewMaintenanceClient(conn).Snapshot(ctx, &pb.SnapshotRequest{})
	check(t, err)
	return stream
}

// saveSnapshot returns the revision, the changes and the leases of a snapshot as text.
func saveSnapshot(t *testing.T, stream pb.Maintenance_SnapshotClient) (lines []string, err error) {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "db"))
	check(t, err)
	defer f.Close()
	for {
		part, err := stream.Recv()
		if err == io.EOF {
			break
		} else if err != nil {
			return nil, err
		}
		_, err = f.Write(part.Blob)
		check(t, err)
	}
	s, err := etcdsnap.Open(f)
	check(t, err)
	defer s.Close()
	lines = []string{fmt.Sprintf("revision %d, hashed %v", s.Revision, s.Hashed)}
	for e, err := range s.Events() {
		check(t, err)
		lines = append(lines, fmt.Sprintf("%s=%.5s at %d, lease %d", e.KV.Key, e.KV.Value, e.KV.Mod, e.KV.Lease))
	}
	for _, l := range s.Import("").Leases {
		lines = append(lines, fmt.Sprintf("lease %d of %d s", l.ID, l.TTL))
	}
	return lines, nil
}

// A snapshot shows one revision, whatever happens while it is read.
func TestSnapshotOfOneRevision(t *testing.T) {
	p := newPager(t)
	p.run(t, mvcc.Command{Grant: &mvcc.Lease{ID: 7, TTL: 6000}})
	p.run(t, mvcc.Command{Grant: &mvcc.Lease{ID: 8, TTL: 9000}})
	p.put(t, "b", "old", 7)
	p.put(t, "a", "old", 0)
	p.put(t, "c", "old", 0)
	p.run(t, mvcc.Command{Txn: &mvcc.Txn{Then: []mvcc.Op{{Delete: &mvcc.Delete{Key: []byte("c")}}}}})
	p.between = func() {
		p.between = nil
		p.run(t, mvcc.Command{Revoke: 7})
		p.put(t, "d", "new", 0)
	}
	_, addr := serve(t, Config{Service: p.Service, Exporter: p})
	got, err := saveSnapshot(t, askSnapshot(t.Context(), t, addr))
	want := []string{"revision 5, hashed true", "b=old at 2, lease 7", "a=old at 3, lease 0", "c= at 5, lease 0", "lease 7 of 1 s", "lease 8 of 9000 s"}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}

// A snapshot begins anew if a client compacts its revision, but not for ever.
func TestSnapshotBesideCompaction(t *testing.T) {
	for compactions, want := range map[int]string{snapshotTries - 1: "revision 5, hashed true", snapshotTries: "compact less often"} {
		p := newPager(t)
		p.put(t, "a", "old", 0)
		p.put(t, "b", "old", 0)
		p.between = func() {
			if compactions--; compactions >= 0 {
				p.run(t, mvcc.Command{Compact: p.put(t, "a", "new", 0)})
			}
		}
		_, addr := serve(t, Config{Service: p.Service, Exporter: p})
		if got, err := saveSnapshot(t, askSnapshot(t.Context(), t, addr)); !strings.Contains(fmt.Sprint(got, err), want) {
			t.Errorf("%q, %v; want %q", got, err, want)
		}
	}
}

func TestSnapshotNeedsRoom(t *testing.T) {
	p := newPager(t)
	p.put(t, "a", strings.Repeat("v", 1000), 0)
	p.room = 1000
	_, addr := serve(t, Config{Service: p.Service, Exporter: p})
	if _, err := saveSnapshot(t, askSnapshot(t.Context(), t, addr)); status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "has room for 1000") {
		t.Error(err)
	}
}

// Clients that do not read have only so many places. They lose them when they go away, or after a while.
func TestSnapshotsThatNobodyReads(t *testing.T) {
	p := newPager(t)
	p.put(t, "a", strings.Repeat("v", 500<<10), 0)
	s, addr := serve(t, Config{Service: p.Service, Exporter: p, snapshotStall: time.Hour})
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	for range maxSnapshots {
		_, err := askSnapshot(ctx, t, addr).Recv()
		check(t, err)
	}
	if names, err := os.ReadDir(p.folder); err != nil || len(names) > 0 {
		t.Errorf("a kill would leave %v, %v", names, err)
	}
	if _, err := askSnapshot(t.Context(), t, addr).Recv(); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("one more: %v", err)
	}
	leave()
	wait.For(t, "the places are free", func() bool { return s.snapshots.open.Load() == 0 })
	if got, err := saveSnapshot(t, askSnapshot(t.Context(), t, addr)); err != nil || len(got) != 2 {
		t.Errorf("%q, %v", got, err)
	}

	began := make(chan struct{})
	p = newPager(t)
	p.put(t, "a", strings.Repeat("v", 500<<10), 0)
	p.put(t, "b", "", 0)
	p.between = func() { close(began) }
	s, addr = serve(t, Config{Service: p.Service, Exporter: p, snapshotStall: 50 * time.Millisecond})
	stream := askSnapshot(t.Context(), t, addr)
	<-began
	wait.For(t, "the server gives up", func() bool { return s.snapshots.open.Load() == 0 })
	if _, err := saveSnapshot(t, stream); status.Code(err) != codes.Aborted {
		t.Errorf("a client that comes back: %v", err)
	}
}

// A peer without a leader and a replica refuses, with a code after which clients do not try again.
func TestSnapshotWithoutLeaderOrReplica(t *testing.T) {
	p, cluster := newPager(t), newTrio()
	cluster.lose()
	_, addr := serve(t, Config{Service: p.Service, Exporter: p, Cluster: cluster})
	if _, err := saveSnapshot(t, askSnapshot(t.Context(), t, addr)); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "no leader") {
		t.Error(err)
	}
}
