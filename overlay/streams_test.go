package overlay

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	livesql "github.com/chorus-net/chorus/compute/live"
	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/compute/window"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// counter answers "select page, count(*) as n ... group by page, window(...)" in Go, whatever the query says.
type counter struct{}

func (counter) Ready() bool              { return true }
func (counter) Forget(client.StreamSpec) {}
func (counter) Close()                   {}
func (counter) Prepare()                 {}
func (counter) Answer(_ context.Context, _ client.StreamSpec, _ *livesql.Question, c *livesql.Columns, windows []window.Window) (all [][][]byte, err error) {
	at := slices.IndexFunc(c.List, func(c livesql.Column) bool { return c.Name == "page" })
	for _, w := range windows {
		pages := map[string]int{}
		for _, e := range w.Events {
			var cells map[string]any
			if err := json.Unmarshal(append([]byte(`{"":0`), append(e.Row, '}')...), &cells); err != nil {
				return nil, err
			}
			pages[fmt.Sprint(cells[fmt.Sprint(at)])]++
		}
		var rows [][]byte
		for _, page := range slices.Sorted(maps.Keys(pages)) {
			start, end := time.UnixMicro(w.Start).UTC().Format(time.RFC3339Nano), time.UnixMicro(w.End).UTC().Format(time.RFC3339Nano)
			rows = append(rows, fmt.Appendf(nil, `{"window_start":%q,"window_end":%q,"page":%q,"n":%d}`, start, end, page, pages[page]))
		}
		all = append(all, rows)
	}
	return all, nil
}

// answer is a row of a stream that counts pages.
type answer struct {
	Start time.Time `json:"window_start"`
	Page  string    `json:"page"`
	N     int       `json:"n"`
}

func (a answer) key() string { return a.Start.UTC().Format(time.RFC3339Nano) + " " + a.Page }

// answers returns the counts in a table, and an error if a window shows twice.
func answers(ctx context.Context, n *Node, table string) (map[string]int, error) {
	counts := map[string]int{}
	for e, err := range n.ReadTable(ctx, ReadTableSpec{Table: table}) {
		if err != nil {
			return nil, err
		}
		var a answer
		if err := json.Unmarshal(e.Data, &a); err != nil {
			return nil, err
		}
		if counts[a.key()] > 0 {
			return nil, fmt.Errorf("%s shows twice", a.key())
		}
		counts[a.key()] = a.N
	}
	return counts, nil
}

// runnerOf returns the peer that runs a stream.
func runnerOf(ctx context.Context, nodes []*Node) (*Node, error) {
	list, err := nodes[0].Streams(ctx)
	if err != nil {
		return nil, err
	}
	if len(list) != 1 || list[0].Note.Problem != "" {
		return nil, fmt.Errorf("streams %+v", list)
	}
	for _, n := range nodes {
		if n.Name() == list[0].Note.Peer && n.mesh.Alive() {
			return n, nil
		}
	}
	return nil, fmt.Errorf("%q runs it", list[0].Note.Peer)
}

// bystander is the engine of a peer that runs no streams.
type bystander struct{ counter }

func (bystander) Ready() bool { return false }

// pageCounts is a stream that counts pages in short windows.
var pageCounts = StreamSpec{
	Question: "select page, count(*) as n from clicks group by page, window(200 ms)", Into: "counts", Time: "at", Delay: 50 * time.Millisecond,
}

