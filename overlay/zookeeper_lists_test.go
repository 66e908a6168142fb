package overlay

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// An access list holds at another peer at once, and in a ring that was restored from a backup.
func TestZooKeeperListsHold(t *testing.T) { virtual(t, testZooKeeperListsHold) }

func testZooKeeperListsHold(t *testing.T) {
	if testing.Short() {
		t.Skip("starts two rings")
	}
	ctx := t.Context()
	must := func(_ any, err error) {
		t.Helper()
		wait.NoError(t, err)
	}
	connect := func(n *Node, user string) *zk.Conn {
		l := clientPort(t)
		must(n.ServeZooKeeper(l, ClientsConfig{Namespace: "app"}))
		c, _, err := zooKeeperClient(t, []string{l.Addr().String()}, 40*time.Second)
		wait.NoError(t, err)
		t.Cleanup(c.Close)
		wait.Until(t, "log in", func() error { return c.AddAuth("digest", []byte(user+":secret")) })
		return c
	}
	wantLists := func(owner, other *zk.Conn) {
		t.Helper()
		for _, path := range []string{"/created", "/fenced"} {
			if _, err := other.Set(path, nil, -1); !errors.Is(err, zk.ErrNoAuth) {
				t.Errorf("another user sets %s: %v", path, err)
			}
			if data, stat, err := owner.Get(path); err != nil || string(data) != "x" || stat.Version != 0 {
				t.Errorf("%s has %q with %+v, error %v", path, data, stat, err)
			}
		}
	}
	nodes := settledRing(t, 2, Config{})
	must(nodes[0].ChangeNamespace(ctx, Namespace{Name: "app", Class: client.ClassOrdered}, "class"))
	owner, other := connect(nodes[0], "owner"), connect(nodes[1], "other")
	must(owner.Create("/created", []byte("x"), 0, zk.AuthACL(zk.PermAll)))
	must(other.Create("/fenced", []byte("x"), 0, zk.WorldACL(zk.PermAll)))
	must(owner.SetACL("/fenced", zk.AuthACL(zk.PermAll), 0))
	wantLists(owner, other)

	var file bytes.Buffer
	must(nodes[0].Backup(ctx, &file, client.BackupOptions{}))
	restored := joinTest(t, nil, Config{})
	_, _, err := restored.Restore(ctx, bytes.NewReader(file.Bytes()), client.RestoreOptions{})
	wait.NoError(t, err)
	wantLists(connect(restored, "owner"), connect(restored, "other"))
}
