package zookeeper

import (
	"testing"
)

// part is a request in a multi.
type part struct {
	op   opcode
	body func(e *encoder)
}

func (r *raw) multi(parts ...part) *decoder {
	r.t.Helper()
	d, err := r.call(opMulti, func(e *encoder) {
		for _, p := range parts {
			e.multiHeader(p.op, false, -1)
			p.body(e)
		}
		e.multiHeader(opError, true, -1)
	})
	check(r.t, err)
	return d
}

func setBody(path, data string) func(e *encoder) {
	return func(e *encoder) {
		e.string(path)
		e.buffer([]byte(data))
		e.int(-1)
	}
}

// These answers are as those of ZooKeeper, which package compare shows where it is installed.
func TestAnswers(t *testing.T) {
	r := dial(t, start(t, 1, Config{})[0])
	r.hello(0, 0, nil)
	r.create("/a")

	// Clients know the result of a container in a multi as that of create2.
	d := r.multi(part{opCreateContainer, createBody("/a/box", 4)}, part{opCreate2, createBody("/a/b", 0)})
	if op, _ := d.next(); op != opCreate2 || d.string() != "/a/box" {
		t.Errorf("container created by %d", op)
	}
	d.take(statSize)
	if op, _ := d.next(); op != opCreate2 || d.string() != "/a/b" || d.stat().created == 0 {
		t.Errorf("node created by %d", op)
	}

	// The first that fails is named, also if a later one could never be.
	d = r.multi(part{opDelete, func(e *encoder) { e.string("/none"); e.int(-1) }}, part{opCreate, createBody("no path", 0)})
	d.next()
	if got := code(d.int()); got != codeNoNode {
		t.Errorf("the first failed with %v", got)
	}

	// A stat in a multi is that of the moment.
	d = r.multi(part{opSetData, setBody("/a", "four")}, part{opCreate, createBody("/a/c", 0)})
	d.next()
	if s := d.stat(); s.children != 2 || s.cversion != 2 || s.version != 1 || s.length != 4 {
		t.Errorf("got %+v", s)
	}

	// The length is there although the data were set, and not read.
	d, err := r.call(opSetACL, func(e *encoder) { e.string("/a"); e.accessList(); e.int(-1) })
	check(t, err)
	if s := d.stat(); s.length != 4 || s.access != 1 || s.children != 3 {
		t.Errorf("got %+v", s)
	}

	_, err = r.call(opGetAllChildrenNumber, func(e *encoder) { e.string("/none") })
	refused(t, err, codeNoNode)
}

// statSize is the length of a stat, in bytes.
const statSize = 68

func (d *decoder) stat() stat {
	return stat{
		created: d.long(), modified: d.long(), ctime: d.long(), mtime: d.long(), version: d.int(), cversion: d.int(), access: d.int(),
		owner: d.long(), length: d.int(), children: d.int(), childrenModified: d.long(),
	}
}
