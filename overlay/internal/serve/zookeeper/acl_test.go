package zookeeper

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/mvcctest"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// creator is the list that gives everything to the client that sends it.
var creator = entry{allPermissions, identity{scheme: schemeAuth}}

// user returns a new session that has logged in, and its identity.
func user(t *testing.T, addr, name string) (*raw, identity) {
	t.Helper()
	r := dial(t, addr)
	r.hello(0, 0, nil)
	return r, r.login(name, "secret")
}

func (r *raw) auth(scheme, shown string) error {
	r.t.Helper()
	return r.do(opAuth, func(e *encoder) {
		e.int(0)
		e.string(scheme)
		e.string(shown)
	})
}

// login returns the identity as an outside client computes it.
func (r *raw) login(name, password string) identity {
	r.t.Helper()
	check(r.t, r.auth(schemeDigest, name+":"+password))
	return identity{schemeDigest, zk.DigestACL(0, name, password)[0].ID}
}

func (r *raw) do(op opcode, body func(e *encoder)) error {
	r.t.Helper()
	_, err := r.call(op, body)
	return err
}

func (r *raw) createWith(path string, flags int32, list ...entry) error {
	r.t.Helper()
	return r.do(opCreate, twinOp{op: opCreate, path: path, data: "data", flags: flags, list: list}.body)
}

func (r *raw) setList(path string, list ...entry) error {
	r.t.Helper()
	return r.do(opSetACL, twinOp{op: opSetACL, path: path, version: -1, list: list}.body)
}

func pathBody(path string) func(e *encoder) { return func(e *encoder) { e.string(path) } }

func watchBody(path string, watch bool) func(e *encoder) {
	return func(e *encoder) {
		e.string(path)
		e.bool(watch)
	}
}

func (r *raw) wantList(path string, want ...entry) {
	r.t.Helper()
	d, err := r.call(opGetACL, pathBody(path))
	check(r.t, err)
	if got, err := d.accessList(); err != nil || !slices.Equal(got, want) {
		r.t.Fatalf("%s has the list %v, error %v; want %v", path, got, err, want)
	}
}

// first returns the result of the first part of a multi or multiRead.
func (r *raw) first(op opcode, parts ...part) error {
	r.t.Helper()
	d, err := r.call(op, func(e *encoder) {
		for _, p := range parts {
			e.multiHeader(p.op, false, -1)
			p.body(e)
		}
		e.multiHeader(opError, true, -1)
	})
	check(r.t, err)
	if op, _ := d.next(); op == opError {
		return code(d.int())
	}
	return nil
}