// startCounts starts pageCounts at peers of which the first only looks on, and appends clicks until stop is called.
func startCounts(t *testing.T, nodes []*Node) (stop func()) {
	t.Helper()
	ctx := t.Context()
	if _, err := nodes[0].MakeTable(ctx, "clicks"); err != nil {
		t.Fatal(err)
	}
	if _, err := nodes[0].StartStream(ctx, pageCounts); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "a peer runs the stream", func() error { _, err := runnerOf(ctx, nodes); return err })
	end, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		r := rand.New(rand.NewPCG(1, 2))
		for i := uint64(1); ; i++ {
			var list [][]byte
			for n := range 1 + r.IntN(20) {
				at, odd := time.Now().Add(-time.Duration(r.IntN(40))*time.Millisecond), r.IntN(50)
				if i == 1 {
					odd = n // some are wrong however soon it is stopped
				}
				switch odd {
				case 0:
					at = at.AddDate(75, 0, 0)
				case 1:
					at = at.AddDate(-50, 0, 0)
				}
				list = append(list, fmt.Appendf(nil, `{"page":"%c","at":%q}`, 'a'+rune(r.IntN(5)), at.UTC().Format(time.RFC3339Nano)))
			}
			if _, err := nodes[0].Append(ctx, AppendSpec{Table: "clicks", Sender: "test", Number: i, Events: list}); err != nil {
				if ctx.Err() == nil { // else the test has ended for another reason
					t.Errorf("append: %v", err)
				}
				return
			}
			select {
			case <-end:
				return
			case <-time.After(10 * time.Millisecond):
			}
		}
	}()
	return func() {
		close(end)
		<-done
	}
}

// fewest is how many answers there must be for a comparison to say something.
const fewest = 10

// checkCounts waits until the answers are those that one gets by counting the whole table, without what is kept apart.
func checkCounts(t *testing.T, n *Node) {
	t.Helper()
	ctx, apart := t.Context(), 0
	var want map[string]int
	wait.Until(t, "the answers are those of the whole table", func() error {
		late := map[string]int{}
		apart = 0
		for e, err := range n.ReadTable(ctx, ReadTableSpec{Table: pageCounts.LateTable()}) {
			if err != nil {
				return err
			}
			event, _, _ := bytes.Cut(e.Data, []byte(`,"late_because"`))
			late[string(event)+"}"]++
			apart++
		}
		want = map[string]int{}
		for e, err := range n.ReadTable(ctx, ReadTableSpec{Table: "clicks"}) {
			if err != nil {
				return err
			}
			if late[string(e.Data)] > 0 {
				late[string(e.Data)]--
				continue
			}
			var row struct {
				Page string
				At   time.Time
			}
			if err := json.Unmarshal(e.Data, &row); err != nil {
				return err
			}
			if row.At.After(time.Now()) {
				return fmt.Errorf("%s is not kept apart", e.Data)
			}
			want[answer{Start: row.At.Truncate(200 * time.Millisecond), Page: row.Page}.key()]++
		}
		for event, n := range late {
			if n > 0 {
				return fmt.Errorf("%s is kept apart more often than it came", event)
			}
		}
		got, err := answers(ctx, n, pageCounts.Into)
		if err == nil && !maps.Equal(got, want) {
			err = fmt.Errorf("%d answers, want %d", len(got), len(want))
		}
		return err
	})
	t.Logf("%d answers, %d events apart", len(want), apart)
	if apart == 0 || len(want) < fewest {
		t.Errorf("%d answers, %d events apart", len(want), apart)
	}
}

// Whoever dies, each window shows once.
func TestStreamThroughDeaths(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	virtual(t, testStreamThroughDeaths)
}

func testStreamThroughDeaths(t *testing.T) {
	ctx := t.Context()
	configs := map[string]Config{}
	var nodes []*Node
	for _, name := range []string{"looks", "b", "c", "d"} {
		cfg := Config{Memory: NewMemory(), Name: name, engine: counter{}}
		if name == "looks" {
			cfg.engine = bystander{}
		}
		configs[name] = cfg
		var first *Node
		if len(nodes) > 0 {
			first = nodes[0]
		}
		nodes = append(nodes, joinTest(t, first, cfg))
	}
	stop := startCounts(t, nodes)
	for range tier.Size(1, 3) {
		var victim *Node
		wait.Until(t, "windows are complete", func() (err error) {
			if victim, err = runnerOf(ctx, nodes); err != nil {
				return err
			}
			return completeSince(ctx, nodes[0], time.Now().Add(-2*time.Second))
		})
		victim.Kill()
		killed := time.Now()
		wait.Until(t, "another peer goes on", func() error { return completeSince(ctx, nodes[0], killed) })
		at := slices.Index(nodes, victim)
		nodes[at] = joinTest(t, nodes[0], configs[victim.Name()])
	}
	stop()
	checkCounts(t, nodes[0])
	if _, err := nodes[1].StartStream(ctx, pageCounts); !errors.Is(err, ErrConflict) {
		t.Errorf("a second stream of the name: %v", err)
	}
	if err := nodes[0].StopStream(ctx, pageCounts.Into); err != nil {
		t.Error(err)
	}
	if list, err := nodes[0].Streams(ctx); err != nil || len(list) > 0 {
		t.Errorf("%+v, %v", list, err)
	}
	if err := nodes[0].StopStream(ctx, pageCounts.Into); !errors.Is(err, ErrNotFound) {
		t.Errorf("a stream ends twice: %v", err)
	}
}

