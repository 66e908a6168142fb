package overlay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/table"
	"github.com/chorus-net/chorus/overlay/internal/serve/calls"
)

// events returns n events that name their sender and their number, from a number on.
func events(sender string, from, n int) [][]byte {
	list := make([][]byte, n)
	for i := range list {
		list[i] = fmt.Appendf(nil, `{"sender":%q,"n":%d}`, sender, from+i)
	}
	return list
}

// readAll returns the events of a table from a position on.
func readAll(t *testing.T, n *Node, table string, from int64) []string {
	t.Helper()
	var all []string
	for e, err := range n.ReadTable(t.Context(), ReadTableSpec{Table: table, From: from}) {
		if err != nil {
			t.Fatal(err)
		}
		if from = max(from, 1); e.Position != from+int64(len(all)) {
			t.Fatalf("event %d from %d on has position %d", len(all), from, e.Position)
		}
		all = append(all, string(e.Data))
	}
	return all
}

// The first append makes a table. All peers see the same events at the same positions, and what a sender repeats counts
// once, however it is divided.
func TestTable(t *testing.T) { virtual(t, testTable) }

func testTable(t *testing.T) {
	nodes := ringOf(t, 3, Config{})
	first := nodes[0]
	ctx := t.Context()
	next := int64(1)
	for i, n := range nodes {
		r, err := n.Append(ctx, AppendSpec{Table: "clicks", Events: events(fmt.Sprint(i), 0, 10)})
		if err != nil || r != (AppendResult{First: next, Next: next + 10}) {
			t.Fatalf("%+v, %v", r, err)
		}
		next = r.Next
	}
	want := string(bytes.Join(append(append(events("0", 0, 10), events("1", 0, 10)...), events("2", 0, 10)...), []byte(" ")))
	for _, n := range nodes {
		if got := strings.Join(readAll(t, n, "clicks", 0), " "); got != want {
			t.Fatalf("%s\nwant %s", got, want)
		}
		if got := readAll(t, n, "clicks", 15); len(got) != 16 || got[0] != `{"sender":"1","n":4}` {
			t.Fatalf("from 15: %v", got)
		}
	}

	numbered := AppendSpec{Table: "clicks", Sender: "a", Number: 1, Events: events("a", 0, 5)}
	once, err := nodes[0].Append(ctx, numbered)
	if err != nil || once != (AppendResult{First: 31, Next: 36}) {
		t.Fatalf("%+v, %v", once, err)
	}
	once.Repeated = true
	for _, n := range nodes {
		if again, err := n.Append(ctx, numbered); err != nil || again != once {
			t.Errorf("%+v, %v, want %+v", again, err, once)
		}
	}
	// Counted events: 1 to 7, then 1 to 9 from a peer that divides them in another way, and 5 to 6.
	for i, c := range []struct{ from, to, fresh int }{{0, 7, 7}, {0, 9, 2}, {4, 6, 0}} {
		r, err := nodes[i].Append(ctx, AppendSpec{Table: "clicks", Sender: "b", Number: uint64(c.to), Counted: true, Events: events("b", c.from, c.to-c.from)})
		if err != nil || int(r.Next-r.First) != c.fresh || r.Repeated != (c.fresh == 0) {
			t.Errorf("%+v: %+v, %v", c, r, err)
		}
	}
	if got := strings.Join(readAll(t, first, "clicks", 36), " "); got != string(bytes.Join(events("b", 0, 9), []byte(" "))) {
		t.Errorf("counted: %s", got)
	}
	info, err := nodes[1].TableInfo(ctx, "clicks")
	if err != nil || info.First != 1 || info.Next != 45 || info.Bytes <= 0 {
		t.Errorf("%+v, %v", info, err)
	}
	if list, err := nodes[2].Tables(ctx); err != nil || len(list) != 1 || list[0] != info {
		t.Errorf("%+v, %v", list, err)
	}
}

