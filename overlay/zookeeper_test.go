package overlay

import (
	"slices"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/serve/zookeeper"
)

type silent struct{}

func (silent) Printf(string, ...any) {}

// A client of ZooKeeper goes on with its session, ephemeral nodes and watches when the peer that served it goes.
func TestZooKeeperSessionGoesOn(t *testing.T) { virtual(t, testZooKeeperSessionGoesOn) }

func testZooKeeperSessionGoesOn(t *testing.T) {
	cfg := func() Config {
		return Config{Home: t.TempDir(), ReplaceAfter: time.Second, RepairEvery: time.Second, SeatAfter: time.Second}
	}
	first := joinTest(t, nil, cfg())
	if _, err := first.ChangeNamespace(t.Context(), Namespace{Name: "app", Class: client.ClassOrdered}, "class"); err != nil {
		t.Fatal(err)
	}
	nodes := []*Node{first, joinTest(t, first, cfg()), joinTest(t, first, cfg())}
	var addrs []string
	servers := map[string]func(){}
	for _, n := range nodes {
		l := clientPort(t)
		s, err := zookeeper.Serve(l, zookeeper.Config{Service: n.ordered, Namespace: "app"})
		if err != nil {
			t.Fatal(err)
		}
		stop := func() {
			_ = s.Close()
			_ = n.Close()
		}
		t.Cleanup(stop)
		addrs = append(addrs, l.Addr().String())
		servers[l.Addr().String()] = stop
	}
	connect := func() *zk.Conn {
		c, _, err := zooKeeperClient(t, addrs, 20*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(c.Close)
		return c
	}
	c := connect()
	all := zk.WorldACL(zk.PermAll)
	if _, err := c.Create("/mine", []byte("x"), zk.FlagEphemeral, all); err != nil {
		t.Fatal(err)
	}
	_, _, changed, err := c.GetW("/mine")
	if err != nil {
		t.Fatal(err)
	}
	id := c.SessionID()
	mayStop(t, nodes...)
	gone := c.Server()
	servers[gone]()
	addrs = slices.DeleteFunc(addrs, func(a string) bool { return a == gone })

	other := connect()
	wait.Until(t, "set at another peer", func() error {
		_, err := other.Set("/mine", []byte("y"), -1)
		return err
	})
	select {
	case e := <-changed:
		if e.Type != zk.EventNodeDataChanged {
			t.Errorf("the watch tells %+v", e)
		}
	case <-time.After(giveUp):
		t.Error("the watch tells nothing")
	}
	wait.Until(t, "read after the move", func() error {
		data, stat, err := c.Get("/mine")
		if err == nil && (string(data) != "y" || stat.EphemeralOwner != id || c.SessionID() != id) {
			t.Errorf("session %x has %q with %+v, and was %x", c.SessionID(), data, stat, id)
		}
		return err
	})
}
