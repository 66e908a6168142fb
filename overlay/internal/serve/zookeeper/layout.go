package zookeeper

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/chorus-net/chorus/store/mvcc"
)

// The keys of the namespace, see doc.go. A later format takes other prefixes.
const (
	atNode    = "zk/n"
	atCount   = "zk/c"
	atSweep   = "zk/t"
	atSession = "zk/s/"
	atOrder   = "zk/o/"

	countCreated = '+'
	countDeleted = '-'
	countAccess  = 'a'
	storedList   = 'l'
)

// kind says how a node ends.
type kind byte

const (
	persistent kind = iota
	container       // deleted after its last child
	timed           // deleted when it has no children, and is unmodified for its time to live
	ephemeral       // deleted with its session; the highest number, so that one comparison finds the kinds that can have children
)

const (
	nodeFormat = 1
	headerSize = 2 + 4*8
	nodeHead   = headerSize + 8 + 1

	// markedFormat is that of a node which has, or has had, another list than the open one. Releases without access lists
	// cannot read it. node.modified stands before its data.
	markedFormat = 2

	// The flags in the last byte of the head.
	hasData = 1
	isKept  = 2
)

// node is the value of a node's key: a header, and the fields that setting the data rewrites.
//
// The header is fixed for the node's life, so that writers can tell the node from a later one with the same path. That matters
// when a transaction deletes a node and creates it again. It can change a key only once, so the key and its versions continue.
type node struct {
	// The header.
	marked bool // it has markedFormat
	kind   kind
	// base is the key's version before the node's first. It is -1 for a built-in node, which exists before its key does.
	base    int64
	created int64 // zxid, or one of the constants below
	ctime   int64 // in milliseconds since 1970
	ttl     int64 // in milliseconds; 0 for other kinds than timed

	mtime int64  // as ctime
	data  []byte // nil if the client has sent none

	// kept says that this version of the key has only set the mark. modified then is the zxid of the data.
	kept     bool
	modified int64
}

// A writer does not know the revision of its transaction, so it cannot write the zxid of a new node.
const (
	createdWithKey = 0  // the zxid is the create revision of the key
	createdNow     = -1 // it is the revision of this version of the key; the next version has the zxid itself
)

var root = node{base: -1}

func (n *node) header() []byte {
	b := append(make([]byte, 0, nodeHead+8+len(n.data)), nodeFormat, byte(n.kind))
	if n.marked {
		b[0] = markedFormat
	}
	for _, v := range [...]int64{n.base, n.created, n.ctime, n.ttl} {
		b = binary.BigEndian.AppendUint64(b, uint64(v))
	}
	return b
}

func (n *node) encode() []byte {
	b := binary.BigEndian.AppendUint64(n.header(), uint64(n.mtime))
	var flags byte
	if n.data != nil {
		flags |= hasData
	}
	if n.kept {
		flags |= isKept
	}
	if b = append(b, flags); n.marked {
		b = binary.BigEndian.AppendUint64(b, uint64(n.modified))
	}
	return append(b, n.data...)
}

// errFormat is returned for a node that a newer release has written.
var errFormat = fmt.Errorf("node for ZooKeeper clients: %w", mvcc.ErrNewer)

// decodeNode reads the value of a node's key. The node of a key that does not exist is the root.
func decodeNode(kv *mvcc.KV) (n node, err error) {
	if kv.Version == 0 {
		return root, nil
	}
	b := kv.Value
	n.marked = len(b) >= nodeHead+8 && b[0] == markedFormat
	if !n.marked && (len(b) < nodeHead || b[0] != nodeFormat) {
		return n, errFormat
	}
	n.kind = kind(b[1])
	for i, v := range [...]*int64{&n.base, &n.created, &n.ctime, &n.ttl, &n.mtime} {
		*v = int64(binary.BigEndian.Uint64(b[2+8*i:]))
	}
	flags, data := b[nodeHead-1], b[nodeHead:]
	if n.marked {
		n.kept, n.modified, data = flags&isKept != 0, int64(binary.BigEndian.Uint64(data)), data[8:]
	}
	if flags&hasData != 0 {
		n.data = data
	}
	return n, nil
}

