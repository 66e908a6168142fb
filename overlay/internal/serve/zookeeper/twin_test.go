package zookeeper

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// twin is a tree of nodes that does what ZooKeeper does in the most obvious way.
type twin map[string]twinNode

type twinNode struct {
	data             string
	version, access  int32
	created, deleted int32      // children
	owner            int64      // the session that an ephemeral node goes with; 0: none
	list             accessList // nil: open
}

func (n twinNode) String() string {
	return fmt.Sprintf("version %d, children %d of version %d, access %d, length %d",
		n.version, n.created-n.deleted, n.created+n.deleted, n.access, len(n.data))
}

func describe(s stat) string {
	return fmt.Sprintf("version %d, children %d of version %d, access %d, length %d", s.version, s.children, s.cversion, s.access, s.length)
}

// twinOp is a write. create has no version, and flags as clients send them.
type twinOp struct {
	op      opcode
	path    string
	data    string
	version int32
	flags   int32
	list    accessList
	by      identity // the client
}

func (n twinNode) denies(who identity, wanted permission) bool {
	var has permission
	for _, e := range n.list {
		if e.identity == who || e.identity == anyone {
			has |= e.permission
		}
	}
	return n.list != nil && has&wanted == 0
}

func (o twinOp) body(e *encoder) {
	switch o.op {
	case opCreate:
		e.string(o.path)
		e.buffer([]byte(o.data))
		e.accessList(o.list...)
		e.int(o.flags)
	case opSetData:
		e.string(o.path)
		e.buffer([]byte(o.data))
		e.int(o.version)
	case opSetACL:
		e.string(o.path)
		e.accessList(o.list...)
		e.int(o.version)
	default:
		e.string(o.path)
		e.int(o.version)
	}
}

// end ends a session.
func (t twin) end(session int64) {
	for path, n := range t {
		if n.owner == session {
			delete(t, path)
			above, _ := split(path)
			parent := t[above]
			parent.deleted++
			t[above] = parent
		}
	}
}

// do carries out a write of a session, and returns what the client is told.
func (t twin) do(o twinOp, session int64) (string, code) {
	n, found := t[o.path]
	above, _ := split(o.path)
	parent, inside := t[above]
	if o.op == opCreate {
		switch {
		case !inside:
			return "", codeNoNode
		case parent.denies(o.by, mayCreate):
			return "", codeNoAuth
		case parent.owner != 0:
			return "", codeChildrenEphemeral
		}
		if o.flags >= 2 {
			o.path += fmt.Sprintf("%010d", parent.created)
		}
		if _, found = t[o.path]; found {
			return "", codeNodeExists
		}
		parent.created++
		if o.flags%2 == 0 {
			session = 0
		}
		t[above], t[o.path] = parent, twinNode{data: o.data, owner: session, list: o.list}
		return o.path, codeOK
	}
	has := n.version
	if o.op == opSetACL {
		has = n.access
	}
	switch {
	case o.op == opDelete && parent.denies(o.by, mayDelete):
		return "", codeNoAuth
	case !found:
		return "", codeNoNode
	case o.op != opDelete && n.denies(o.by, map[opcode]permission{opSetData: mayWrite, opSetACL: mayAdmin, opCheck: mayRead}[o.op]):
		return "", codeNoAuth
	case o.version >= 0 && o.version != has:
		return "", codeBadVersion
	}
	switch o.op {
	case opDelete:
		if n.created > n.deleted {
			return "", codeNotEmpty
		}
		delete(t, o.path)
		parent.deleted++
		t[above] = parent
		return "", codeOK
	case opSetData:
		n.data = o.data
		n.version++
	case opSetACL:
		n.access++
		n.list = o.list
	default:
		return "", codeOK
	}
	t[o.path] = n
	return n.String(), codeOK
}

// told returns what an answer says of a write.
func (o twinOp) told(d *decoder) string {
	switch o.op {
	case opCreate:
		return d.string()
	case opSetData, opSetACL:
		return describe(d.stat())
	default:
		return ""
	}
}

func randomOp(r *rand.Rand, multi bool) twinOp {
	o := twinOp{path: "/t", version: int32(r.IntN(6)) - 2}
	o.version = max(o.version, -1)
	for range 1 + r.IntN(2) {
		o.path += "/" + []string{"a", "b", "n0000000001", "n0000000002"}[min(r.IntN(6), 3)]
	}
	o.data = "some data"[:r.IntN(9)]
	ops := []opcode{opCreate, opCreate, opCreate, opSetData, opSetData, opDelete, opDelete, opSetACL}
	if multi {
		ops[7] = opCheck
	}
	if o.op = ops[r.IntN(len(ops))]; o.op == opCreate {
		if o.flags = int32(r.IntN(3)); o.flags == 2 {
			above, _ := split(o.path)
			o.path = above + "/n"
		}
	}
	return o
}

