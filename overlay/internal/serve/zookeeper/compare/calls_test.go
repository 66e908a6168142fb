package compare

import (
	"flag"
	"fmt"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay/internal/serve/zookeeper"
	"github.com/chorus-net/chorus/store/mvcc/mvcctest"
)

var calls = flag.Int("calls", 2000, "make so many calls")

// twins are two connections with the same requests, to a server of ZooKeeper and to ours.
type twins struct {
	t            *testing.T
	name         string
	theirs, ours *client
	differences  int
}

// both makes a call at both servers and compares the answers.
func (c *twins) both(q request, change string) string {
	c.t.Helper()
	want := c.theirs.call(q, change)
	if diff := cmp.Diff(want, c.ours.call(q, change)); diff != "" {
		c.differs("%s, %s: %s\n-ZooKeeper +ours:\n%s", c.name, change, q, diff)
	}
	return want
}

// differs reports a difference. After some, all else may follow from them.
func (c *twins) differs(format string, args ...any) {
	c.t.Helper()
	c.t.Errorf(format, args...)
	if c.differences++; c.differences > 3 {
		c.t.FailNow()
	}
}

// sameEvents compares the events that both connections were sent.
func (c *twins) sameEvents(after string, multi bool) {
	c.t.Helper()
	c.catchUp()
	if multi { // a node that was changed several times may be told once, and in another order
		for _, one := range []*client{c.theirs, c.ours} {
			slices.Sort(one.events)
			one.events = slices.Compact(one.events)
		}
	}
	if diff := cmp.Diff(c.theirs.events, c.ours.events); diff != "" {
		c.differs("%s has other events after %s\n-ZooKeeper +ours:\n%s", c.name, after, diff)
	}
	c.theirs.events, c.ours.events = nil, nil
}

// catchUp has both connections get the events of all changes so far.
func (c *twins) catchUp() {
	c.t.Helper()
	c.both(request{opSync, []any{base}}, "")
	c.both(request{opExists, []any{base + "/none", false}}, "")
}

// end ends the session, and with it its nodes, and begins another one.
func (c *twins) end(change string, others []*twins) {
	c.t.Helper()
	gone := quoted.FindAllStringSubmatch(c.both(request{opEphemerals, []any{base}}, ""), -1)
	c.both(request{op: opClose}, change)
	for _, one := range []*client{c.theirs, c.ours} {
		one.id, one.password, one.events = 0, nil, nil
		one.connect()
		one.server.sessions[one.id] = c.name
	}
	for _, other := range others {
		other.sameEvents("the end of a session", true)
	}
	for _, path := range gone { // our parents do not say that their last child went with a session
		parent, _ := filepath.Split(path[1])
		c.both(request{opCreate, []any{parent + "last", []byte(nil), access(true), int32(0)}}, change+", created")
		c.both(request{opDelete, []any{parent + "last", int32(-1)}}, change+", deleted")
	}
}

// comeBack has the client connect again, and say what it has watched. Meanwhile there was a change, or none.
func (c *twins) comeBack(g *generator, change string, other *twins) {
	c.t.Helper()
	missed := g.oneIn(2)
	lists := make([][]string, 5) // for data, for nodes that did not exist, for children, persistent, and recursive
	for range g.IntN(6) {
		path := g.path()
		once, mode := watching(path)
		exists := strings.HasPrefix(c.both(request{opExists, []any{path, false}}, ""), "result 0")
		i := 1
		switch {
		case !once && missed: // ZooKeeper does not tell what these have missed
			continue
		case !once:
			i = 3 + int(mode)
		case exists:
			i = 2 * g.IntN(2)
		}
		lists[i] = append(lists[i], path)
	}
	c.theirs.conn.Close()
	c.ours.conn.Close()
	if missed {
		other.both(g.write(), change)
	}
	c.theirs.connect()
	c.ours.connect()
	c.both(request{opSetWatches2, []any{seen{}, lists[0], lists[1], lists[2], lists[3], lists[4]}}, "")
}

var quoted = regexp.MustCompile(`"([^"]+)"`)

func (g *generator) connect(t *testing.T, theirs, ours *server) *twins {
	g.clients++
	c := &twins{t: t, name: fmt.Sprintf("client %d", g.clients), theirs: &client{t: t, server: theirs}, ours: &client{t: t, server: ours}}
	for _, one := range []*client{c.theirs, c.ours} {
		one.connect()
		one.server.sessions[one.id] = c.name
	}
	return c
}

// startBoth starts a server of ZooKeeper, and ours.
func startBoth(t *testing.T) [2]*server {
	need(t, "default-jdk-headless", "libzookeeper-java")
	local := mvcctest.New()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served, err := zookeeper.Serve(l, zookeeper.Config{Service: local, Namespace: "app"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { served.Close(); local.Close() })
	servers := [2]*server{{name: "ZooKeeper", addr: startZooKeeper(t)}, {name: "Chorus", addr: l.Addr().String()}}
	for _, s := range servers {
		s.changes, s.sessions = map[int64]string{}, map[int64]string{0: "nobody"}
	}
	return servers
}

// The same calls have the same answers, and the same watches tell the same events.
func TestCalls(t *testing.T) {
	tier.Real(t)
	servers := startBoth(t)
	status, _ := word(servers[0].addr, "srvr")
	g := &generator{Rand: seeded.Rand(t), recent: !regexp.MustCompile(`version: 3\.[0-8]\.`).MatchString(status)}
	clients := make([]*twins, 3)
	for i := range clients {
		clients[i] = g.connect(t, servers[0], servers[1])
	}
	clients[0].both(request{opCreate, []any{base, []byte(nil), access(true), int32(0)}}, "the first change")
	for i := range *calls {
		c := clients[g.IntN(len(clients))]
		q, change := g.request(), fmt.Sprintf("change %d", i)
		switch {
		case g.oneIn(100):
			c.end(change, clients)
		case g.oneIn(100):
			c.comeBack(g, change, clients[(slices.Index(clients, c)+1)%len(clients)])
		default:
			c.both(q, change)
		}
		for _, c := range clients {
			c.sameEvents(q.String(), q.op == opMulti)
		}
	}
}
