package zookeeper

import (
	"fmt"
	"testing"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/mvcctest"
)

func TestPersistentWatches(t *testing.T) {
	addrs := start(t, 2, Config{})
	r, other := dial(t, addrs[0]), dial(t, addrs[1])
	r.hello(0, 0, nil)
	other.hello(0, 0, nil)
	other.create("/a")
	add := func(path string, mode int32) {
		t.Helper()
		_, err := r.call(opAddWatch, func(e *encoder) {
			e.string(path)
			e.int(mode)
		})
		check(t, err)
	}
	// Otherwise the watches might begin before /a, since the two servers follow the namespace each at its own pace.
	_, err := r.call(opSync, func(e *encoder) { e.string("/") })
	check(t, err)
	add("/a", 0)
	add("/a", 1)
	for _, path := range []string{"/a/b", "/a/b/c", "/d"} {
		other.create(path)
	}
	// Whoever syncs has all events before the next answer.
	sync := func() {
		t.Helper()
		_, err := r.call(opSync, func(e *encoder) { e.string("/") })
		check(t, err)
		check(t, r.read(opExists, "/", false))
	}
	sync()
	r.wantEvents(notice{typ: nodeCreated, path: "/a/b"}, notice{typ: nodeChildrenChanged, path: "/a"}, notice{typ: nodeCreated, path: "/a/b/c"})
	remove := func(path string) error {
		_, err := r.call(opRemoveWatches, func(e *encoder) {
			e.string(path)
			e.int(3)
		})
		return err
	}
	check(t, remove("/a"))
	refused(t, remove("/a"), codeNoWatcher)
	other.create("/a/e")
	sync()
	r.wantEvents()
}

// A client that comes back is told once what its watches have missed, also of nodes that went with a session.
func TestSetWatches(t *testing.T) {
	for _, compacted := range []bool{false, true} {
		local := mvcctest.New()
		defer func() { _ = local.Close() }()
		addrs := start(t, 2, Config{Service: local})
		r, other := dial(t, addrs[0]), dial(t, addrs[1])
		r.hello(0, 0, nil)
		other.hello(0, 0, nil)
		for _, path := range []string{"/a", "/b", "/still"} {
			r.create(path)
		}
		_, err := other.call(opCreate, createBody("/a/eph", 1))
		check(t, err)
		status, err := local.Status(t.Context(), "app")
		check(t, err)
		check(t, r.net.Close())

		_, err = other.call(opClose, nil)
		check(t, err)
		other = dial(t, addrs[1])
		other.hello(0, 0, nil)
		other.create("/new")
		if compacted {
			// The server has to know all changes before they are compacted. Otherwise it disconnects its clients.
			_ = other.read(opExists, "/seen", true) // there is none yet
			other.create("/seen")
			other.wantEvents(notice{typ: nodeCreated, path: "/seen"})
			now, err := local.Status(t.Context(), "app")
			check(t, err)
			_, err = local.Do(t.Context(), mvcc.Command{Namespace: "app", Compact: now.Revision})
			check(t, err)
		}
		back := dial(t, addrs[1])
		if !back.hello(status.Revision, r.id, r.password) {
			t.Fatal("the session has ended")
		}
		_, err = back.call(opSetWatches2, func(e *encoder) {
			e.long(status.Revision)
			e.strings([]string{"/a/eph", "/b"})
			e.strings([]string{"/new", "/none"})
			e.strings([]string{"/a"})
			e.strings(nil)
			e.strings(nil)
		})
		check(t, err)
		got := map[notice]int{}
		for _, n := range back.events {
			got[n]++
		}
		for _, n := range []notice{{typ: nodeDeleted, path: "/a/eph"}, {typ: nodeCreated, path: "/new"}, {typ: nodeChildrenChanged, path: "/a"}} {
			if got[n] != 1 {
				t.Errorf("compacted %v: events %+v lack %+v", compacted, back.events, n)
			}
		}
		if len(back.events) != 3 {
			t.Errorf("events %+v, want 3", back.events)
		}
		back.events = nil
		// Those that were told are over, and the others still wait.
		other.create("/a/more")
		other.create("/none")
		_, err = back.call(opSync, func(e *encoder) { e.string("/") })
		check(t, err)
		check(t, back.read(opExists, "/", false))
		back.wantEvents(notice{typ: nodeCreated, path: "/none"})
	}
}

// A client that has missed more changes than are told one by one is told that what it watches has changed.
func TestManyMissed(t *testing.T) {
	if testing.Short() {
		t.Skip("makes 100,000 changes")
	}
	local := mvcctest.New()
	defer func() { _ = local.Close() }()
	r := dial(t, start(t, 1, Config{Service: local})[0])
	r.hello(0, 0, nil)
	r.create("/a")
	status, err := local.Status(t.Context(), "app")
	check(t, err)
	for n := 0; n <= maxNotices; {
		txn := &mvcc.Txn{}
		for i := range mvcc.MaxOps {
			txn.Then = append(txn.Then, mvcc.Op{Put: &mvcc.Put{Key: nodeKey(fmt.Sprintf("/a/%d", i)), Value: (&node{}).encode()}})
		}
		res, err := local.Do(t.Context(), mvcc.Command{Namespace: "app", Txn: txn})
		check(t, err)
		check(t, res.Err)
		n += len(txn.Then)
	}
	_, err = r.call(opSync, func(e *encoder) { e.string("/") }) // the server may not have read the changes yet
	check(t, err)
	_, err = r.call(opSetWatches2, func(e *encoder) { // as if it came back
		e.long(status.Revision)
		for range 4 {
			e.strings(nil)
		}
		e.strings([]string{"/a"})
	})
	check(t, err)
	r.wantEvents(notice{typ: nodeDataChanged, path: "/a"})
}

// Each type of watch is removed on its own, and an event has the zxid of its change.
func TestRemoveWatchesByType(t *testing.T) {
	r := dial(t, start(t, 1, Config{})[0])
	r.hello(0, 0, nil)
	r.create("/a")
	ask := func(op opcode, n int32) error {
		_, err := r.call(op, func(e *encoder) {
			e.string("/a")
			e.int(n)
		})
		return err
	}
	check(t, r.read(opGetChildren, "/a", true))
	check(t, r.read(opGetData, "/a", true))
	check(t, ask(opAddWatch, 0))
	check(t, ask(opAddWatch, 1))
	for _, typ := range []int32{4, 1, 2} {
		check(t, ask(opCheckWatches, typ))
		check(t, ask(opRemoveWatches, typ))
		refused(t, ask(opRemoveWatches, typ), codeNoWatcher)
	}
	d, err := r.call(opCreate2, createBody("/a/b", 0))
	check(t, err)
	r.wantEvents(notice{typ: nodeCreated, path: d.string()})
	if want := d.stat().created; r.told != want {
		t.Errorf("the event has zxid %d, want %d", r.told, want)
	}
	check(t, ask(opRemoveWatches, 5))
	refused(t, ask(opCheckWatches, 3), codeNoWatcher)
}