// Appenders at three peers, of which one is killed: what was acknowledged is there once, in the order of its sender, and
// what was not is there once or never. A reader that follows sees all of it without gaps.
func TestTableThroughKill(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	for _, victim := range []int{0, 2} { // the first peer leads most logs
		bubble.Sub(t, fmt.Sprint("victim=", victim), func(t *testing.T) {
			tableThroughKill(t, victim)
		})
	}
}

func tableThroughKill(t *testing.T, victim int) {
	withDelay(t, 2*time.Millisecond) // so that the kill meets appends that are under way
	cfg := func() Config { return Config{Home: t.TempDir()} }
	nodes := ringWith(t, 3, func(int) Config { return cfg() })
	first := nodes[0]
	ctx, cancel := context.WithTimeout(t.Context(), 2*giveUp)
	defer cancel()
	if _, err := first.MakeTable(ctx, "clicks"); err != nil {
		t.Fatal(err)
	}
	if _, err := first.WaitWell(ctx, nil); err != nil {
		t.Fatal(err)
	}
	seen := make(chan TableEvent, 1<<20)
	var last atomic.Int64 // position that the reader has seen
	reading, enough := context.WithCancel(ctx)
	go func() {
		defer close(seen)
		for e, err := range nodes[1].ReadTable(reading, ReadTableSpec{Table: "clicks", Follow: true}) {
			if err != nil {
				if reading.Err() == nil {
					t.Errorf("a reader that follows: %v", err)
				}
				return
			}
			last.Store(e.Position)
			seen <- e
		}
	}()
	const senders, size = 3, 7
	var acked [3 * senders]atomic.Int64
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for i := range acked {
		wg.Go(func() {
			n, name := nodes[i%3], fmt.Sprint("s", i)
			for number := 0; ; number++ {
				select {
				case <-stop:
					return
				case <-time.After(5 * time.Millisecond):
				}
				for {
					_, err := n.Append(ctx, AppendSpec{Table: "clicks", Sender: name, Number: uint64(number + 1), Events: events(name, number*size, size)})
					if err == nil {
						break
					}
					if n = nodes[1]; i%3 != victim { // only the peers of the others live on
						t.Errorf("%s: %v", name, err)
						return
					}
				}
				acked[i].Store(int64(number+1) * size)
			}
		})
	}
	progress := func(what string) {
		t.Helper()
		from := acked[1].Load()
		wait.Until(t, what, func() error {
			if now := acked[1].Load(); now < from+10*size {
				return fmt.Errorf("%d events since", now-from)
			}
			return nil
		})
	}
	progress("three peers")
	nodes[victim].Kill()
	progress("one is killed")
	close(stop)
	wg.Wait()
	info, err := nodes[1].TableInfo(ctx, "clicks")
	if err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the reader has seen all", func() error {
		if now := last.Load(); now != info.Next-1 {
			return fmt.Errorf("%d of %+v", now, info)
		}
		return nil
	})
	enough()
	var counts [len(acked)]int64
	next := int64(1)
	for e := range seen {
		var i int
		var n int64
		if _, err := fmt.Sscanf(string(e.Data), `{"sender":"s%d","n":%d}`, &i, &n); err != nil || e.Position != next {
			t.Fatalf("%s at %d, %v, want position %d", e.Data, e.Position, err, next)
		}
		if n != counts[i] {
			t.Fatalf("sender %d: event %d follows %d", i, n, counts[i]-1)
		}
		counts[i]++
		next++
	}
	for i := range acked {
		if counts[i] != acked[i].Load() {
			t.Errorf("sender %d: %d events are there, and %d were acknowledged", i, counts[i], acked[i].Load())
		}
	}
	t.Logf("%d events", info.Next-1)
}

// unsteady is a way to the keys of a peer whose transactions may be slow, and whose answers may get lost.
type unsteady struct {
	table.Keys
	delay time.Duration
	calls atomic.Int64 // of transactions; every third answer is lost if lose is set
	lose  bool
}

func (u *unsteady) Txn(ctx context.Context, t client.Txn) (client.TxnResult, error) {
	time.Sleep(u.delay)
	r, err := u.Keys.Txn(ctx, t)
	if u.calls.Add(1)%3 == 1 && u.lose {
		return client.TxnResult{}, &client.Error{Code: client.CodeTimeout, Message: "lost"}
	}
	return r, err
}