// answer returns the answer to a request from its result on. It passes over events.
func (r *raw) answer(xid int32) *decoder {
	for {
		frame, err := readFrame(r.in)
		check(r.t, err)
		d := &decoder{b: frame}
		got := d.int()
		if d.long(); got == xid {
			return d
		}
		if got != xidNotification {
			r.t.Fatalf("answer to %d, want one to %d", got, xid)
		}
	}
}

// Whatever a few clients at several servers do to a few nodes, one after the other, each is told what it would be by the twin.
func TestTwin(t *testing.T) {
	runs := tier.Size(4, 20)
	if testing.Short() {
		runs = 1
	}
	for seed := range seeded.Series(1, runs) {
		if !runTwin(t, seed) {
			t.Fatalf("repeat with CHORUS_SEED=%d", seed)
		}
	}
}

func runTwin(t *testing.T, seed uint64) bool {
	r := rand.New(rand.NewPCG(seed, 0))
	addrs := start(t, 2, Config{})
	users := map[*raw]identity{}
	begin := func(i int) *raw {
		c := dial(t, addrs[i%2])
		c.hello(0, 0, nil)
		users[c] = c.login(fmt.Sprint("user", i/2), "secret")
		return c
	}
	var clients []*raw
	for i := range 4 {
		c := begin(i)
		clients = append(clients, c)
	}
	nodes := twin{"/": {}, "/t": {}}
	clients[0].create("/t")
	for step := range 300 {
		c := clients[r.IntN(len(clients))]
		randomOp := func(r *rand.Rand, multi bool) twinOp {
			o := randomOp(r, multi)
			if o.by = users[c]; seed%2 == 1 && r.IntN(2) == 0 { // the other runs have only open lists
				o.list = accessList{{allPermissions, o.by}, {permission(r.IntN(allPermissions + 1)), anyone}}
			}
			return o
		}
		var log []string
		compare := func(what string, got any, want any) {
			log = append(log, fmt.Sprintf("%s: %v, want %v", what, got, want))
			if fmt.Sprint(got) != fmt.Sprint(want) {
				t.Errorf("step %d: %v", step, log)
			}
		}
		if r.IntN(30) == 0 {
			if _, err := c.call(opClose, nil); err != nil {
				t.Fatal(err)
			}
			nodes.end(c.id)
			i := slices.Index(clients, c)
			c = begin(i)
			clients[i] = c
		}
		switch r.IntN(4) {
		case 0: // a multi
			var parts []part
			var ops []twinOp
			for range 1 + r.IntN(4) {
				o := randomOp(r, true)
				ops, parts = append(ops, o), append(parts, part{o.op, o.body})
			}
			d := c.multi(parts...)
			trial, failed := maps.Clone(nodes), -1
			var want []string
			var why code
			for i, o := range ops {
				told, result := trial.do(o, c.id)
				if want = append(want, told); result != codeOK {
					failed, why = i, result
					break
				}
			}
			for i, o := range ops {
				d.next()
				switch {
				case failed < 0:
					compare(fmt.Sprintf("part %+v", o), o.told(d), want[i])
				case i == failed:
					compare(fmt.Sprintf("part %+v", o), code(d.int()), why)
				default:
					d.int()
				}
			}
			if failed < 0 {
				nodes = trial
			}
		case 1: // writes that are sent without waiting
			var all []byte
			var ops []twinOp
			for i := range 1 + r.IntN(8) {
				o := randomOp(r, false)
				ops = append(ops, o)
				var e encoder
				e.int(int32(i))
				e.int(int32(o.op))
				o.body(&e)
				all = append(binary.BigEndian.AppendUint32(all, uint32(len(e.b))), e.b...)
			}
			if _, err := c.net.Write(all); err != nil {
				t.Fatal(err)
			}
			for i, o := range ops {
				d := c.answer(int32(i))
				result, told := code(d.int()), ""
				if result == codeOK {
					told = o.told(d)
				}
				want, code := nodes.do(o, c.id)
				compare(fmt.Sprintf("%d of %d at once: %+v", i, len(ops), o), fmt.Sprint(told, result), fmt.Sprint(want, code))
			}
		case 2:
			o := randomOp(r, false)
			d, err := c.call(o.op, o.body)
			result, told := codeOK, ""
			if !errors.As(err, &result) {
				told = o.told(d)
			}
			want, code := nodes.do(o, c.id)
			compare(fmt.Sprintf("%+v", o), fmt.Sprint(told, result), fmt.Sprint(want, code))
		default:
			if _, err := c.call(opSync, func(e *encoder) { e.string("/") }); err != nil {
				t.Fatal(err)
			}
			path := randomOp(r, false).path
			d, err := c.call(opExists, func(e *encoder) {
				e.string(path)
				e.bool(r.IntN(2) == 0)
			})
			if n, found := nodes[path]; n.denies(users[c], mayRead) {
				compare(path, err, codeNoAuth)
			} else if found != (err == nil) {
				compare(path, err, found)
			} else if found {
				compare(path, describe(d.stat()), n)
			}
		}
		if t.Failed() {
			return false
		}
	}
	return true
}
