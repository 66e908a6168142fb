package zookeeper

import (
	"fmt"
	"path"
	"strings"
	"sync"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/store/mvcc/mvcctest"
)

// The numbers of sequential nodes begin anew in a parent that was created again, also at a server that remembers those of
// the old one. Otherwise a later node could have a lower number, and two clients hold one lock.
func TestSequenceOfNewParent(t *testing.T) {
	addrs := start(t, 2, Config{})
	r, other := dial(t, addrs[0]), dial(t, addrs[1])
	r.hello(0, 0, nil)
	other.hello(0, 0, nil)
	next := func(r *raw, want string) {
		t.Helper()
		d, err := r.call(opCreate, createBody("/q/n-", 2))
		check(t, err)
		if path := d.string(); path != want {
			t.Errorf("created %s, want %s", path, want)
		}
	}
	r.create("/q")
	r.multi(part{opCreate, createBody("/q/n-", 2)}, part{opCreate, createBody("/q/n-", 2)})
	next(r, "/q/n-0000000002")
	for _, path := range []string{"/q/n-0000000000", "/q/n-0000000001", "/q/n-0000000002", "/q"} {
		_, err := other.call(opDelete, deleteBody(path, -1))
		check(t, err)
	}
	other.create("/q")
	next(other, "/q/n-0000000000")
	next(other, "/q/n-0000000001")
	next(r, "/q/n-0000000002")
}

// Whoever creates sequential nodes, in whichever way, each has the number of nodes that were created before it in the same
// parent. Some clients delete the parent whenever it is empty, and all create it again.
func TestSequenceOrder(t *testing.T) {
	local := mvcctest.New()
	defer func() { _ = local.Close() }()
	addrs := start(t, 3, Config{Service: local})
	var clients sync.WaitGroup
	for i := range 9 {
		r := dial(t, addrs[i%3])
		r.hello(0, 0, nil)
		clients.Go(func() {
			var mine []string
			for range 150 {
				switch n := seeded.Shared.IntN(10); {
				case n < 3 && len(mine) > 0 || len(mine) > 2:
					if _, err := r.call(opDelete, deleteBody(mine[0], -1)); err != nil {
						t.Errorf("delete %s: %v", mine[0], err)
					}
					mine = mine[1:]
					_, _ = r.call(opDelete, deleteBody("/q", -1))
				case n < 5:
					d, err := r.call(opMulti, func(e *encoder) {
						for range 2 {
							e.multiHeader(opCreate, false, -1)
							createBody("/q/n-", 2)(e)
						}
						e.multiHeader(opError, true, -1)
					})
					if err != nil {
						t.Error(err)
						return
					}
					for range 2 {
						if op, _ := d.next(); op != opCreate {
							_, _ = r.call(opCreate, createBody("/q", 0))
							break
						}
						mine = append(mine, d.string())
					}
				default:
					d, err := r.call(opCreate, createBody("/q/n-", 2))
					if err != nil {
						_, _ = r.call(opCreate, createBody("/q", 0))
						continue
					}
					mine = append(mine, d.string())
				}
			}
		})
	}
	clients.Wait()
	follower, err := local.Follow(t.Context(), "app", 1)
	check(t, err)
	defer func() { _ = follower.Close() }()
	status, err := local.Status(t.Context(), "app")
	check(t, err)
	created, nodes := 0, 0
	for upTo := int64(0); upTo < status.Revision; {
		events, at, err := follower.Next(t.Context())
		check(t, err)
		upTo = at
		for _, e := range events {
			switch p := nodePath(e.KV.Key); {
			case p == "/q":
				created = 0
			case strings.HasPrefix(p, "/q/") && !e.Deleted:
				if want := fmt.Sprintf("n-%010d", created); path.Base(p) != want {
					t.Fatalf("at revision %d %s was created, want %s", e.KV.Mod, p, want)
				}
				created++
				nodes++
			}
		}
	}
	if nodes < 100 {
		t.Errorf("only %d nodes were created, so this shows little", nodes)
	}
}