// withoutData returns a node's key with a value that lacks the data. It shares no memory with them.
func withoutData(n node, kv mvcc.KV) mvcc.KV {
	n.data = nil
	kv.Key, kv.Value = nil, n.encode()
	return kv
}

// zxid returns that of the node's creation.
func (n *node) zxid(kv *mvcc.KV) int64 {
	if n.ctime == 0 { // it is built in
		return 0
	}
	switch n.created {
	case createdWithKey:
		return kv.Create
	case createdNow:
		return kv.Mod
	default:
		return n.created
	}
}

// version returns how often the data of a node was set, from the version of its key.
func (n *node) version(key int64) int32 { return int32(key - 1 - n.base) }

// split returns the parent of a path, and the name of the node in it.
func split(path string) (parent, name string) {
	i := strings.LastIndexByte(path, '/')
	if i == 0 {
		return "/", path[1:]
	}
	return path[:i], path[i+1:]
}

// inner returns the prefix of the paths below a node, without the trailing slash.
func inner(path string) string {
	if path == "/" {
		return ""
	}
	return path
}

// nodeKey returns the key of a node: its path, with the last slash twice. So the children of a node are a range, and all
// that is below it is another.
func nodeKey(path string) []byte {
	if path == "/" {
		return []byte(atNode)
	}
	parent, name := split(path)
	return []byte(atNode + inner(parent) + "//" + name)
}

// nodePath returns the path of a node's key, or "" for another key.
func nodePath(key []byte) string {
	path, ok := bytes.CutPrefix(key, []byte(atNode))
	if !ok {
		return ""
	}
	if len(path) == 0 {
		return "/"
	}
	i := bytes.LastIndex(path, []byte("//"))
	if i < 0 {
		return ""
	}
	return string(path[:i]) + string(path[i+1:])
}

// childrenOf and below return the ranges of the nodes in a node, and of all below it.
func childrenOf(path string) (from, end []byte) { return within(atNode + inner(path) + "//") }

func below(path string) (from, end []byte) { return within(atNode + inner(path) + "/") }

// countersOf returns the range of the keys that count how often something happened to a node.
func countersOf(path string) (from, end []byte) { return within(atCount + path + "\x00") }

// within returns the range of the keys with a prefix.
func within(prefix string) (from, end []byte) {
	end = []byte(prefix)
	end[len(end)-1]++
	return []byte(prefix), end
}

func counterKey(path string, counter byte) []byte {
	return append([]byte(atCount+path+"\x00"), counter)
}

// createdKey returns one of the keys that count a node's created children. A transaction can put a key only once, so it uses
// several stripes for several children of the same node, see appendCreated.
func createdKey(path string, stripe int) []byte {
	key := counterKey(path, countCreated)
	if stripe > 0 {
		key = append(key, byte(stripe))
	}
	return key
}

func sweepKey(path string) []byte { return []byte(atSweep + path) }

func sessionKey(id int64) []byte { return fmt.Appendf(nil, "%s%016x", atSession, uint64(id)) }

func orderKey(id int64) []byte { return fmt.Appendf(nil, "%s%016x", atOrder, uint64(id)) }

// counters are what the keys of countersOf say about a node.
type counters struct {
	created  int64 // children that were created
	access   int64 // how often the access list was set
	modified int64 // revision of the last change of the children, except for ends of sessions
}

func countersIn(kvs []mvcc.KV, path string) (c counters) {
	for i := range kvs {
		kv := &kvs[i]
		which := kv.Key[len(atCount)+len(path)+1]
		switch which {
		case countAccess:
			c.access = kv.Version
			continue
		case storedList:
			continue
		case countCreated:
			c.created += kv.Version
		}
		c.modified = max(c.modified, kv.Mod)
	}
	return c
}

// stat returns a node's stat from its key, its counters and its number of children. The key's value may be left out.
func (n *node) stat(kv *mvcc.KV, c counters, children int64) stat {
	created := n.zxid(kv)
	s := stat{
		created: created, modified: kv.Mod, ctime: n.ctime, mtime: n.mtime,
		version: n.version(kv.Version), cversion: int32(2*c.created - children), access: int32(c.access),
		length: int32(len(n.data)), children: int32(children), childrenModified: max(c.modified, created),
	}
	if n.kept {
		s.modified = n.modified
	}
	if n.kind == ephemeral {
		s.owner = kv.Lease
	}
	return s
}
