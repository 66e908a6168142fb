package zookeeper

import (
	"slices"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/mvcctest"
)

func wantChildren(t *testing.T, c *zk.Conn, path string, want ...string) {
	t.Helper()
	names, stat, err := c.Children(path)
	check(t, err)
	if slices.Sort(names); !slices.Equal(names, want) || int(stat.NumChildren) != len(want) {
		t.Fatalf("%s has the children %q, counted as %d; want %q", path, names, stat.NumChildren, want)
	}
}

func (r *raw) wantDescendants(path string, want int) {
	r.t.Helper()
	d, err := r.call(opGetAllChildrenNumber, func(e *encoder) { e.string(path) })
	check(r.t, err)
	if got := int(d.int()); got != want {
		r.t.Fatalf("%d nodes below %s, want %d", got, path, want)
	}
}

func TestBuiltinNodes(t *testing.T) {
	addr := start(t, 1, Config{})[0]
	c, _ := connect(t, addr)
	r := dial(t, addr)
	r.hello(0, 0, nil)
	wantChildren(t, c, "/", "zookeeper")
	wantChildren(t, c, systemPath, "config", "quota")
	r.wantDescendants("/", 3)
	for _, path := range builtins {
		if data, stat, err := c.Get(path); err != nil || data == nil || len(data) != 0 || stat.Czxid != 0 || stat.Version != 0 {
			t.Fatalf("%s has %q with %+v, error %v", path, data, stat, err)
		}
		_, err := c.Create(path, nil, 0, all)
		refused(t, err, zk.ErrNodeExists)
		refused(t, c.Delete(path, -1), zk.ErrBadArguments)
	}
	_, err := c.Set(configPath, nil, -1)
	refused(t, err, zk.ErrNoAuth)
	_, err = c.Create(configPath+"/a", nil, 0, all)
	refused(t, err, zk.ErrNoAuth)
	if path := create(t, c, "/", "", zk.FlagSequence); path != "/0000000000" {
		t.Errorf("the first sequential node is %s", path)
	}

	// A built-in node that gets a key is still one node, and its watches see a change.
	_, _, changed, err := c.GetW(quotaPath)
	check(t, err)
	create(t, c, quotaPath+"/a", "", 0)
	set, err := c.Set(quotaPath, []byte("x"), 0)
	check(t, err)
	if data, stat, err := c.Get(quotaPath); err != nil || string(data) != "x" || *stat != *set || stat.Version != 1 || stat.NumChildren != 1 {
		t.Fatalf("got %q with %+v after %+v, error %v", data, stat, set, err)
	}
	if e := await(t, changed); e.Type != zk.EventNodeDataChanged {
		t.Errorf("got %+v", e)
	}
	wantChildren(t, c, systemPath, "config", "quota")
	_, err = r.call(opSync, func(e *encoder) { e.string("/") })
	check(t, err)
	r.wantDescendants("/", 5)
	r.wantDescendants(systemPath, 3)
}

// A tree in which clients have created /zookeeper and /zookeeper/config themselves keeps them, with all that is below.
func TestOwnSystemNodes(t *testing.T) {
	local := mvcctest.New()
	t.Cleanup(func() { _ = local.Close() })
	for _, path := range []string{systemPath, configPath, configPath + "/mine"} {
		parent, _ := split(path)
		res, err := local.Do(t.Context(), mvcc.Command{Namespace: "app", Txn: &mvcc.Txn{Then: []mvcc.Op{
			{Put: &mvcc.Put{Key: nodeKey(path), Value: (&node{ctime: 1, mtime: 1, data: []byte(path)}).encode()}},
			{Put: &mvcc.Put{Key: createdKey(parent, 0)}},
		}}})
		check(t, firstOf(err, res.Err))
	}
	c, _ := connect(t, start(t, 1, Config{Service: local})...)
	wantChildren(t, c, "/", "zookeeper")
	wantChildren(t, c, systemPath, "config", "quota")
	wantChildren(t, c, configPath, "mine")
	for _, path := range []string{systemPath, configPath, configPath + "/mine"} {
		if data, stat, err := c.Get(path); err != nil || string(data) != path || stat.Czxid == 0 {
			t.Errorf("%s has %q with %+v, error %v", path, data, stat, err)
		}
		_, err := c.Set(path, nil, 0)
		check(t, err)
	}
	create(t, c, configPath+"/more", "", 0)
	check(t, c.Delete(configPath+"/mine", 1))
}