// keysOf returns what the tables and streams of a node use of its keys.
func keysOf(n *Node) calls.Ring { return calls.Ring{Switch: n.calls, Locks: n.locker} }

// Events count once although answers get lost, while others append to the same table.
func TestTableLostAnswers(t *testing.T) { virtual(t, testTableLostAnswers) }

func testTableLostAnswers(t *testing.T) {
	n := joinTest(t, nil, Config{})
	ctx := t.Context()
	const appends = 30
	var wg sync.WaitGroup
	for i := range 3 {
		c := table.New(n.mesh, &unsteady{Keys: keysOf(n), lose: i > 0}, n.ordered)
		wg.Go(func() {
			for at := range appends {
				if _, err := c.Append(ctx, AppendSpec{Table: "clicks", Events: events(fmt.Sprint(i), at, 1)}); err != nil {
					t.Errorf("appender %d: %v", i, err)
				}
			}
		})
	}
	wg.Wait()
	count := make(map[string]int)
	for _, e := range readAll(t, n, "clicks", 0) {
		count[e]++
	}
	for i := range 3 {
		for _, e := range events(fmt.Sprint(i), 0, appends) {
			if count[string(e)] != 1 {
				t.Errorf("%s is there %d times", e, count[string(e)])
			}
		}
	}
}

// An appender far away gets its turn though another one appends without a pause.
func TestTableTurns(t *testing.T) { virtual(t, testTableTurns) }

func testTableTurns(t *testing.T) {
	n := joinTest(t, nil, Config{})
	ctx := t.Context()
	stop := make(chan struct{})
	var wg sync.WaitGroup
	var others atomic.Int64
	wg.Go(func() {
		for i := 0; ; i++ {
			select {
			case <-stop:
				return
			case <-time.After(5 * time.Millisecond):
			}
			if _, err := n.Append(ctx, AppendSpec{Table: "clicks", Events: events("near", i, 1)}); err != nil {
				t.Error(err)
				return
			}
			others.Add(1)
		}
	})
	far := &unsteady{Keys: keysOf(n), delay: 50 * time.Millisecond}
	const appends = 5
	for i := range appends {
		if _, err := table.New(n.mesh, far, n.ordered).Append(ctx, AppendSpec{Table: "clicks", Events: events("far", i, 1)}); err != nil {
			t.Error(err)
		}
	}
	close(stop)
	wg.Wait()
	if far.calls.Load() > 10*appends {
		t.Errorf("%d transactions for %d appends", far.calls.Load(), appends)
	}
	t.Logf("%d transactions, while another peer made %d", far.calls.Load(), others.Load())
}

// A table keeps what it is told to. Readers that come too late learn where to go on.
func TestTableKeeps(t *testing.T) { virtual(t, testTableKeeps) }

