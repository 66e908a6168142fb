package overlay

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// overwrite puts a value by a transaction, which no guard of names refuses.
func overwrite(t *testing.T, n *Node, key, value string) {
	t.Helper()
	_, err := n.Txn(t.Context(), client.Txn{Then: []client.Step{{Do: "put", Key: key, Value: []byte(value)}}})
	wait.NoError(t, err)
}

// Exactly one peer looks after a table to which nobody appends, and another one does when that peer has died.
func TestTableIdle(t *testing.T) { virtual(t, testTableIdle) }

func testTableIdle(t *testing.T) {
	nodes := ringOf(t, 3, Config{})
	first := nodes[0]
	ctx := t.Context()
	_, err := first.Append(ctx, AppendSpec{Table: "clicks", Events: events("a", 0, 3)})
	wait.NoError(t, err)
	_, err = first.WaitWell(ctx, nil)
	wait.NoError(t, err)
	looksAfter := func(n *Node) bool { return len(n.tables.Maintained()) == 1 }
	wait.For(t, "one peer looks after the table", func() bool { return len(slices.DeleteFunc(slices.Clone(nodes), looksAfter)) == 2 })
	keeper := slices.IndexFunc(nodes, looksAfter)
	nodes[keeper].Kill()
	n := nodes[(keeper+1)%3]
	wait.Until(t, "the limit is set, without a call that deletes", func() error {
		kept := []byte(`{"first":1,"gone":0,"full":1,"moved":1,"age":1}`)
		_, err := n.Txn(ctx, client.Txn{Then: []client.Step{{Do: "put", Key: "clicks/kept", Value: kept}}})
		return err
	})
	wait.Until(t, "the old events are deleted", func() error {
		keys, err := n.List(ctx, "clicks/e/", "", 0)
		if err == nil && len(keys) > 0 {
			err = fmt.Errorf("%v are there", keys)
		}
		return err
	})
}

// Appends at several peers go by the leader. Each caller is told where its own events are.
func TestTableForwards(t *testing.T) { virtual(t, testTableForwards) }

func testTableForwards(t *testing.T) {
	nodes := ringOf(t, 3, Config{})
	first := nodes[0]
	_, err := first.MakeTable(t.Context(), "clicks")
	wait.NoError(t, err)
	const callers, each = 24, 40
	var told sync.Map // the first event of each append, by its position
	var all sync.WaitGroup
	for i := range callers {
		all.Go(func() {
			for at := range each {
				s := AppendSpec{Table: "clicks", Events: events(fmt.Sprint(i), 2*at, 2)}
				if i%4 == 0 {
					s.Sender, s.Number = fmt.Sprint(i), uint64(at+1)
				}
				r, err := nodes[i%3].Append(t.Context(), s)
				if err != nil || r.Next != r.First+2 {
					t.Errorf("%+v, %v", r, err)
					return
				}
				told.Store(r.First, string(s.Events[0]))
			}
		})
	}
	all.Wait()
	got := readAll(t, first, "clicks", 0)
	if len(got) != 2*callers*each {
		t.Fatalf("%d events, want %d", len(got), 2*callers*each)
	}
	for i := 0; i < len(got); i += 2 {
		if want, _ := told.Load(int64(i + 1)); got[i] != want {
			t.Fatalf("position %d has %s, and was told for %v", i+1, got[i], want)
		}
	}
	forwarded := false // a peer forwards under a sender of its own
	keys, err := first.List(t.Context(), "clicks/sender/", "", 0)
	wait.NoError(t, err)
	for _, key := range keys {
		rec, err := first.Get(t.Context(), key)
		wait.NoError(t, err)
		forwarded = forwarded || bytes.Contains(rec.Value, []byte(`"peer `))
	}
	if !forwarded {
		t.Error("no peer has forwarded its appends")
	}
}

// A client reads a table of many pages, follows it, and may have more appends under way than the socket takes.
func TestTableOverSocket(t *testing.T) { virtual(t, testTableOverSocket) }

