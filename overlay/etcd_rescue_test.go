package overlay

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/etcdsnap"
	"github.com/chorus-net/chorus/store/mvcc"
)

// A replica that has lost the others still gives a client of etcd a snapshot.
func TestSnapshotWithoutMajority(t *testing.T) { virtual(t, testSnapshotWithoutMajority) }

func testSnapshotWithoutMajority(t *testing.T) {
	ctx, nodes := t.Context(), ringWithQuotas(t, 0, 0, 0)
	mustPut(t, nodes[0], "app/a", "1", WithTTL(time.Hour))
	mustPut(t, nodes[0], "app/b", "2")
	wait.For(t, "the replica has both keys", func() bool {
		var s mvcc.Status
		valueOf(nodes[0].ordered.ReadReplica(ctx, "app", func(m *mvcc.Machine) error { s, _ = m.Status("app"); return nil }))(t)
		return s.Keys == 2
	})
	for _, n := range nodes[1:] {
		n.Kill()
	}
	c := valueOf(etcdClient(t, serveEtcd(t, nodes[0], "app")))(t)
	defer c.Close()
	stream := valueOf(c.SnapshotWithVersion(ctx))(t).Snapshot
	defer stream.Close()
	file := valueOf(os.Create(filepath.Join(t.TempDir(), "db")))(t)
	defer file.Close()
	valueOf(io.Copy(file, stream))(t)
	s := valueOf(etcdsnap.Open(file))(t)
	defer s.Close()
	if s.Keys != 2 || s.Leases != 1 || s.LeftOut.Leases != 0 {
		t.Errorf("the snapshot has %+v", s.Summary)
	}
}
