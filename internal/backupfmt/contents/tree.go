package contents

import (
	"bytes"
	"strconv"
	"strings"

	"github.com/chorus-net/chorus/internal/backupfmt"
)

// The keys of a tree of ZooKeeper, as package overlay/internal/serve/zookeeper lays them out.
const (
	// TreePrefix begins all of them.
	TreePrefix = "zk/"
	// TreeNodes begins the keys of nodes.
	TreeNodes = "zk/n"
	// TreeCounters begins the keys whose versions count what happened to a node. Those of the root stay when all nodes are deleted.
	TreeCounters = "zk/c"
	// TreeSessions begins the key of a session, which ends with the ID of its lease in 16 hex digits.
	TreeSessions = "zk/s/"
	// createdCounter ends the first of the keys that count the children that were created in a node.
	createdCounter = "\x00+"
	// sequenceDigits is the length of the number that ends the name of a sequential node.
	sequenceDigits = 10
)

// children is what a file without counts of changes tells of the children of a node.
type children struct {
	count int64
	next  int64 // above the numbers of all sequential ones
}

// addNode takes in a key of a namespace, which may be a node of a tree.
func (ns *Namespace) addNode(k backupfmt.Key) {
	path, isNode := bytes.CutPrefix(k.Key, []byte(TreeNodes))
	cut := bytes.LastIndex(path, []byte("//"))
	if !isNode || cut < 0 && len(path) > 0 {
		return
	}
	if ns.Tree = true; k.Version != 0 || cut < 0 {
		return
	}
	parent, name := string(path[:cut]), string(path[cut+2:])
	if parent == "" {
		parent = "/"
	}
	c := ns.children[parent]
	if c == nil {
		if ns.children == nil {
			ns.children = make(map[string]*children)
		}
		c = new(children)
		ns.children[parent] = c
	}
	c.count++
	if len(name) >= sequenceDigits {
		if number, err := strconv.ParseUint(name[len(name)-sequenceDigits:], 10, 30); err == nil {
			c.next = max(c.next, int64(number)+1)
		}
	}
}

// recount gives the counter of a node's children a version, if the file has none. So sequential nodes go on above those that exist.
func (ns *Namespace) recount(k *backupfmt.Key) {
	if ns.children == nil {
		return
	}
	if path, ok := strings.CutSuffix(string(k.Key), createdCounter); ok && strings.HasPrefix(path, TreeCounters) {
		if c := ns.children[path[len(TreeCounters):]]; c != nil {
			k.Version = max(c.count, c.next)
		}
	}
}