func testTableOverSocket(t *testing.T) {
	n, cl := startAt(t, t.TempDir())
	ctx := t.Context()
	const small, large = 6000, 12
	var all sync.WaitGroup
	for i := range small + large {
		all.Go(func() {
			event := events("a", i, 1)
			if i < large {
				event[0] = fmt.Appendf(nil, `{"x":%q}`, strings.Repeat("x", 400<<10))
			}
			if _, err := cl.Append(ctx, AppendSpec{Table: "clicks", Events: event}); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	want := readAll(t, n, "clicks", 0)
	if s := n.tables.Stats(); len(want) != small+large || s.Transactions > small/2 {
		t.Fatalf("%d events; %+v", len(want), s)
	}
	want = append(want, `{"sender":"late","n":0}`)
	for e, err := range cl.ReadTable(ctx, ReadTableSpec{Table: "clicks", From: 2, Follow: true}) {
		if err != nil || string(e.Data) != want[e.Position-1] {
			t.Fatalf("position %d: %.40s, %v", e.Position, e.Data, err)
		}
		if e.Position == small+large {
			all.Go(func() {
				if _, err := n.Append(ctx, AppendSpec{Table: "clicks", Events: events("late", 0, 1)}); err != nil {
					t.Error(err)
				}
			})
		}
		if e.Position == int64(len(want)) {
			break
		}
	}
	all.Wait()
	_ = n.Close() // the client must notice whatever it returns
	if _, err := cl.Append(ctx, AppendSpec{Table: "clicks", Events: events("a", 0, 1)}); !errors.Is(err, ErrClosed) {
		t.Errorf("at a peer that has stopped: %v", err)
	}
}

// Puts and deletes of the keys of tables and streams are refused, but for the deletes that earlier clients make.
func TestTableKeysAreGuarded(t *testing.T) { virtual(t, testTableKeysAreGuarded) }

func testTableKeysAreGuarded(t *testing.T) {
	n := joinTest(t, nil, Config{engine: bystander{}})
	ctx := t.Context()
	_, err := n.Append(ctx, AppendSpec{Table: "clicks", Events: events("a", 0, 1)})
	wait.NoError(t, err)
	_, err = n.StartStream(ctx, pageCounts)
	wait.NoError(t, err)
	batches, err := n.List(ctx, "clicks/e/", "", 1)
	wait.NoError(t, err)
	refused := &client.Error{Code: client.CodeBadKey}
	for key, deletable := range map[string]bool{
		"clicks/head": false, "clicks/kept": false, "clicks/turn": false, batches[0]: false, "streams/counts/spec": false, "streams/counts/state": false,
		"clicks/e/note": true, "clicks/sender/00": true, "clicks/made": true,
	} {
		_, put := n.Put(ctx, key, []byte("oops"))
		_, streamed := n.PutStream(ctx, key, strings.NewReader("oops"))
		_, deleted := n.Delete(ctx, key)
		if !errors.Is(put, refused) || !errors.Is(streamed, refused) || (deleted == nil) != deletable {
			t.Errorf("%s: put: %v; as a stream: %v; delete: %v", key, put, streamed, deleted)
		}
	}
	for _, name := range []string{"streams", "stream-files", "daily.rows", "clicks.events"} {
		if _, err := n.MakeTable(ctx, name); !errors.Is(err, refused) {
			t.Errorf("a table %s: %v", name, err)
		}
	}
}

// A damaged stream is listed and can be stopped. Another one runs meanwhile, and tables can be dropped.
func TestStreamDamaged(t *testing.T) { virtual(t, testStreamDamaged) }

func testStreamDamaged(t *testing.T) {
	n := joinTest(t, nil, Config{engine: bystander{}})
	ctx := t.Context()
	for _, name := range []string{"clicks", "other"} {
		_, err := n.MakeTable(ctx, name)
		wait.NoError(t, err)
	}
	bad := pageCounts
	bad.Into = "bad"
	for _, s := range []StreamSpec{bad, pageCounts} {
		_, err := n.StartStream(ctx, s)
		wait.NoError(t, err)
	}
	overwrite(t, n, client.StreamKey("bad", "spec"), "oops")
	runStreams(t, n)
	wait.Until(t, "the whole stream runs", func() error {
		list, err := n.Streams(ctx)
		if err != nil || len(list) != 2 || list[0].Into != "bad" || !list[0].Damaged || list[0].Note.Fix == "" || list[1].Damaged {
			t.Fatalf("%+v, %v", list, err)
		}
		if list[1].Note.Peer == "" {
			return errors.New("no peer has begun it")
		}
		return nil
	})
	wait.NoError(t, n.DropTable(ctx, "other"))
	wait.NoError(t, n.StopStream(ctx, "bad"))
	if list, err := n.Streams(ctx); err != nil || len(list) != 1 {
		t.Errorf("%+v, %v", list, err)
	}
}

// A guest that may read lists streams, and sees how far behind they are. It changes nothing.
func TestStreamsAtGuest(t *testing.T) { virtual(t, testStreamsAtGuest) }

func testStreamsAtGuest(t *testing.T) {
	member := closedRing(t, 1, func(c *Config) {
		gossiping(c)
		c.engine = bystander{}
	})[0]
	ctx := t.Context()
	_, err := member.Append(ctx, AppendSpec{Table: "clicks", Events: events("a", 0, 5)})
	wait.NoError(t, err)
	_, err = member.StartStream(ctx, pageCounts)
	wait.NoError(t, err)
	overwrite(t, member, client.StreamKey(pageCounts.Into, "note"), `{"peer":"ada","next":3}`)
	reader := asGuest(t, member, "read", nil)
	if list, err := reader.Streams(ctx); err != nil || len(list) != 1 || list[0].Into != pageCounts.Into || list[0].Behind != 3 {
		t.Errorf("%+v, %v", list, err)
	}
	wantRefusal(t, "stopping a stream", reader.StopStream(ctx, pageCounts.Into), "read")
	wait.NoError(t, member.StopStream(ctx, pageCounts.Into))
	wantRefusal(t, "dropping a table", reader.DropTable(ctx, "clicks"), "read")
}