func testTableKeeps(t *testing.T) {
	n := joinTest(t, nil, Config{})
	ctx := t.Context()
	noise := func(i int) [][]byte { // does not compress to nothing
		return [][]byte{fmt.Appendf(nil, `{"n":%d,"x":%q}`, i, strings.Repeat(fmt.Sprint(i), 50))}
	}
	for i := range 100 {
		if _, err := n.Append(ctx, AppendSpec{Table: "clicks", Events: noise(i)}); err != nil {
			t.Fatal(err)
		}
	}
	all, err := n.TableInfo(ctx, "clicks")
	if err != nil || all.First != 1 || all.Next != 101 {
		t.Fatalf("%+v, %v", all, err)
	}
	half, err := n.KeepTable(ctx, "clicks", TableKeep{Size: all.Bytes / 2})
	if err != nil || half.Bytes > all.Bytes/2 || half.First < 40 || half.First > 60 || half.Next != 101 {
		t.Fatalf("%+v, %v, before %+v", half, err, all)
	}
	for i := range 50 {
		if _, err := n.Append(ctx, AppendSpec{Table: "clicks", Events: noise(i)}); err != nil {
			t.Fatal(err)
		}
	}
	var now TableInfo
	wait.Until(t, "appends delete the oldest", func() (err error) {
		if _, err = n.Append(ctx, AppendSpec{Table: "clicks", Events: noise(0)}); err == nil {
			now, err = n.TableInfo(ctx, "clicks")
		}
		if err == nil && (now.Bytes > now.Size+1000 || now.First < half.First+40) {
			err = fmt.Errorf("%+v, before %+v", now, half)
		}
		return err
	})
	if now, err = n.KeepTable(ctx, "clicks", now.TableKeep); err != nil || now.Bytes > now.Size { // waits for what is under way
		t.Fatalf("%+v, %v", now, err)
	}
	if got := readAll(t, n, "clicks", now.First); int64(len(got)) != now.Next-now.First {
		t.Errorf("%d events of %+v", len(got), now)
	}
	for _, follow := range []bool{false, true} {
		for _, err := range n.ReadTable(ctx, ReadTableSpec{Table: "clicks", From: 1, Follow: follow}) {
			if !errors.Is(err, ErrEventsGone) || !strings.Contains(err.Error(), fmt.Sprint("has ", now.First)) {
				t.Errorf("events that are gone: %v", err)
			}
		}
	}
	if _, err := n.KeepTable(ctx, "clicks", TableKeep{Age: time.Second}); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "all is too old", func() error {
		info, err := n.KeepTable(ctx, "clicks", TableKeep{Age: time.Second})
		if err == nil && (info.First != info.Next || info.Bytes != 0) {
			err = fmt.Errorf("%+v", info)
		}
		return err
	})
	for _, err := range n.ReadTable(ctx, ReadTableSpec{Table: "clicks", From: now.First}) {
		if !errors.Is(err, ErrEventsGone) {
			t.Errorf("an empty table: %v", err)
		}
	}
	if r, err := n.Append(ctx, AppendSpec{Table: "clicks", Events: noise(0)}); err != nil || r.First != now.Next {
		t.Errorf("%+v, %v", r, err)
	}
}

// Many senders at one peer each get their answer. Without a majority an append says so in time, and counts once when it is
// made again.
func TestTableManySenders(t *testing.T) { virtual(t, testTableManySenders) }

