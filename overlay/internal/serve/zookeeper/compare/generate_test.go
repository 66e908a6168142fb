package compare

import (
	"fmt"
	"math/rand/v2"
)

// base is the node in which all others are, since a server of ZooKeeper has nodes of its own beside it.
const base = "/compare"

// generator makes requests about few nodes and versions, so that they meet.
type generator struct {
	*rand.Rand
	clients int
	recent  bool // ZooKeeper is of release 3.9 or later
}

func (g *generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g *generator) path() string {
	path := base
	for range g.IntN(4) {
		path += "/" + []string{"a", "b", "c", "a0000000001", "a0000000002"}[min(g.IntN(8), 4)]
	}
	return path
}

// written is path for writes, some of which are refused.
func (g *generator) written() string {
	if g.oneIn(60) {
		return []string{"x", base + "/\x00"}[g.IntN(2)]
	}
	return g.path()
}

// watching returns what a client may watch a node with. It is one way for each path: with several at once ZooKeeper
// forgot some before release 3.9.
func watching(path string) (once bool, mode int32) {
	n := int32(len(path)) % 4
	return n < 2, n % 2
}

func (g *generator) data() []byte {
	if g.oneIn(5) {
		return nil
	}
	return fmt.Appendf(nil, "%d", g.IntN(1000))[:g.IntN(2)]
}

func (g *generator) version() int32 {
	if g.oneIn(2) {
		return -1
	}
	return int32(g.IntN(4))
}

// write returns a request that may be a part of a multi.
func (g *generator) write() request {
	switch g.IntN(8) {
	case 0, 1, 2:
		return request{[]int32{opCreate, opCreate2}[g.IntN(2)], []any{g.written(), g.data(), access(!g.oneIn(40)), int32(g.IntN(4))}}
	case 3:
		return request{opContainer, []any{g.written(), g.data(), access(true), int32(4)}}
	case 4, 5:
		return request{opDelete, []any{g.written(), g.version()}}
	default:
		return request{opSetData, []any{g.written(), g.data(), g.version()}}
	}
}

func (g *generator) request() request {
	path := g.path()
	once, mode := watching(path)
	watch := once && g.oneIn(2)
	switch g.IntN(24) {
	case 0:
		return request{opExists, []any{path, watch}}
	case 1:
		return request{opGetData, []any{path, watch}}
	case 2:
		return request{opGetChildren, []any{path, watch}}
	case 3:
		return request{opChildren2, []any{path, watch}}
	case 4:
		return request{opGetACL, []any{path}}
	case 5:
		return request{opSetACL, []any{path, access(!g.oneIn(10)), g.version()}}
	case 6:
		if once {
			return request{opGetData, []any{path, true}}
		}
		return request{opAddWatch, []any{path, mode}}
	case 7:
		kind := int32(3) // all
		if once {
			kind = int32(1 + g.IntN(3))
		}
		if g.recent {
			kind = int32(1 + g.IntN(5))
		}
		return request{opRemoveWatch, []any{path, kind}}
	case 8:
		return request{opEphemerals, []any{path}}
	case 9:
		return request{opAllChildren, []any{path}}
	case 10:
		return request{opWhoAmI, nil}
	case 11, 12, 13:
		q := request{op: opMulti}
		for range g.IntN(5) {
			part := g.write()
			if part.op == opCreate2 && !g.recent { // ZooKeeper has answered it without the stat before release 3.9
				part.op = opCreate
			}
			if g.oneIn(5) {
				part = request{opCheck, []any{g.path(), g.version()}}
			}
			q.body = append(q.body, part)
		}
		return q
	case 14:
		q := request{op: opMultiRead}
		for range g.IntN(4) {
			q.body = append(q.body, request{[]int32{opGetData, opGetChildren}[g.IntN(2)], []any{g.path(), false}})
		}
		return q
	case 15:
		return request{opTimed, []any{path, g.data(), access(true), int32(5 + g.IntN(2)), int64(1000_000)}}
	default:
		return g.write()
	}
}
