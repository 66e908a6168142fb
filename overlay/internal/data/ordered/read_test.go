package ordered

import (
	"testing"
	"time"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/raftlog"
)

// trio is a Raft group of three replicas that save nothing.
type trio map[store.Voter]*raftlog.Group

// work has each replica do what there is to do, until there is nothing. keep tells which messages arrive. It returns the
// reads that the first replica may carry out.
func (t trio) work(tb testing.TB, voters []store.Voter, keep bool) (reads []raftlog.ReadyRead) {
	tb.Helper()
	for again := true; again; {
		again = false
		for _, v := range voters {
			for g := t[v]; g.HasWork(); again = true {
				w, err := g.Work()
				if err != nil {
					tb.Fatal(err)
				}
				list := w.Messages
				if w.Save != nil {
					later, err := g.Saved(w.Save)
					if err != nil {
						tb.Fatal(err)
					}
					list = append(list, later...)
				}
				if err := g.Done(); err != nil {
					tb.Fatal(err)
				}
				if v == voters[0] {
					reads = append(reads, w.Reads...)
				}
				for _, m := range list {
					if !keep {
						continue
					}
					if err := t[m.To].Step(v, m.Data); err != nil {
						tb.Fatal(err)
					}
				}
			}
		}
	}
	return reads
}

// The heartbeats that confirm a read may be lost while the shard's voters change. The leader sends them again, although
// no replica lacks an entry. Otherwise this read, and all that come after it, would wait for ever.
func TestLostConfirmation(t *testing.T) {
	voters := []store.Voter{{Peer: "a", Incarnation: 1}, {Peer: "b", Incarnation: 2}, {Peer: "c", Incarnation: 3}}
	c := store.Config{Epoch: 1, Voters: voters}
	members := make(trio)
	for _, v := range voters {
		var err error
		if members[v], err = raftlog.New(v, c, raftlog.Saved{}, 0); err != nil {
			t.Fatal(err)
		}
	}
	g := &group{log: members[voters[0]]}
	if err := g.log.Campaign(); err != nil {
		t.Fatal(err)
	}
	members.work(t, voters, true)
	if !g.log.Leads() || len(g.log.Lagging()) > 0 {
		t.Fatal("the first replica does not lead the others")
	}
	g.ticked = time.Now()
	if due := g.tickDue(); due < time.Minute {
		t.Errorf("an idle leader sends heartbeats after %s", due)
	}
	done := make(chan error, 1)
	g.read(done)
	if err := g.reads.begin(g.log); err != nil {
		t.Fatal(err)
	}
	if list := members.work(t, voters, false); len(list) > 0 {
		t.Fatal("a read is confirmed by nobody")
	}
	if due := g.tickDue(); due > tickEvery {
		t.Errorf("the next heartbeat is due after %s", due)
	}
	if err := g.log.Tick(); err != nil {
		t.Fatal(err)
	}
	g.reads.confirm(members.work(t, voters, true))
	g.reads.release(1)
	select {
	case err := <-done:
		if err != nil {
			t.Error(err)
		}
	default:
		t.Error("the read still waits")
	}
}
