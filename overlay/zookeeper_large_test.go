package overlay

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay/client"
)

// A far peer takes the largest node, and long multis in a number of round trips that does not grow with their length.
func TestZooKeeperLargeRequests(t *testing.T) { virtual(t, testZooKeeperLargeRequests) }

func testZooKeeperLargeRequests(t *testing.T) {
	if testing.Short() {
		t.Skip("sends megabytes")
	}
	const trip, nodes = 100 * time.Millisecond, 2000
	ring := ringOnSites(t, memnet.Line{Delay: trip / 2}, nil, 3, 1)
	if _, err := ring.all[0].ChangeNamespace(t.Context(), Namespace{Name: "app", Class: client.ClassOrdered}, "class"); err != nil {
		t.Fatal(err)
	}
	port := clientPort(t)
	server, err := ring.all[3].ServeZooKeeper(port, ClientsConfig{Namespace: "app"})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	c, events, err := zooKeeperClient(t, []string{port.Addr().String()}, 40*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for e := range events {
		if e.State == zk.StateHasSession {
			break
		}
	}
	all := zk.WorldACL(zk.PermAll)
	data := bytes.Repeat([]byte("x"), 0xfffff-49) // the rest of the request has 49 bytes
	if _, err := c.Create("/a", data, 0, all); err != nil {
		t.Fatal(err)
	}
	if got, _, err := c.Get("/a"); err != nil || !bytes.Equal(got, data) {
		t.Fatalf("got %d bytes, error %v", len(got), err)
	}
	for _, op := range []func(path string) any{
		func(path string) any { return &zk.CreateRequest{Path: path, Acl: all} },
		func(path string) any { return &zk.SetDataRequest{Path: path, Data: []byte(path)} },
		func(path string) any { return &zk.DeleteRequest{Path: path, Version: 1} },
	} {
		ops := make([]any, nodes)
		for i := range ops {
			ops[i] = op(fmt.Sprintf("/a/%d", i))
		}
		began := time.Now()
		if _, err := c.Multi(ops...); err != nil {
			t.Fatalf("%T: %v", ops[0], err)
		}
		took := time.Since(began)
		if t.Logf("%T: %v", ops[0], took); took > nodes/10*trip {
			t.Errorf("%d of %T took %v", nodes, ops[0], took)
		}
	}
	if _, stat, err := c.Exists("/a"); err != nil || stat.NumChildren != 0 || stat.Cversion != 2*nodes {
		t.Errorf("the parent has %+v, error %v", stat, err)
	}
}
