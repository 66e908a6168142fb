package overlay

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay/client"
)

// within runs calls side by side, and reports those that fail or take longer than limit.
func within(t *testing.T, limit time.Duration, calls map[string]func() error) {
	t.Helper()
	var all sync.WaitGroup
	for name, call := range calls {
		all.Go(func() {
			began := time.Now()
			err := call()
			if t.Logf("%s took %v", name, time.Since(began)); err != nil || time.Since(began) > limit {
				t.Errorf("%s: %v after %v", name, err, time.Since(began))
			}
		})
	}
	all.Wait()
}

// A command without a time limit does not wait for ever for an ordered namespace that has lost its majority.
func TestNoMajorityEndsPatientCalls(t *testing.T) { virtual(t, testNoMajorityEndsPatientCalls) }

func testNoMajorityEndsPatientCalls(t *testing.T) {
	s := ringOnSites(t, memnet.Line{Delay: 5 * time.Millisecond}, nil, 1, 1, 1)
	n := s.all[0]
	_, err := n.Append(t.Context(), AppendSpec{Table: "clicks", Events: [][]byte{[]byte(`{"a":1}`)}})
	wait.NoError(t, err)
	s.cutOff(s.all[1:]...)
	ctx, cancel := context.WithTimeout(t.Context(), 365*24*time.Hour) // as the command line has it
	defer cancel()
	noQuorum := func(err error) error {
		if errors.Is(err, ErrQuorum) {
			return nil
		}
		return fmt.Errorf("want no quorum, got %v", err)
	}
	within(t, 40*time.Second, map[string]func() error{
		"get":    func() error { _, err := n.Get(ctx, "clicks/x"); return noQuorum(err) },
		"backup": func() error { _, err := n.Backup(ctx, io.Discard, client.BackupOptions{}); return noQuorum(err) },
		"export": func() error { _, err := n.ordered.Export(ctx, "clicks", nil, 0); return noQuorum(err) },
		"table read": func() (err error) {
			for _, err = range n.ReadTable(ctx, ReadTableSpec{Table: "clicks"}) {
				break
			}
			return noQuorum(err)
		},
	})
}

// seesPuts returns a call that puts keys at a writer, and waits until a watch has shown all of them.
func seesPuts(t *testing.T, watcher, writer *Node, prefix string) func() error {
	t.Helper()
	w, err := watcher.Watch(t.Context(), client.WatchSpec{Prefix: prefix})
	wait.NoError(t, err)
	t.Cleanup(func() { w.Close() })
	return func() error {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		missing := make(map[string]bool)
		for i := range 8 {
			key := fmt.Sprint(prefix, i)
			if _, err := writer.Put(ctx, key, nil); err != nil {
				return err
			}
			missing[key] = true
		}
		for len(missing) > 0 {
			e, err := w.Next(ctx)
			if err != nil {
				return err
			}
			delete(missing, e.Key)
		}
		return nil
	}
}

// Watches and backups go on at other voters when one falls silent, long before their calls would run out.
func TestLongCallsLeaveSilentPeer(t *testing.T) { virtual(t, testLongCallsLeaveSilentPeer) }

func testLongCallsLeaveSilentPeer(t *testing.T) {
	s := ringOnSites(t, memnet.Line{Delay: 10 * time.Millisecond}, nil, 3, 1, 1)
	_, err := s.all[0].ChangeNamespace(t.Context(), Namespace{Name: "bank", Class: client.ClassOrdered}, "class")
	wait.NoError(t, err)
	s.calm(t) // shards have moved by then
	// One peer of site a votes for "bank", and the others of that site ask it first.
	id, err := s.all[0].kv.OrderedShard(t.Context(), "bank")
	wait.NoError(t, err)
	c, err := s.all[0].kv.ConfigOf(t.Context(), id)
	wait.NoError(t, err)
	i := max(slices.IndexFunc(s.at[0], func(n *Node) bool { return c.IsVoter(n.mesh.Self) }), 0)
	silent, n := s.at[0][i], s.at[0][(i+1)%3]
	s.Link(0, 0, memnet.Line{Delay: time.Millisecond}) // a round trip of 0 counts as not measured
	_, err = n.mesh.RoundTrip(t.Context(), silent.mesh.Self.Peer, time.Second)
	wait.NoError(t, err)
	watches := map[string]func() error{"watch": seesPuts(t, n, n, "plain/"), "ordered watch": seesPuts(t, n, n, "bank/")}
	s.cutOff(silent)
	var backup sync.WaitGroup
	backup.Go(func() {
		within(t, 30*time.Second, map[string]func() error{
			"backup": func() error { _, err := n.Backup(t.Context(), io.Discard, client.BackupOptions{}); return err },
		})
	})
	within(t, 12*time.Second, watches)
	backup.Wait()
}

// A guest goes on at other members when the one that it uses falls silent, or all its contacts do.
func TestGuestLeavesSilentMembers(t *testing.T) {
	t.Parallel()
	for _, lost := range []int{1, 3} {
		t.Run(fmt.Sprint(lost), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				// Each shard has all seven peers as voters, so any three may be lost.
				s := ringOnSites(t, memnet.Line{Delay: 50 * time.Millisecond}, func(c *Config) { c.Replicas = 7 }, 3)
				for range 4 {
					s.add(t, 0, func(c *Config) { c.Replicas = 7 })
				}
				wait.Until(t, "seven voters each", func() error { return alike(s.all, 7) })
				ctx := t.Context()
				g := asGuest(t, s.all[0], "submit", func(c *Config) { s.Place(1, c.Network.(*memnet.Host)) })
				s.Link(0, 1, memnet.Line{Delay: 50 * time.Millisecond})
				wait.For(t, "three contacts", func() bool { return len(g.guest.Contacts()) == 3 })
				job, err := g.Submit(ctx, JobSpec{Code: Code{Func: "sleep"}, Inputs: [][]byte{[]byte("1h")}, Time: 2 * time.Hour, Durable: true})
				wait.NoError(t, err)
				var silent, rest []*Node
				for _, n := range s.all {
					if slices.Contains(g.guest.Contacts()[:lost], n.mesh.Self.Peer) {
						silent = append(silent, n)
					} else {
						rest = append(rest, n)
					}
				}
				_, err = rest[0].Put(ctx, "k", []byte("v"))
				wait.NoError(t, err)
				calls := map[string]func() error{
					"watch": seesPuts(t, g, rest[0], "plain/"),
					"get":   func() error { _, err := g.Get(ctx, "k"); return err },
					"submit after a pause": func() error {
						time.Sleep(6 * time.Second)
						_, err := g.Submit(ctx, JobSpec{Code: Code{Func: "sleep"}, Inputs: [][]byte{[]byte("1ms")}})
						return err
					},
				}
				if lost == 1 {
					calls["job"] = func() error { _, err := g.Job(ctx, job); return err }
				}
				s.cutOff(silent...)
				within(t, 10*time.Second, calls)
			})
		})
	}
}
