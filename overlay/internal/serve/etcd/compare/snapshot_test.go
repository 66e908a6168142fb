package compare

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/etcdutl/v3/snapshot"
	"go.uber.org/zap"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/etcdsnap"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

func result[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		wait.NoError(t, err)
		return v
	}
}

// stateOf returns all that a snapshot must carry, as a client sees it. That includes the changes of the last revision.
func stateOf(ctx context.Context, t *testing.T, c *clientv3.Client) (lines []string) {
	t.Helper()
	all := result(c.Get(ctx, "", clientv3.WithPrefix()))(t)
	lines = strings.Split(answer((*pb.RangeResponse)(all), nil), "\n")
	leases := result(c.Leases(ctx))(t).Leases
	for _, id := range []clientv3.LeaseID{7, 8} {
		l := result(c.TimeToLive(ctx, id, clientv3.WithAttachedKeys()))(t)
		lines = append(lines, fmt.Sprintf("lease %d of %d: %d s, %d keys", id, len(leases), l.GrantedTTL, len(l.Keys)))
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	last := <-c.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(all.Header.Revision))
	wait.NoError(t, last.Err())
	for _, e := range last.Events {
		lines = append(lines, fmt.Sprintf("%s %s at %d", e.Type, e.Kv.Key, e.Kv.ModRevision))
	}
	return lines
}

func save(ctx context.Context, t *testing.T, c *clientv3.Client) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "snapshot.db")
	stream := result(c.SnapshotWithVersion(ctx))(t).Snapshot
	defer stream.Close()
	wait.NoError(t, os.WriteFile(path, result(io.ReadAll(stream))(t), 0o600))
	return path
}

// moveIn brings a file into a namespace, and returns a client of that.
func moveIn(ctx context.Context, t *testing.T, n *overlay.Node, path, ns string) *clientv3.Client {
	t.Helper()
	s := result(etcdsnap.Open(result(os.Open(path))(t)))(t)
	defer s.Close()
	result(n.Import(ctx, s.Import(ns)))(t)
	return clientOf(t, n, ns)
}

func clientOf(t *testing.T, n *overlay.Node, ns string) *clientv3.Client {
	t.Helper()
	l := result(net.Listen("tcp", "127.0.0.1:0"))(t)
	result(n.ServeEtcd(l, overlay.ClientsConfig{Namespace: ns}))(t)
	return connect(t, l.Addr().String())
}

// moveOut has etcd's tools check and restore a snapshot, and returns a client of the etcd that serves it.
func moveOut(ctx context.Context, t *testing.T, from *clientv3.Client) *clientv3.Client {
	t.Helper()
	path, tool := save(ctx, t, from), snapshot.NewV3(zap.NewNop())
	all := result(from.Get(ctx, "", clientv3.WithPrefix(), clientv3.WithCountOnly()))(t)
	status := result(tool.Status(path))(t)
	if max(status.Revision, 1) != all.Header.Revision || int64(status.TotalKey) != all.Count {
		t.Errorf("snapshot status: %+v, want %d keys at revision %d", status, all.Count, all.Header.Revision)
	}
	if etcdctl, err := exec.LookPath("etcdctl"); err == nil { // up to 3.5 it has these commands itself
		if help, _ := exec.Command(etcdctl, "snapshot", "--help").Output(); strings.Contains(string(help), "restore") {
			if out, err := exec.Command(etcdctl, "snapshot", "restore", path, "--data-dir", filepath.Join(t.TempDir(), "data")).CombinedOutput(); err != nil {
				t.Errorf("etcdctl: %v\n%s", err, out)
			}
		}
	}
	config := etcdConfig(t)
	wait.NoError(t, tool.Restore(snapshot.RestoreConfig{
		SnapshotPath: path, Name: config.Name, OutputDataDir: config.Dir, PeerURLs: []string{config.AdvertisePeerUrls[0].String()},
		InitialCluster: config.InitialCluster, InitialClusterToken: config.InitialClusterToken,
	}))
	embedEtcd(t, config)
	return connect(t, config.ListenClientUrls[0].Host)
}

// A store moves from etcd to a ring and back. Clients see the same at each place, and the same changes have the same effects.
func TestSnapshotRoundTrip(t *testing.T) {
	tier.Real(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	config := etcdConfig(t)
	first := embedEtcd(t, config)
	etcds := connect(t, config.ListenClientUrls[0].Host)
	for id, ttl := range map[int64]int64{7: 6000, 8: 9000} {
		result(pb.NewLeaseClient(etcds.ActiveConnection()).LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: id, TTL: ttl}))(t)
	}
	// change ends with a revision that has deletions and a put.
	change := func(c *clientv3.Client, round int) {
		t.Helper()
		for i := range 60 {
			key, lease := fmt.Sprintf("k/%d/\xff%d", i%7, i*round%23), clientv3.LeaseID(i%5/4*7)
			result(c.Put(ctx, key, strings.Repeat("v", i*i), clientv3.WithLease(lease)))(t)
		}
		result(c.Txn(ctx).Then(clientv3.OpDelete(fmt.Sprintf("k/%d/", round), clientv3.WithPrefix()), clientv3.OpPut("a", fmt.Sprint(round))).Commit())(t)
	}
	same := func(what string, c *clientv3.Client) {
		t.Helper()
		if diff := cmp.Diff(stateOf(ctx, t, etcds), stateOf(ctx, t, c)); diff != "" {
			t.Fatalf("%s (-etcd +it):\n%s", what, diff)
		}
	}
	change(etcds, 1)
	result(etcds.Compact(ctx, 30))(t)
	change(etcds, 2)

	node := overlaytest.Start(t, 3).Nodes()[1]
	ours := moveIn(ctx, t, node, save(ctx, t, etcds), "app")
	same("the ring", ours)
	for _, c := range []*clientv3.Client{etcds, ours} {
		change(c, 3)
		result(c.Delete(ctx, "a"))(t)
	}
	same("the ring after more changes", ours)

	back := moveOut(ctx, t, ours)
	same("the etcd that was restored", back)
	for _, c := range []*clientv3.Client{etcds, back} {
		change(c, 4)
		result(c.Revoke(ctx, 7))(t)
	}
	same("that etcd after more changes", back)

	want := stateOf(ctx, t, etcds)
	first.Server.Stop()
	if diff := cmp.Diff(want, stateOf(ctx, t, moveIn(ctx, t, node, filepath.Join(config.Dir, "member", "snap", "db"), "stopped"))); diff != "" {
		t.Errorf("from the file of a stopped etcd (-etcd +ours):\n%s", diff)
	}
}

// A namespace keeps its revision in etcd also if no change has that revision.
func TestSnapshotWithoutChanges(t *testing.T) {
	tier.Real(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	node := overlaytest.Start(t, 1).Nodes()[0]
	for _, revision := range []int64{1, 1 << 41} {
		ns := fmt.Sprint("at", revision)
		result(node.Import(ctx, client.Import{Namespace: ns, Revision: revision}))(t)
		back := moveOut(ctx, t, clientOf(t, node, ns))
		if put := result(back.Put(ctx, "key", ""))(t); put.Header.Revision != revision+1 {
			t.Errorf("etcd goes on at %d after %d", put.Header.Revision, revision)
		}
		again := moveIn(ctx, t, node, save(ctx, t, back), ns+"again")
		if all := result(again.Get(ctx, "", clientv3.WithPrefix()))(t); all.Count != 1 || all.Header.Revision != revision+1 {
			t.Errorf("and back again: %v", all)
		}
	}
}