func testTableManySenders(t *testing.T) {
	cfg := func() Config { return Config{Home: t.TempDir(), ReplaceAfter: time.Minute} }
	first := joinTest(t, nil, cfg())
	second, third := joinTest(t, first, cfg()), joinTest(t, first, cfg())
	ctx := t.Context()
	if _, err := first.MakeTable(ctx, "clicks"); err != nil {
		t.Fatal(err)
	}
	if _, err := first.WaitWell(ctx, nil); err != nil {
		t.Fatal(err)
	}
	const senders = 300
	spec := func(i int) AppendSpec {
		return AppendSpec{Table: "clicks", Sender: fmt.Sprint("sender ", i), Number: 1, Events: events(fmt.Sprint(i), 0, 1)}
	}
	var wg sync.WaitGroup
	for i := range senders {
		wg.Go(func() {
			if _, err := first.Append(ctx, spec(i)); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	home := third.cfg
	second.Kill()
	third.Kill()
	short, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if _, err := first.Append(short, spec(senders)); !errors.Is(err, client.ErrUnknownOutcome) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("without a majority: %v", err)
	}
	home.Create = false
	joinTest(t, nil, home)
	wait.Until(t, "there is a majority again", func() error {
		_, err := first.Append(ctx, spec(senders))
		return err
	})
	if got := readAll(t, first, "clicks", 0); len(got) != senders+1 {
		t.Errorf("%d events of %d senders", len(got), senders+1)
	}
}

// A guest appends and reads as its role allows.
func TestTableGuest(t *testing.T) { virtual(t, testTableGuest) }

func testTableGuest(t *testing.T) {
	nodes := closedRing(t, 3, gossiping)
	ctx, cancel := context.WithTimeout(t.Context(), giveUp)
	defer cancel()
	if _, err := nodes[0].MakeTable(ctx, "clicks"); err != nil {
		t.Fatal(err)
	}
	writer, reader := asGuest(t, nodes[0], "member", nil), asGuest(t, nodes[0], "read", nil)
	one := AppendSpec{Table: "clicks", Events: events("guest", 0, 1)}
	_, err := reader.Append(ctx, one)
	wantRefusal(t, "an append", err, "read")
	var appending sync.WaitGroup
	defer appending.Wait() // the reader may see the event before the writer has its answer
	appending.Go(func() {
		if _, err := writer.Append(ctx, one); err != nil {
			t.Errorf("append: %v", err)
		}
	})
	for e, err := range reader.ReadTable(ctx, ReadTableSpec{Table: "clicks", Follow: true}) {
		if err != nil || string(e.Data) != string(one.Events[0]) {
			t.Errorf("%s, %v", e.Data, err)
		}
		break
	}
}

// What is no event or no table is refused, and changes nothing.
func TestTableBadInput(t *testing.T) { virtual(t, testTableBadInput) }

func testTableBadInput(t *testing.T) {
	n := joinTest(t, nil, Config{})
	ctx := t.Context()
	one := [][]byte{[]byte("{}")}
	large := fmt.Appendf(nil, `{"x":%q}`, strings.Repeat("x", 600<<10))
	half := fmt.Appendf(nil, `{"x":%q}`, strings.Repeat("x", 400<<10))
	for name, c := range map[string]struct {
		spec AppendSpec
		code client.ErrorCode
	}{
		"nothing":         {AppendSpec{Table: "t"}, client.CodeUsage},
		"an empty event":  {AppendSpec{Table: "t", Events: [][]byte{one[0], nil}}, client.CodeUsage},
		"an array":        {AppendSpec{Table: "t", Events: [][]byte{[]byte("[1]")}}, client.CodeUsage},
		"half an object":  {AppendSpec{Table: "t", Events: [][]byte{[]byte(`{"a":`)}}, client.CodeUsage},
		"other text":      {AppendSpec{Table: "t", Events: [][]byte{[]byte("{\"a\":\"\xff\"}")}}, client.CodeUsage},
		"a large event":   {AppendSpec{Table: "t", Events: [][]byte{large}}, client.CodeValueTooLarge},
		"much at once":    {AppendSpec{Table: "t", Events: [][]byte{half, half, half}}, client.CodeValueTooLarge},
		"no table":        {AppendSpec{Events: one}, client.CodeBadKey},
		"a slash":         {AppendSpec{Table: "t/u", Events: one}, client.CodeBadKey},
		"a system's name": {AppendSpec{Table: "_ns", Events: one}, client.CodeBadKey},
		"no number":       {AppendSpec{Table: "t", Sender: "a", Events: one}, client.CodeUsage},
	} {
		if _, err := n.Append(ctx, c.spec); !errors.Is(err, &client.Error{Code: c.code}) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := n.TableInfo(ctx, "t"); !errors.Is(err, ErrNotFound) {
		t.Errorf("there is a table: %v", err)
	}
	if _, err := n.ChangeNamespace(ctx, Namespace{Name: "bank", Class: client.ClassOrdered}, "class"); err != nil {
		t.Fatal(err)
	}
	for _, ns := range []string{"bank", "plain"} {
		if _, err := n.Put(ctx, ns+"/ada", []byte("1")); err != nil {
			t.Fatal(err)
		}
		if _, err := n.Append(ctx, AppendSpec{Table: ns, Events: one}); !errors.Is(err, &client.Error{Code: client.CodeWrongClass}) {
			t.Errorf("a namespace with keys: %v", err)
		}
	}
	spaced := []byte("{\"a\":\r\n 1}")
	if _, err := n.Append(ctx, AppendSpec{Table: "t", Events: [][]byte{spaced, []byte(`{ "b" : 1e5 }`)}}); err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(readAll(t, n, "t", 0)); got != `[{"a":1} { "b" : 1e5 }]` {
		t.Errorf("%s", got)
	}
}
