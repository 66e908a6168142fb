package compare

import (
	"fmt"
	"slices"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// entry is one of an access list in a request.
type entry struct {
	permissions int32
	scheme, id  string
}

const users = 3

func digest(user int) string { return zk.DigestACL(0, fmt.Sprint("user", user), "secret")[0].ID }

// list returns an access list. Some user may always change it, so that no node stays closed for the whole run.
func (g *generator) list() []entry {
	list := []entry{{zk.PermAdmin | g.Int32N(16), "digest", digest(g.IntN(users))}}
	for range g.IntN(4) {
		ids := [][2]string{
			{"world", "anyone"},
			{"auth", ""},
			{"digest", digest(g.IntN(users))},
			{"digest", "user0:wrong"},
			{"ip", "127.0.0.1"},
			{"ip", "127.9.9.9/8"},
			{"ip", "127.0.0.2/31"},
		}
		if g.oneIn(15) {
			ids = [][2]string{
				{"world", "nobody"},
				{"unknown", "x"},
				{"sasl", "x"},
				{"super", ""},
				{"digest", "user0"},
				{"digest", "user0:"},
				{"digest", ":x::"},
				{"digest", "a:b:c"},
				{"ip", "host"},
				{"ip", "1.2.3"},
				{"ip", "1.2.3.4/33"},
				{"ip", "1.2.3.4/"},
				{"auth", "anything"},
			}
		}
		id := ids[g.IntN(len(ids))]
		list = append(list, entry{g.Int32N(32), id[0], id[1]})
	}
	if g.oneIn(10) {
		list = append(list, list[0])
	}
	return list
}

// protect gives some of the nodes of a request other lists than the open one.
func (g *generator) protect(q request) request {
	for i, v := range q.body {
		if part, ok := v.(request); ok {
			q.body[i] = g.protect(part)
		} else if v == access(true) && (q.op == opSetACL || g.oneIn(2)) {
			q.body[i] = g.list()
		}
	}
	return q
}

// The same access lists allow and refuse the same calls, and hide the same events.
func TestAccessLists(t *testing.T) {
	tier.Real(t)
	servers := startBoth(t)
	g := &generator{Rand: seeded.Rand(t)}
	clients := make([]*twins, users+1) // the last has no password
	for i := range clients {
		clients[i] = g.connect(t, servers[0], servers[1])
		if i < users {
			clients[i].both(request{opAuth, []any{int32(0), "digest", fmt.Sprintf("user%d:secret", i)}}, "")
		}
	}
	first := clients[0]
	first.both(request{opCreate, []any{base, []byte(nil), []entry{{zk.PermAll, "auth", ""}}, int32(0)}}, "the first change")
	hides := clients[users].theirs.call(request{opExists, []any{base, false}}, "") == "result -102"
	if !hides {
		t.Log("this release of ZooKeeper checks no list for exists and for events, so they are left out: see -classpath")
	}
	refused := 0
	for i := range *calls {
		c, q, change := clients[g.IntN(len(clients))], g.protect(g.request()), fmt.Sprintf("change %d", i)
		if !hides && (q.op == opExists || q.op == opAddWatch || slices.Contains(q.body, any(true))) {
			continue
		}
		if g.oneIn(10) {
			q = request{opSetACL, []any{g.path(), g.list(), int32(-1)}}
		}
		if c.both(q, change) == "result -102" {
			refused++
		}
		for _, c := range clients {
			c.sameEvents(q.String(), q.op == opMulti)
		}
	}
	t.Logf("%d of %d calls were refused with NoAuth", refused, *calls)
	first.both(request{opAuth, []any{int32(0), "digest", "second:secret"}}, "")
	first.both(request{opAuth, []any{int32(0), "ip", ""}}, "")
	first.both(request{opWhoAmI, nil}, "")
	first.both(request{opAuth, []any{int32(0), "unknown", "x"}}, "")
}
