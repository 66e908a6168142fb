package repairtest

import (
	"context"
	"crypto/rand"
	"log/slog"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// Peer is the lower parts of a peer that is alone in its ring.
type Peer struct {
	Mesh    *mesh.Peer
	Replica *replica.Local
	Repair  *repair.Repairer
}

// Open opens the parts, and closes them when the test ends. The ring has 16 shards.
func Open(t testing.TB) Peer {
	t.Helper()
	m := mesh.New("", time.Now, slog.New(slog.DiscardHandler))
	m.Ctx, m.Cancel = context.WithCancel(context.Background())
	m.Ring = bootstrap.Ring{Shards: 16, Replicas: 3}
	m.Self.Peer = "me"
	m.Host = new(p2p.Host)
	m.Seen.Init()
	local := replica.New(m, replica.Policy{ReclaimAfter: 24 * time.Hour}, disk.Options{Engine: disk.Memory, Memory: disk.NewMemoryDisk()})
	repairer := repair.New(m, local)
	if err := local.OpenDisk(t.Context(), false); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		m.Cancel()
		m.Group.Close()
		if err := local.Disk.Close(); err != nil {
			t.Error(err)
		}
	})
	m.Current.Store(chord.NewView(m.Self.Peer, []chord.Peer{{ID: m.Self.Peer, Incarnation: m.Self.Incarnation, Weight: 1, Indexes: []uint32{1}}}))
	if _, err := local.Open(t.Context(), true, repairer, func(store.ShardID) {}, func(store.View) error { return nil }); err != nil {
		t.Fatal(err)
	}
	if err := local.Found(t.Context()); err != nil {
		t.Fatal(err)
	}
	return Peer{m, local, repairer}
}

// OpenHost gives the peer a real host, for parts that try to call others. It listens nowhere, and knows no address.
// In a test of package bubble it dials on that test's network.
func (p Peer) OpenHost(t testing.TB) {
	t.Helper()
	key, err := bootstrap.NewIdentity(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	config := p2p.Config{Key: key, Ring: p.Mesh.Ring.ID[:], Registry: rpc.NewRegistry(), DisableKad: true}
	if network := bubble.NetworkOf(t); network != nil {
		config.Network = network.NewHost()
	}
	host, err := p2p.New(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := host.Close(); err != nil {
			t.Error(err)
		}
	})
	p.Mesh.Host = host
}
