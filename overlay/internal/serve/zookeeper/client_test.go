package zookeeper

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/chorus-net/chorus/internal/dev/leaktest"
	"github.com/chorus-net/chorus/store/mvcc/mvcctest"
)

func TestMain(m *testing.M) { leaktest.Run(m) }

// bound is how long anything may take on a busy machine.
const bound = time.Minute

// start serves a namespace at some listeners, and returns their addresses.
func start(t *testing.T, listeners int, c Config) []string {
	t.Helper()
	if c.Service == nil {
		local := mvcctest.New()
		t.Cleanup(func() { _ = local.Close() })
		c.Service = local
	}
	c.Namespace = "app"
	if c.Ranges == nil {
		c.Ranges = rangesOf(c.Service)
	}
	var addrs []string
	for range listeners {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		s, err := Serve(l, c)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = s.Close() })
		addrs = append(addrs, l.Addr().String())
	}
	return addrs
}

type quiet struct{}

func (quiet) Printf(string, ...any) {}

func connect(t *testing.T, addrs ...string) (*zk.Conn, <-chan zk.Event) {
	t.Helper()
	c, events, err := zk.Connect(addrs, maxTimeout, zk.WithLogger(quiet{}), zk.WithLogInfo(false))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c, events
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func refused(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("error %v, want %v", err, want)
	}
}

var all = zk.WorldACL(zk.PermAll)

func create(t *testing.T, c *zk.Conn, path, data string, flags int32) string {
	t.Helper()
	path, err := c.Create(path, []byte(data), flags, all)
	check(t, err)
	return path
}

// await returns the next event of a watch.
func await(t *testing.T, events <-chan zk.Event) zk.Event {
	t.Helper()
	select {
	case e := <-events:
		return e
	case <-time.After(bound):
		t.Fatal("no event")
		return zk.Event{}
	}
}

func TestNodes(t *testing.T) {
	c, _ := connect(t, start(t, 1, Config{})...)
	create(t, c, "/a", "one", 0)
	create(t, c, "/a/b", "", 0)
	create(t, c, "/a/c", "", 0)
	_, err := c.Create("/a", nil, 0, all)
	refused(t, err, zk.ErrNodeExists)
	_, err = c.Create("/x/y", nil, 0, all)
	refused(t, err, zk.ErrNoNode)

	data, first, err := c.Get("/a")
	check(t, err)
	if string(data) != "one" || first.Version != 0 || first.Cversion != 2 || first.NumChildren != 2 || first.DataLength != 3 ||
		first.Czxid != first.Mzxid || first.Pzxid <= first.Czxid || first.Ctime == 0 || first.EphemeralOwner != 0 {
		t.Fatalf("got %q with %+v", data, first)
	}
	set, err := c.Set("/a", []byte("longer"), 0)
	check(t, err)
	if set.Version != 1 || set.Mzxid <= first.Pzxid || set.Czxid != first.Czxid || set.Ctime != first.Ctime || set.DataLength != 6 || set.NumChildren != 2 {
		t.Fatalf("set, and got %+v after %+v", set, first)
	}
	_, err = c.Set("/a", nil, 0)
	refused(t, err, zk.ErrBadVersion)
	_, err = c.Set("/nothing", nil, -1)
	refused(t, err, zk.ErrNoNode)

	children, stat, err := c.Children("/a")
	check(t, err)
	if !slices.Equal(children, []string{"b", "c"}) || *stat != *set {
		t.Fatalf("children %q with %+v, want %+v", children, stat, set)
	}
	refused(t, c.Delete("/a", -1), zk.ErrNotEmpty)
	refused(t, c.Delete("/a/b", 3), zk.ErrBadVersion)
	refused(t, c.Delete("/a/d", -1), zk.ErrNoNode)
	check(t, c.Delete("/a/b", 0))
	found, stat, err := c.Exists("/a")
	check(t, err)
	if !found || stat.Cversion != 3 || stat.NumChildren != 1 || stat.Pzxid <= set.Mzxid {
		t.Fatalf("a child was deleted, and the node has %+v", stat)
	}
	check(t, c.Delete("/a/c", -1))
	check(t, c.Delete("/a", 1))
	found, _, err = c.Exists("/a")
	check(t, err)
	if found {
		t.Fatal("a deleted node exists")
	}
	// What was counted of the old node does not show in a new one.
	create(t, c, "/a", "", 0)
	if _, stat, err = c.Get("/a"); err != nil || stat.Version != 0 || stat.Cversion != 0 || stat.Czxid != stat.Pzxid {
		t.Fatalf("a node that was created again has %+v, error %v", stat, err)
	}

	set, err = c.Set("/", []byte("root"), 0)
	check(t, err)
	if data, stat, err = c.Get("/"); err != nil || string(data) != "root" || *stat != *set || stat.Version != 1 {
		t.Fatalf("the root has %q with %+v, want %+v, error %v", data, stat, set, err)
	}
	if path, err := c.Sync("/a"); err != nil || path != "/a" {
		t.Fatal(path, err)
	}
}