// Each call needs its permission, and no other. The list is set at one server, and holds at another that remembers the node.
func TestPermissions(t *testing.T) {
	addrs := start(t, 2, Config{})
	owner, ownerID := user(t, addrs[0], "owner")
	r, id := user(t, addrs[1], "guest")
	var path string
	calls := []struct {
		name  string
		needs permission
		call  func() error
	}{
		{"getData", mayRead, func() error { return r.read(opGetData, path, false) }},
		{"exists", mayRead, func() error { return r.read(opExists, path, false) }},
		{"getChildren", mayRead, func() error { return r.read(opGetChildren, path, false) }},
		{"getChildren2", mayRead, func() error { return r.read(opGetChildren2, path, false) }},
		{"getAllChildrenNumber", mayRead, func() error { return r.do(opGetAllChildrenNumber, pathBody(path)) }},
		{"getACL", mayRead | mayAdmin, func() error { return r.do(opGetACL, pathBody(path)) }},
		{"multiRead", mayRead, func() error { return r.first(opMultiRead, part{opGetData, watchBody(path, false)}) }},
		{"check", mayRead, func() error { return r.first(opMulti, part{opCheck, deleteBody(path, -1)}) }},
		{"setData", mayWrite, func() error { return r.do(opSetData, setBody(path, "x")) }},
		{"long multi", mayWrite, func() error {
			return r.first(opMulti, slices.Repeat([]part{{opSetData, setBody(path, "x")}}, maxBatch+1)...)
		}},
		{"create", mayCreate, func() error { return r.createWith(inner(path)+"/new", 0) }},
		{"create sequential", mayCreate, func() error { return r.createWith(inner(path)+"/n", 2) }},
		{"delete", mayDelete, func() error { return r.do(opDelete, deleteBody(inner(path)+"/old", -1)) }},
		{"setACL", mayAdmin, func() error { return r.setList(path, entry{allPermissions, ownerID}) }},
	}
	for _, path = range []string{"/a", "/"} {
		if path != "/" {
			owner.create(path)
		}
		check(t, r.do(opSetData, setBody(path, "open")))
		for _, given := range []permission{0, mayRead, mayWrite, mayCreate, mayDelete, mayAdmin, 0} {
			_ = owner.createWith(inner(path)+"/old", 0, creator) // it may exist; its own list does not protect it from a delete
			_ = owner.do(opDelete, deleteBody(inner(path)+"/new", -1))
			check(t, owner.setList(path, creator, entry{given, id}))
			check(t, r.do(opSync, pathBody("/")))
			for _, c := range calls {
				if err := c.call(); c.needs&given != 0 && err != nil || c.needs&given == 0 && !errors.Is(err, codeNoAuth) {
					t.Errorf("%s of %s with permission %d: %v", c.name, path, given, err)
				}
			}
		}
	}
}

func TestListsAsStored(t *testing.T) {
	addr := start(t, 1, Config{})[0]
	r, one := user(t, addr, "one")
	two := r.login("two", "other")
	network := entry{mayRead, identity{schemeIP, "127.1.2.3/8"}}
	check(t, r.createWith("/a", 0, creator, network, network))
	r.wantList("/a", entry{allPermissions, one}, entry{allPermissions, two}, network)
	reader, _ := user(t, addr, "reader")
	reader.wantList("/a", entry{allPermissions, identity{schemeDigest, "one:x"}}, entry{allPermissions, identity{schemeDigest, "two:x"}}, network)
	for id, want := range map[string]error{"127.0.0.1": nil, "0.0.0.0/0": nil, "127.0.0.2": codeNoAuth, "128.0.0.0/1": codeNoAuth, "::/0": codeNoAuth} {
		check(t, r.setList("/a", creator, entry{mayWrite, identity{schemeIP, id}}))
		refused(t, reader.do(opSetData, setBody("/a", id)), want)
	}
	// A node that follows another under the same path has its own list.
	for _, list := range []accessList{nil, {{allPermissions, one}}, {{allPermissions, two}}, nil} {
		check(t, r.first(opMulti, part{opDelete, deleteBody("/a", -1)}, part{opCreate, twinOp{op: opCreate, path: "/a", list: list}.body}))
		r.wantList("/a", list...)
	}
	reader.create("/a/b")
	r.wantList(configPath, entry{mayRead, anyone})
}

func TestInvalidLists(t *testing.T) {
	r := dial(t, start(t, 1, Config{})[0])
	r.hello(0, 0, nil)
	r.create("/a")
	for _, id := range []identity{
		{"sasl", "app"},
		{"", ""},
		{"super", ""},
		{schemeWorld, "somebody"},
		{schemeAuth, ""}, // the client has not logged in
		{schemeDigest, "user"},
		{schemeDigest, "user:"},
		{schemeDigest, "a:b:c"},
		{schemeIP, "localhost"},
		{schemeIP, "10.0.0"},
		{schemeIP, "10.0.0.0/33"},
		{schemeX509, "app"},
		{schemeX509, "CN=app,"},
		{schemeX509, "NAME=app"},
	} {
		list := accessList{{allPermissions, anyone}, {mayRead, id}}
		if err, other := r.createWith("/none/b", 0, list...), r.setList("/a", list...); !errors.Is(err, codeInvalidACL) || !errors.Is(other, codeInvalidACL) {
			t.Errorf("%q: %v and %v", id, err, other)
		}
	}
	r.wantList("/a")
	// A short request must not become a list of any size.
	r.login(strings.Repeat("u", maxIdentity/2), "secret")
	var many accessList
	for i := range 2 * maxFrame / maxIdentity {
		many = append(many, entry{permission(i), creator.identity})
	}
	refused(t, r.setList("/a", many...), codeInvalidACL)
}

