package table

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// busy is a way to a memory in which another appender is always faster. It calls taken when the table's turn is taken.
type busy struct {
	mortal
	taken func()
}

func (b *busy) Txn(ctx context.Context, t client.Txn) (client.TxnResult, error) {
	b.m.mu.Lock()
	head := b.m.keys["t"+tablefmt.HeadKey]
	b.m.put("t"+tablefmt.HeadKey, head.Value)
	_, taken := b.m.keys["t"+tablefmt.TurnKey]
	b.m.mu.Unlock()
	if taken {
		b.taken()
	}
	return b.mortal.Txn(ctx, t)
}

// Who gives up an append leaves the turn to others.
func TestTurnIsLeft(t *testing.T) {
	m := &memory{keys: make(map[string]client.Record)}
	if _, err := peer(t, &mortal{m: m, calls: -1}).Append(t.Context(), client.AppendSpec{Table: "t", Events: [][]byte{[]byte("{}")}}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	c := peer(t, &busy{mortal{m: m, calls: -1}, cancel})
	if _, err := c.Append(ctx, client.AppendSpec{Table: "t", Events: [][]byte{[]byte("{}")}}); err == nil {
		t.Fatal("an append that is always too late was done")
	}
	wait.Within(time.Minute).For(t, "the turn is free", func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		_, taken := m.keys["t"+tablefmt.TurnKey]
		return !taken
	})
}

// one is an append of one event.
func one(table string) client.AppendSpec {
	return client.AppendSpec{Table: table, Events: [][]byte{[]byte("{}")}}
}

// A peer remembers senders between appends. It must not take events for repeated ones after the table was dropped at another peer.
func TestSendersEndWithTheTable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m := &memory{keys: make(map[string]client.Record)}
		ada, bela := peer(t, &mortal{m, -1}), peer(t, &mortal{m, -1})
		s := one("t")
		s.Sender, s.Number = "web", 1
		for round := range 2 {
			for _, repeated := range []bool{false, true} {
				if r, err := ada.Append(t.Context(), s); err != nil || r != (client.AppendResult{First: 1, Next: 2, Repeated: repeated}) {
					t.Fatalf("round %d: %+v, %v; want repeated: %t", round, r, err, repeated)
				}
			}
			time.Sleep(time.Minute) // the append has begun a compaction
			if err := bela.Drop(t.Context(), "t"); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// Callers that append again as soon as they have their answer share each transaction.
func TestAppendsShareTransactions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ts := peer(t, &mortal{&memory{keys: make(map[string]client.Record)}, -1})
		const callers, each = 50, 20
		var all sync.WaitGroup
		for range callers {
			all.Go(func() {
				for range each {
					if _, err := ts.Append(t.Context(), one("t")); err != nil {
						t.Error(err)
					}
				}
			})
		}
		all.Wait()
		if s := ts.Stats(); s.Appends != callers*each || s.Events != callers*each || s.Transactions > each+2 {
			t.Errorf("%+v", s)
		}
		time.Sleep(time.Minute) // a compaction may be under way
	})
}

// A damaged key of senders stops the senders that it has, and nobody who shares a transaction with them.
func TestDamagedSendersStopNoOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, ts := laid(t, 10, 0)
		m.put("t"+tablefmt.SlotOf("web"), []byte("oops"))
		named := one("t")
		named.Sender, named.Number = "web", 1
		group := []*appending{newAppending(t.Context(), named, named.Events), newAppending(t.Context(), one("t"), named.Events)}
		ts.appender("t").commit(group)
		if !errors.Is(group[0].err, client.ErrDamaged) || group[1].err != nil || group[1].result.First != 2 {
			t.Errorf("with the sender: %v; without: %+v, %v", group[0].err, group[1].result, group[1].err)
		}
		time.Sleep(time.Minute) // the append has begun a compaction
	})
}

func FuzzForwarded(f *testing.F) {
	for _, events := range []int{2, 3, -1} {
		in := []wire.ForwardedAppend{{ControlAppend: wire.ControlAppend{Table: "t", Sender: "a", Number: 1}, Events: events}}
		payload, err := wire.AppendControl(nil, in, wire.AppendEvents(nil, [][]byte{[]byte("{}"), []byte("{\n}")}))
		if err != nil {
			f.Fatal(err)
		}
		if _, err := parseForwarded(f.Context(), payload); (err == nil) != (events == 2) {
			f.Errorf("a request of 2 events that says %d: %v", events, err)
		}
		f.Add(payload)
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		list, err := parseForwarded(t.Context(), payload)
		if err != nil {
			return
		}
		for _, p := range list {
			if events, err := tablefmt.ParseBatch(tablefmt.PackBatch(1, p.events)); err != nil || len(events) != len(p.events) {
				t.Errorf("%q would be read as %q, %v", p.events, events, err)
			}
		}
	})
}
