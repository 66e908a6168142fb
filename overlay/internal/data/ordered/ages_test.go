package ordered

import (
	"encoding/hex"
	"fmt"
	"testing"
	"time"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// The leases of agedLeader, by their IDs.
const (
	keyLease   = 1 + iota // a key's time to live, of an hour
	longLease             // an hour, as clients of etcd grant it
	shortLease            // a lock of 30 s
	longLock              // a lock of an hour
)

// agedLeader returns a leader whose leases were granted 20 minutes ago, by its ages.
func agedLeader(t *testing.T) *group {
	t.Helper()
	g := alone(t)
	g.campaign(t)
	put := func(key string, l mvcc.Lease) *mvcc.Txn {
		return &mvcc.Txn{Leases: []mvcc.Lease{l}, Then: []mvcc.Op{{Put: &mvcc.Put{Key: []byte(key), Lease: l.ID}}}}
	}
	for _, c := range []mvcc.Command{
		{Txn: put("key", mvcc.Lease{ID: keyLease, TTL: 3600})},
		{Grant: &mvcc.Lease{ID: longLease, TTL: 3600}},
		{Txn: put(fmt.Sprintf("door/%x", shortLease), mvcc.Lease{ID: shortLease, TTL: 30})},
		{Txn: put(fmt.Sprintf("gate/%x", longLock), mvcc.Lease{ID: longLock, TTL: 3600})},
	} {
		c.Namespace = "bank"
		to := make(chan answer, 1)
		g.propose(c.AppendTo(nil), to)
		g.until(t, "a lease is granted", func() bool { return len(to) > 0 })
	}
	g.until(t, "the leader has pledged", func() bool { return g.ages.pledged })
	g.ages.base += 20 * time.Minute
	return g
}

// restarted returns the group after a restart of its peer, as the leader of the next term.
func (g *group) restarted(t *testing.T) *group {
	t.Helper()
	g.saveClock()
	g.rest(t)
	next := newGroup(g.logs, g.id)
	if err := next.open(t.Context()); err != nil {
		t.Fatal(err)
	}
	next.campaign(t)
	next.until(t, "it knows the leases", func() bool { return next.leases.known })
	return next
}

func TestTimeLeftAtNextLeader(t *testing.T) {
	const full, rest, short = time.Hour, 40 * time.Minute, 30 * time.Second
	for _, tt := range []struct {
		name   string
		before func(*testing.T, *group)
		want   [4]time.Duration // by the IDs of the leases
	}{
		{"nothing was renewed", func(*testing.T, *group) {}, [4]time.Duration{rest, rest, short, rest}},
		{"all were renewed", func(t *testing.T, g *group) {
			t.Helper()
			for _, c := range g.leases.clocks {
				noticed := g.renew(c)
				g.until(t, "the notice is applied", func() bool { return noticed == nil || len(noticed) > 0 })
				if g.renew(c) != nil || c.id == shortLease && noticed != nil {
					t.Errorf("lease %d takes a needless notice", c.id)
				}
			}
		}, [4]time.Duration{full, full, short, full}},
		{"owners get a minute", func(_ *testing.T, g *group) {
			g.ages.base += rest - short
		}, [4]time.Duration{short, leaseGrace, short, leaseGrace}},
		{"the leader was of an earlier release", func(_ *testing.T, g *group) {
			g.ages.pledged = false
		}, [4]time.Duration{rest, full, short, full}},
		{"an earlier release has applied entries here", func(t *testing.T, g *group) {
			t.Helper()
			g.saveClock()
			g.rest(t)
			clear(g.ages.of) // so they are not saved any more
			g.put(t, "other", nil)
		}, [4]time.Duration{full, full, short, full}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			began := time.Now()
			g := agedLeader(t)
			tt.before(t, g)
			g = g.restarted(t)
			for i, want := range tt.want {
				left := time.Until(g.leases.clocks[leaseKey{"bank", int64(i + 1)}].ends)
				if left > want || left < want-time.Since(began) {
					t.Errorf("lease %d has %v left, want %v", i+1, left, want)
				}
			}
		})
	}
}

func TestAgesOnDisk(t *testing.T) {
	a := ages{of: make(map[leaseKey]*age), dirty: make(map[leaseKey]bool)}
	a.note(raftlog.Entry{Data: make([]byte, pledgeSize)}, nil, &mvcc.Result{})
	a.set(leaseKey{"bank", 7}, &age{granted: 3, since: 0x1234, ofKey: true})
	list := a.unsaved(9)
	clear(list[0].Value[16:24]) // the clock
	var got string
	for _, c := range list {
		got += hex.EncodeToString(c.Key) + "=" + hex.EncodeToString(c.Value) + " "
	}
	want := "74=0000000000000001000000000000000900000000000000000000000000000001 " +
		"74000000000000000762616e6b=0000000000000003000000000000123400000000000000010000000000000000 "
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