// Setting a list is no change of the data: their version and zxid stay, and no watch fires.
func TestSetListKeepsNode(t *testing.T) {
	r, _ := user(t, start(t, 1, Config{})[0], "user")
	r.multi(part{opCreate, createBody("/a", 0)}, part{opCreate, createBody("/anew", 0)}, part{opCreate, createBody("/e", 1)})
	r.multi(part{opDelete, deleteBody("/anew", -1)}, part{opCreate, createBody("/anew", 0)}, part{opSetData, setBody("/a", "data")})
	get := func(path string) (string, stat) {
		d, err := r.call(opGetData, watchBody(path, true))
		check(t, err)
		return d.string(), d.stat()
	}
	for _, path := range []string{"/a", "/anew", "/e"} {
		data, want := get(path)
		for _, list := range []accessList{{creator}, {creator, {mayRead, anyone}}, nil} {
			d, err := r.call(opSetACL, twinOp{op: opSetACL, path: path, version: want.access, list: list}.body)
			check(t, err)
			want.access++
			if now, s := get(path); now != data || s != want || d.stat() != want {
				t.Fatalf("%s has %q with %+v, want %q with %+v", path, now, s, data, want)
			}
		}
		r.wantEvents()
		check(t, r.do(opSetData, twinOp{op: opSetData, path: path, version: want.version}.body))
		r.wantEvents(notice{typ: nodeDataChanged, path: path})
		if _, s := get(path); s.version != want.version+1 || s.modified <= want.modified || s.created != want.created || s.owner != want.owner {
			t.Fatalf("%s has %+v after %+v", path, s, want)
		}
	}
}

// interrupted calls a function before each transaction of one server.
type interrupted struct {
	service.Service
	before atomic.Pointer[func()]
}

func (i *interrupted) Do(ctx context.Context, c mvcc.Command) (mvcc.Result, error) {
	if before := i.before.Load(); before != nil {
		(*before)()
	}
	return i.Service.Do(ctx, c)
}

// twoServers returns a client of a server whose transactions can be interrupted, and a client of another one.
func twoServers(t *testing.T) (slow *interrupted, r *raw, other *zk.Conn) {
	local := mvcctest.New()
	t.Cleanup(func() { _ = local.Close() })
	slow = &interrupted{Service: local}
	r, _ = user(t, start(t, 1, Config{Service: slow})[0], "slow")
	other, _ = connect(t, start(t, 1, Config{Service: local})...)
	check(t, other.AddAuth(schemeDigest, []byte("other:secret")))
	return slow, r, other
}

// A write that was allowed when its server planned it fails if the list has changed before it takes effect.
func TestFencing(t *testing.T) {
	slow, r, other := twoServers(t)
	for i, write := range []func(path string) error{
		func(path string) error { return r.do(opSetData, setBody(path, "late")) },
		func(path string) error { return r.createWith(path+"/new", 0) },
		func(path string) error { return r.createWith(path+"/n", 2) },
		func(path string) error { return r.do(opDelete, deleteBody(path+"/old", -1)) },
		func(path string) error { return r.setList(path, creator) },
		func(path string) error { // as YARN's ResourceManager does
			return r.first(opMulti, part{opCreate, createBody(path+"/fence", 0)}, part{opDelete, deleteBody(path+"/fence", -1)})
		},
	} {
		for k, before := range []accessList{nil, {creator, {mayAdmin, anyone}}} {
			path := fmt.Sprintf("/n%d-%d", i, k)
			check(t, r.createWith(path, 0, before...))
			r.create(path + "/old")
			check(t, r.do(opSetData, setBody(path, "early")))
			slow.before.Store(new(func() {
				slow.before.Store(nil)
				if _, err := other.SetACL(path, zk.AuthACL(zk.PermAll), -1); err != nil {
					t.Error(err)
				}
			}))
			if err := write(path); !errors.Is(err, codeNoAuth) {
				t.Errorf("write %d after the list %v: %v", i, before, err)
			}
		}
	}
}