func TestVersionOfAccessList(t *testing.T) {
	c, _ := connect(t, start(t, 1, Config{})...)
	create(t, c, "/a", "", zk.FlagEphemeral)
	for i := range int32(3) {
		stat, err := c.SetACL("/a", all, i)
		check(t, err)
		if stat.Aversion != i+1 || stat.Version != 0 {
			t.Fatalf("set the list, and got %+v", stat)
		}
	}
	_, err := c.SetACL("/a", all, 1)
	refused(t, err, zk.ErrBadVersion)
	list, stat, err := c.GetACL("/a")
	check(t, err)
	if !slices.Equal(list, all) || stat.Aversion != 3 {
		t.Fatalf("got %+v with %+v", list, stat)
	}
}

func TestBadPaths(t *testing.T) {
	for _, path := range []string{"", "a", "/a/", "//", "/a//b", "/a/../b", "/.", "/a\x00b", "/a\x1fb", "/\xff", "/\ufff0", "/" + strings.Repeat("a", maxPath)} {
		if checkPath(path, false) == nil {
			t.Errorf("took path %q", path)
		}
	}
	for _, path := range []string{"/", "/a", "/a/.b", "/...", "/zwölf/✓"} {
		if err := checkPath(path, false); err != nil {
			t.Errorf("path %q: %v", path, err)
		}
		if got := nodePath(nodeKey(path)); got != path {
			t.Errorf("path %q came back as %q", path, got)
		}
	}
}

// Sequential nodes have numbers without gaps, whoever creates them, and whatever is created and deleted beside them.
func TestSequential(t *testing.T) {
	addrs := start(t, 3, Config{})
	c, _ := connect(t, addrs[0])
	create(t, c, "/q", "", 0)
	if path := create(t, c, "/q/n-", "", zk.FlagSequence); path != "/q/n-0000000000" {
		t.Fatal(path)
	}
	check(t, c.Delete("/q/n-0000000000", -1))
	var mu sync.Mutex
	var paths []string
	var clients sync.WaitGroup
	const each = 20
	for i := range 12 {
		clients.Go(func() {
			c, _, err := zk.Connect([]string{addrs[i%3]}, maxTimeout, zk.WithLogger(quiet{}))
			if err != nil {
				t.Error(err)
				return
			}
			defer c.Close()
			for range each {
				path, err := c.CreateProtectedEphemeralSequential("/q/n-", nil, all)
				if err != nil {
					t.Error(err)
					return
				}
				mu.Lock()
				paths = append(paths, path[len(path)-10:])
				mu.Unlock()
				if err := c.Delete(path, 0); err != nil {
					t.Error(err)
				}
			}
		})
	}
	clients.Wait()
	slices.Sort(paths)
	for i, path := range paths {
		if want := fmt.Sprintf("%010d", i+1); path != want {
			t.Fatalf("number %s, want %s", path, want)
		}
	}
	if len(paths) != 12*each {
		t.Fatalf("created %d nodes", len(paths))
	}
}

