package zookeeper

import (
	"testing"
)

func deleteBody(path string, version int32) func(e *encoder) {
	return func(e *encoder) {
		e.string(path)
		e.int(version)
	}
}

// The first plan of a write guesses. It must not take a version of the key for that of the node, which has another one
// after several changes in one transaction, nor a node that is remembered for one that exists.
func TestWrongGuesses(t *testing.T) {
	r := dial(t, start(t, 1, Config{})[0])
	r.hello(0, 0, nil)
	r.create("/a")
	r.multi(part{opSetData, setBody("/a", "one")}, part{opSetData, setBody("/a", "two")})
	_, err := r.call(opDelete, deleteBody("/a", 1)) // the version is 2
	refused(t, err, codeBadVersion)
	r.multi(part{opDelete, deleteBody("/a", 2)}, part{opCreate, createBody("/a", 0)})
	_, err = r.call(opDelete, deleteBody("/a", 2))
	refused(t, err, codeBadVersion)

	_, err = r.call(opSetData, setBody("/a", "three"))
	check(t, err)
	_, err = r.call(opDelete, deleteBody("/a", 1))
	check(t, err)
	access := func(e *encoder) {
		e.string("/a")
		e.accessList()
		e.int(-1)
	}
	_, err = r.call(opSetACL, access)
	refused(t, err, codeNoNode)
	r.create("/a")
	d, err := r.call(opSetACL, access)
	check(t, err)
	if s := d.stat(); s.access != 1 {
		t.Errorf("the access list was set %d times, want 1", s.access)
	}
}

// A server remembers a node that clients of another one have replaced since.
func TestReplacedNode(t *testing.T) {
	addrs := start(t, 2, Config{})
	r, other := dial(t, addrs[0]), dial(t, addrs[1])
	r.hello(0, 0, nil)
	other.hello(0, 0, nil)
	r.create("/a")
	r.multi(part{opSetData, setBody("/a", "one")}, part{opSetData, setBody("/a", "two")})
	_, err := other.call(opDelete, deleteBody("/a", 2))
	check(t, err)
	other.create("/a")
	_, err = other.call(opSetData, setBody("/a", "other")) // now the key has the same version, and the node has 1
	check(t, err)
	_, err = r.call(opSetData, func(e *encoder) {
		e.string("/a")
		e.buffer([]byte("three"))
		e.int(2)
	})
	refused(t, err, codeBadVersion)
}