// A client cannot keep a list from its node by setting the data all the time.
func TestListOfBusyNode(t *testing.T) {
	slow, r, other := twoServers(t)
	r.create("/a")
	var sets atomic.Int32
	slow.before.Store(new(func() {
		if _, err := other.Set("/a", fmt.Append(nil, sets.Add(1)), -1); err != nil {
			t.Error(err)
		}
	}))
	check(t, r.setList("/a", creator))
	slow.before.Store(nil)
	_, err := other.Set("/a", nil, -1)
	refused(t, err, zk.ErrNoAuth)
	d, err := r.call(opGetData, watchBody("/a", false))
	check(t, err)
	if data, s := d.string(), d.stat(); data != fmt.Sprint(sets.Load()) || s.version != sets.Load() || s.access != 1 {
		t.Errorf("%q with %+v after %d writes", data, s, sets.Load())
	}
}

// A sequential node gets its list, whichever number it gets.
func TestListOfLateSequentialNode(t *testing.T) {
	slow, r, other := twoServers(t)
	r.create("/q")
	slow.before.Store(new(func() {
		if _, err := other.Create("/q/other-", nil, zk.FlagSequence, all); err != nil {
			t.Error(err)
		}
	}))
	for range 5 {
		d, err := r.call(opCreate, twinOp{op: opCreate, path: "/q/n-", flags: 3, list: accessList{creator}}.body)
		check(t, err)
		path := d.string()
		_, err = other.Set(path, nil, -1)
		refused(t, err, zk.ErrNoAuth)
		check(t, r.read(opGetData, path, false))
	}
	check(t, r.do(opClose, nil))
	from, end := within(atCount + "/q/")
	if res, err := slow.Range(t.Context(), "app", mvcc.Range{Key: from, End: end}, false); err != nil || len(res.KVs) > 0 {
		t.Errorf("the session has left %v, error %v", res.KVs, err)
	}
}

// Only those who may read a node hear of its changes, also after they were away.
func TestEventsNeedRead(t *testing.T) {
	addrs := start(t, 2, Config{})
	owner, _ := user(t, addrs[0], "owner")
	r, id := user(t, addrs[1], "guest")
	heard := func(want ...notice) {
		t.Helper()
		check(t, r.do(opSync, pathBody("/")))
		_ = r.read(opExists, "/", false)
		r.wantEvents(want...)
	}
	check(t, owner.createWith("/p", 0, creator))
	check(t, r.do(opAddWatch, deleteBody("/", 1))) // recursive
	check(t, r.do(opAddWatch, deleteBody("/p", 0)))
	heard()
	changes := func() {
		check(t, owner.createWith("/p/secret", 0, creator))
		check(t, owner.do(opSetData, setBody("/p/secret", "x")))
		check(t, owner.do(opDelete, deleteBody("/p/secret", -1)))
		owner.create("/p/open")
		check(t, owner.do(opDelete, deleteBody("/p/open", -1)))
	}
	created, deleted, children := notice{typ: nodeCreated, path: "/p/open"}, notice{typ: nodeDeleted, path: "/p/open"}, notice{typ: nodeChildrenChanged, path: "/p"}
	changes()
	heard(created, deleted)
	check(t, owner.setList("/p", creator, entry{mayRead, id}))
	changes()
	heard(children, children, created, children, deleted, children)
	check(t, owner.setList("/p", creator))
	seen := r.told
	changes()
	heard(created, deleted)

	r, _ = user(t, addrs[1], "guest")
	check(t, r.do(opSetWatches2, func(e *encoder) {
		e.long(seen)
		for _, paths := range [][]string{nil, nil, nil, {"/p"}, {"/"}} {
			e.strings(paths)
		}
	}))
	heard(created, deleted)
	owner.create("/p/open")
	owner.multi(part{opDelete, deleteBody("/p/open", -1)}, part{opDelete, deleteBody("/p", -1)})
	heard(created, deleted)
	owner.multi(part{opCreate, createBody("/p", 0)}, part{opCreate, createBody("/p/open", 0)})
	heard(notice{typ: nodeCreated, path: "/p"}, created, children)
}