// completeSince returns an error unless there are enough answers, and one about a window that ended after a time.
func completeSince(ctx context.Context, n *Node, since time.Time) error {
	counts, err := answers(ctx, n, pageCounts.Into)
	for key := range counts {
		if start, _ := time.Parse(time.RFC3339Nano, strings.Fields(key)[0]); start.After(since) && len(counts) >= fewest {
			return nil
		}
	}
	return errors.Join(err, fmt.Errorf("no window after %v among %d answers", since, len(counts)))
}

// A runner that has lost its lock, and does not know it yet, does no harm.
func TestStreamDeposed(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	virtual(t, testStreamDeposed)
}

func testStreamDeposed(t *testing.T) {
	ctx := t.Context()
	nodes := []*Node{joinTest(t, nil, Config{engine: bystander{}})}
	for range 2 {
		nodes = append(nodes, joinTest(t, nodes[0], Config{engine: counter{}}))
	}
	stop := startCounts(t, nodes)
	depose := func() {
		keys, err := nodes[0].List(ctx, client.StreamKey(pageCounts.Into, "run")+"/", "", 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, key := range keys {
			if _, err := nodes[0].Delete(ctx, key); err != nil {
				t.Fatal(err)
			}
		}
	}
	for i := range 25 {
		depose()
		time.Sleep(time.Duration(i%5) * 60 * time.Millisecond) // so that it is in another place each time
	}
	// Both get their turn, however often they were deposed. Chance decides who is next, so it may take several tries.
	ran, turn := map[string]bool{}, time.Second
	wait.Until(t, "the stream has run at both peers", func() error {
		now := time.Now()
		turn += time.Second // a busy machine takes long to go on after each
		for time.Since(now) < turn {
			n, err := runnerOf(ctx, nodes)
			if err == nil && completeSince(ctx, nodes[0], now) == nil {
				ran[n.ID()] = true
				break
			}
			time.Sleep(20 * time.Millisecond)
		}
		if len(ran) == 2 {
			return nil
		}
		depose()
		return fmt.Errorf("%d of them", len(ran))
	})
	stop()
	checkCounts(t, nodes[0])
}

// A peer whose clock is ahead goes by those of the others: else all events would be late.
func TestStreamWrongClock(t *testing.T) { virtual(t, testStreamWrongClock) }

func testStreamWrongClock(t *testing.T) {
	nodes := ringOf(t, 2, Config{engine: bystander{}})
	nodes = append(nodes, joinTest(t, nodes[0], Config{engine: counter{}, now: func() time.Time { return time.Now().Add(20 * time.Second) }}))
	stop := startCounts(t, nodes)
	wait.Until(t, "windows are complete", func() error { return completeSince(t.Context(), nodes[0], time.Now().Add(-2*time.Second)) })
	stop()
	checkCounts(t, nodes[0])
	late, all := 0, 0
	for e, err := range nodes[0].ReadTable(t.Context(), ReadTableSpec{Table: pageCounts.LateTable()}) {
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Contains(e.Data, []byte(time.Now().UTC().Format(`"at":"2006`))) {
			late++
		}
	}
	info, err := nodes[0].TableInfo(t.Context(), "clicks")
	if all = int(info.Next - info.First); err != nil || late > all/2 {
		t.Errorf("%d of %d events are late, %v", late, all, err)
	}
}

// What is wrong with a stream shows, and it goes on when that has ended.
func TestStreamProblem(t *testing.T) { virtual(t, testStreamProblem) }

func testStreamProblem(t *testing.T) {
	ctx := t.Context()
	n := joinTest(t, nil, Config{engine: counter{}})
	for _, c := range []struct{ query, want string }{
		{"select count(*) from clicks", "no window"},
		{"select count(*) from nothing group by window(1 second)", "none of this name"},
	} {
		if _, err := n.StartStream(ctx, StreamSpec{Question: c.query, Into: "counts"}); err != nil {
			t.Fatal(err)
		}
		wait.Until(t, c.want, func() error {
			list, err := n.Streams(ctx)
			if err == nil && (len(list) != 1 || !strings.Contains(list[0].Note.Problem, c.want) || list[0].Note.Fix == "") {
				err = fmt.Errorf("%+v", list)
			}
			return err
		})
		if c.want == "no window" {
			if err := n.StopStream(ctx, "counts"); err != nil {
				t.Fatal(err)
			}
		}
	}
	for i := range 2 { // the second one is there so that the time column is known from the first
		event := fmt.Appendf(nil, `{"page":"/","at":%q}`, time.Now().UTC().Add(time.Duration(i-2)*time.Second).Format(time.RFC3339Nano))
		if _, err := n.Append(ctx, AppendSpec{Table: "nothing", Events: [][]byte{event}}); err != nil {
			t.Fatal(err)
		}
	}
	wait.Until(t, "the stream goes on", func() error {
		counts, err := answers(ctx, n, "counts")
		if err == nil && len(counts) != 2 {
			err = fmt.Errorf("%v", counts)
		}
		return err
	})
	if list, err := n.Streams(ctx); err != nil || list[0].Note.Problem != "" {
		t.Errorf("%+v, %v", list, err)
	}
}

// BenchmarkStream reports how long after its end and the allowed delay a window of a second can be read, with the real engine.
func BenchmarkStream(b *testing.B) {
	if _, err := sql.Find(); err != nil {
		b.Skip("needs peer-sql on the path: make peer-sql")
	}
	ctx := b.Context()
	nodes := ringWith(b, 3, func(int) Config { return Config{Home: b.TempDir()} })
	click := func() {
		event := fmt.Appendf(nil, `{"page":"/","at":%q}`, time.Now().UTC().Format(time.RFC3339Nano))
		if _, err := nodes[0].Append(ctx, AppendSpec{Table: "clicks", Events: [][]byte{event}}); err != nil && ctx.Err() == nil {
			b.Error(err)
		}
	}
	click()
	const delay = 100 * time.Millisecond
	spec := StreamSpec{Question: "select page, count(*) as n from clicks group by page, window(1 second)", Into: "counts", Delay: delay}
	if _, err := nodes[0].StartStream(ctx, spec); err != nil {
		b.Fatal(err)
	}
	end, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-end:
				return
			case <-time.After(20 * time.Millisecond):
				click()
			}
		}
	}()
	next, stop := iter.Pull2(nodes[1].ReadTable(ctx, ReadTableSpec{Table: "counts", Follow: true}))
	defer stop()
	var times []time.Duration
	read := func() time.Duration {
		e, err, _ := next()
		var a answer
		if err := errors.Join(err, json.Unmarshal(e.Data, &a)); err != nil {
			b.Fatal(err)
		}
		return time.Since(a.Start.Add(time.Second + delay))
	}
	for read() > 500*time.Millisecond { // those from before the stream began
		continue
	}
	for b.Loop() {
		times = append(times, read())
	}
	slices.Sort(times)
	b.ReportMetric(float64(times[len(times)/2].Milliseconds()), "p50-ms")
	b.ReportMetric(float64(times[len(times)*99/100].Milliseconds()), "p99-ms")
	close(end)
	<-done
}