func TestMulti(t *testing.T) {
	c, _ := connect(t, start(t, 1, Config{})...)
	create(t, c, "/a", "", 0)
	create(t, c, "/a/old", "", 0)
	_, before, err := c.Get("/a")
	check(t, err)
	res, err := c.Multi(
		&zk.CreateRequest{Path: "/b", Data: []byte("b"), Acl: all},
		&zk.CreateRequest{Path: "/b/c", Acl: all},
		&zk.CreateRequest{Path: "/b/n", Acl: all, Flags: zk.FlagSequence},
		&zk.CheckVersionRequest{Path: "/a", Version: 0},
		&zk.SetDataRequest{Path: "/a", Data: []byte("x"), Version: 0},
		&zk.SetDataRequest{Path: "/a", Data: []byte("y"), Version: 1},
		&zk.DeleteRequest{Path: "/a/old", Version: -1},
	)
	check(t, err)
	if res[2].String != "/b/n0000000001" || res[5].Stat.Version != 2 || res[5].Stat.Ctime != before.Ctime {
		t.Fatalf("got %+v", res)
	}
	if data, stat, err := c.Get("/a"); err != nil || string(data) != "y" || stat.Version != 2 || stat.NumChildren != 0 {
		t.Fatalf("got %q with %+v, error %v", data, stat, err)
	}
	if _, err := c.Set("/a", nil, 2); err != nil {
		t.Fatal(err)
	}

	// All or nothing, and the result says which one was refused.
	res, err = c.Multi(
		&zk.CreateRequest{Path: "/c", Acl: all},
		&zk.DeleteRequest{Path: "/b", Version: -1},
		&zk.CreateRequest{Path: "/d", Acl: all},
	)
	refused(t, err, zk.ErrNotEmpty)
	if len(res) != 3 || res[0].Error != nil || !errors.Is(res[1].Error, zk.ErrNotEmpty) || res[2].Error == nil {
		t.Fatalf("got %+v", res)
	}
	if found, _, err := c.Exists("/c"); found || err != nil {
		t.Fatal("half of a multi was carried out", err)
	}

	// A tree goes at once, and a node can go and come again.
	_, err = c.Multi(
		&zk.DeleteRequest{Path: "/b/c", Version: 0},
		&zk.DeleteRequest{Path: "/b/n0000000001", Version: -1},
		&zk.DeleteRequest{Path: "/b", Version: -1},
		&zk.CreateRequest{Path: "/b", Data: []byte("new"), Acl: all, Flags: zk.FlagEphemeral},
	)
	check(t, err)
	data, born, err := c.Get("/b")
	check(t, err)
	if string(data) != "new" || born.Version != 0 || born.Czxid != born.Mzxid || born.EphemeralOwner != c.SessionID() {
		t.Fatalf("a node that came again has %q with %+v", data, born)
	}
	for i := range int32(3) {
		stat, err := c.Set("/b", nil, i)
		check(t, err)
		if stat.Version != i+1 || stat.Czxid != born.Czxid || stat.Mzxid <= born.Czxid || stat.EphemeralOwner != c.SessionID() {
			t.Fatalf("got %+v after %+v", stat, born)
		}
	}
}

func TestWatches(t *testing.T) {
	addrs := start(t, 2, Config{})
	c, _ := connect(t, addrs[0])
	other, _ := connect(t, addrs[1])
	_, _, exists, err := c.ExistsW("/a")
	check(t, err)
	create(t, other, "/a", "", 0)
	if e := await(t, exists); e.Type != zk.EventNodeCreated || e.Path != "/a" {
		t.Fatalf("got %+v", e)
	}
	_, _, data, err := c.GetW("/a")
	check(t, err)
	_, _, children, err := c.ChildrenW("/a")
	check(t, err)
	create(t, other, "/a/b", "", 0)
	if e := await(t, children); e.Type != zk.EventNodeChildrenChanged || e.Path != "/a" {
		t.Fatalf("got %+v", e)
	}
	_, err = other.Set("/a", nil, -1)
	check(t, err)
	if e := await(t, data); e.Type != zk.EventNodeDataChanged {
		t.Fatalf("got %+v", e)
	}
	_, _, data, err = c.GetW("/a/b")
	check(t, err)
	check(t, other.Delete("/a/b", -1))
	if e := await(t, data); e.Type != zk.EventNodeDeleted {
		t.Fatalf("got %+v", e)
	}
}

// A lock passes on when its holder's session ends, in whichever way.
func TestLock(t *testing.T) {
	addrs := start(t, 3, Config{})
	held, order := 0, 0
	var clients sync.WaitGroup
	for i := range 9 {
		clients.Go(func() {
			c, _, err := zk.Connect([]string{addrs[i%3]}, maxTimeout, zk.WithLogger(quiet{}))
			if err != nil {
				t.Error(err)
				return
			}
			defer c.Close()
			for range 5 {
				lock := zk.NewLock(c, "/locks/one", all)
				if err := lock.Lock(); err != nil {
					t.Error(err)
					return
				}
				if held++; held != 1 { // the race detector looks on as well
					t.Errorf("%d clients hold the lock", held)
				}
				order++
				held--
				if i%2 == 0 {
					if err := lock.Unlock(); err != nil {
						t.Error(err)
					}
					continue
				}
				return // and the session ends
			}
		})
	}
	clients.Wait()
	if order != 5*5+4 {
		t.Errorf("the lock was held %d times", order)
	}
}