// Earlier releases take a node of their format for open, and fail on another. They would delete it, so it waits for their upgrade.
func TestListsBesideOlderPeers(t *testing.T) {
	local := mvcctest.New()
	t.Cleanup(func() { _ = local.Close() })
	var upgraded atomic.Bool
	older := func() []string {
		if upgraded.Load() {
			return nil
		}
		return []string{"old"}
	}
	r, _ := user(t, start(t, 1, Config{Service: local, Older: older})[0], "user")
	r.create("/a")
	r.create("/open")
	refused(t, r.setList("/a", creator), codeInvalidACL)
	refused(t, r.createWith("/b", 0, creator), codeInvalidACL)
	upgraded.Store(true)
	check(t, r.setList("/a", creator))
	check(t, r.createWith("/b", 0, creator))
	check(t, r.setList("/open"))
	upgraded.Store(false)
	check(t, r.setList("/a", creator, entry{mayRead, anyone})) // fencing goes on
	check(t, r.do(opSetData, setBody("/b", "x")))
	for path, format := range map[string]byte{"/a": markedFormat, "/b": markedFormat, "/open": nodeFormat} {
		res, err := local.Range(t.Context(), "app", readNode(path), false)
		if err != nil || res.KVs[0].Value[0] != format {
			t.Errorf("%s is %v, error %v; want format %d", path, res.KVs, err, format)
		}
	}
}

func TestGoldenLists(t *testing.T) {
	n := node{marked: true, kind: timed, base: 1, created: 2, ctime: 3, ttl: 4, mtime: 5, kept: true, modified: 6, data: []byte("x")}
	want := "0202" + "0000000000000001" + "0000000000000002" + "0000000000000003" + "0000000000000004" + "0000000000000005" + "03" + "0000000000000006" + "78"
	if got := hex.EncodeToString(n.encode()); got != want {
		t.Errorf("node\n%s, want\n%s", got, want)
	}
	want = "01" + "00000001" + "00000003" + "000000026970" + "000000033a3a31"
	if got := hex.EncodeToString(accessList{{mayRead | mayWrite, identity{schemeIP, "::1"}}}.encode()); got != want || string(listKey("/a")) != "zk/c/a\x00l" {
		t.Errorf("list at %q\n%s, want\n%s", listKey("/a"), got, want)
	}
	_, err := decodeList([]byte{listFormat + 1})
	refused(t, err, mvcc.ErrNewer)
}

func FuzzList(f *testing.F) {
	f.Add(accessList{creator, {mayRead, identity{schemeIP, "10.0.0.0/8"}}, {mayAdmin, identity{schemeX509, `CN=a\,b+UID=c`}}}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		sent, err := decodeList(b)
		if err != nil {
			return
		}
		who := principal{ids: []identity{{schemeDigest, "user:hash"}}}
		list, _ := who.resolve(sent)
		back, err := decodeList(list.encode())
		if err != nil || !bytes.Equal(back.encode(), list.encode()) || who.may(back, mayRead) != who.may(list, mayRead) {
			t.Fatalf("%v came back as %v, error %v", list, back, err)
		}
	})
}
