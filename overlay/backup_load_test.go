package overlay_test

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

var backupCount = flag.Int("backup.count", tier.Size(1, 4), "how many backups TestBackupsUnderLoad makes and restores")

// backupsPerRing is how many backups are made of one ring, whose tables grow meanwhile.
const backupsPerRing = 4

// Backups are written at random speeds while events are appended, merged, moved and deleted, a stream counts some of them, and a
// query refreshes its table. Each comes back whole, into a running ring or into a new home.
func TestBackupsUnderLoad(t *testing.T) {
	skipVirtualTime(t)
	for i := 0; i < *backupCount; i += backupsPerRing {
		seed := seeded.First(1) + uint64(i/backupsPerRing)
		t.Run(fmt.Sprint("CHORUS_SEED=", seed), func(t *testing.T) {
			var made []madeBackup
			bubble.Run(t, func(t *testing.T) {
				rng := rand.New(rand.NewPCG(seed, 0))
				l := startLoad(t, overlaytest.Start(t, 3, overlay.CountPages, noWorkers).Nodes())
				time.Sleep(logsAge + upTo(rng, 10*time.Second))
				for j := range min(backupsPerRing, *backupCount-i) {
					// One is slower than retention for sure. The others take from no time to two minutes.
					pace := upTo(rng, time.Second<<rng.IntN(6))
					if j == 0 {
						pace += 15 * time.Second
					}
					made = append(made, l.backUp(l.nodes[rng.IntN(len(l.nodes))], pace))
				}
			})
			for j, b := range made {
				bubble.Run(t, func(t *testing.T) {
					time.Sleep(time.Until(b.sum.Time)) // each bubble begins at the same time
					restore := []func(*testing.T, []byte, string) *overlay.Node{intoRing, intoHome}[(j+int(seed))%2]
					b.check(t, restore(t, b.file, ""))
				})
			}
		})
	}
}

func skipVirtualTime(t *testing.T) {
	if testing.Short() {
		t.Skip("minutes of virtual time take long with the race detector, which fails in the timers of some bubbles")
	}
}

func noWorkers(_ int, c *overlay.Config) { c.Workers = -1 }

// logsAge is how long the table "logs" keeps events: long enough that its batches are moved out of the log.
const logsAge = 30 * time.Second

// load uses a ring until the test ends.
type load struct {
	*testing.T
	nodes        []*overlay.Node
	logs, clicks atomic.Int64 // how many events were acknowledged
}

// logEvent returns the event at a position of the table "logs". It has 32 KiB, and cannot be compressed much.
func logEvent(position int64) []byte {
	noise := make([]byte, 16<<10)
	rand.NewChaCha8([32]byte{byte(position), byte(position >> 8), byte(position >> 16)}).Read(noise)
	return fmt.Appendf(nil, `{"id":%d,"text":"%x"}`, position, noise)
}

var pageCounts = overlay.StreamSpec{
	Question: "select page, count(*) as n from clicks group by page, window(1 second)", Into: "counts", Time: "at", Delay: 200 * time.Millisecond,
}

// click returns an event for pageCounts. Each tenth one is late.
func click(i int64) []byte {
	at := time.Now()
	if i%10 == 0 {
		at = at.Add(-time.Hour)
	}
	return fmt.Appendf(nil, `{"page":"%c","at":%q}`, 'a'+rune(i%3), at.UTC().Format(time.RFC3339Nano))
}

func startLoad(t *testing.T, nodes []*overlay.Node) *load {
	l := &load{T: t, nodes: nodes}
	first := nodes[0]
	must(first.MakeTable(t.Context(), "logs"))(t)
	must(first.KeepTable(t.Context(), "logs", overlay.TableKeep{Age: logsAge}))(t)
	must(first.MakeTable(t.Context(), "clicks"))(t)
	must(first.StartStream(t.Context(), pageCounts))(t)
	for i := range 6 { // the backup spends time between the ordered namespaces that belong together
		ns := fmt.Sprint("d", i)
		must(first.ChangeNamespace(t.Context(), overlay.Namespace{Name: ns, Class: client.ClassOrdered}, "class"))(t)
		must(first.Put(t.Context(), ns+"/filler", make([]byte, 100<<10)))(t)
	}
	var wg sync.WaitGroup
	t.Cleanup(wg.Wait)
	every := func(pause time.Duration, do func(ctx context.Context, n *overlay.Node, i int64) error) {
		wg.Go(func() {
			for i, ctx := int64(1), t.Context(); ctx.Err() == nil; i++ {
				if err := do(ctx, nodes[i%int64(len(nodes))], i); err != nil && ctx.Err() == nil {
					t.Errorf("step %d of the load: %v", i, err)
					return
				}
				time.Sleep(pause)
			}
		})
	}
	appends := func(table string, count *atomic.Int64, event func(int64) []byte) func(context.Context, *overlay.Node, int64) error {
		return func(ctx context.Context, n *overlay.Node, i int64) error {
			_, err := n.Append(ctx, overlay.AppendSpec{Table: table, Events: [][]byte{event(i)}})
			if err == nil {
				count.Store(i)
			}
			return err
		}
	}
	every(400*time.Millisecond, appends("logs", &l.logs, logEvent))
	every(300*time.Millisecond, appends("clicks", &l.clicks, click))
	every(3*time.Second, func(ctx context.Context, n *overlay.Node, i int64) error {
		return overlay.PublishRows(ctx, n, "daily", fmt.Append(nil, "rows ", i))
	})
	return l
}

// must ends a test if a call has failed: must(call())(t).
func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// madeBackup is a file, and what was acknowledged before it began.
type madeBackup struct {
	file         []byte
	sum          client.BackupSummary
	logs, clicks int64
}

// hookedFile calls a function before each write.
type hookedFile struct {
	bytes.Buffer
	before func(size int)
}

func (f *hookedFile) Write(p []byte) (int, error) {
	f.before(len(p))
	return f.Buffer.Write(p)
}

// backUp makes a backup whose reader takes so long for a MiB.
func (l *load) backUp(n *overlay.Node, pace time.Duration) madeBackup {
	b := madeBackup{logs: l.logs.Load(), clicks: l.clicks.Load()}
	file := &hookedFile{before: func(size int) { time.Sleep(pace * time.Duration(size) >> 20) }}
	began := time.Now()
	b.sum = must(n.Backup(l.Context(), file, client.BackupOptions{}))(l.T)
	b.file = file.Bytes()
	l.Logf("%d KiB in %v", len(b.file)>>10, time.Since(began).Round(time.Millisecond))
	if sum := must(client.CheckBackup(l.Context(), bytes.NewReader(b.file), client.RestoreOptions{}))(l.T); sum.Tables != 5 || sum.Streams != 1 {
		l.Errorf("the file has %d tables and %d streams", sum.Tables, sum.Streams)
	}
	return b
}

// intoRing restores a file into a running ring without keys.
func intoRing(t *testing.T, file []byte, prefix string) *overlay.Node {
	t.Helper()
	n := overlaytest.Start(t, 1, overlay.CountPages, noWorkers).Nodes()[0]
	if sum, _, err := n.Restore(t.Context(), bytes.NewReader(file), client.RestoreOptions{Prefix: prefix}); err != nil || len(sum.LeftAlone) > 0 {
		t.Fatalf("%v; left alone: %v", err, sum.LeftAlone)
	}
	return n
}

// intoHome restores a file into a new home, and starts its peer.
func intoHome(t *testing.T, file []byte, prefix string) *overlay.Node {
	t.Helper()
	spec := overlay.RestoreSpec{RestoreOptions: client.RestoreOptions{Prefix: prefix}, Home: t.TempDir(), NewRing: "again"}
	if _, _, err := overlay.RestoreHome(t.Context(), bytes.NewReader(file), spec); err != nil {
		t.Fatal(err)
	}
	return overlaytest.Start(t, 1, overlay.CountPages, noWorkers, func(_ int, c *overlay.Config) {
		c.Home, c.Memory, c.Create, c.Shards = spec.Home, nil, false, 0
	}).Nodes()[0]
}

// readLogs reads the table "logs" from a position on, checks each event, and returns the positions of the first and the last one.
func readLogs(t *testing.T, n *overlay.Node, from int64) (first, last int64, err error) {
	t.Helper()
	for e, err := range n.ReadTable(t.Context(), overlay.ReadTableSpec{Table: "logs", From: from}) {
		if err != nil {
			return first, last, err
		}
		if !bytes.Equal(e.Data, logEvent(e.Position)) {
			t.Fatalf("event %d is %.40s", e.Position, e.Data)
		}
		if last = e.Position; first == 0 {
			first = last
		}
	}
	return first, last, nil
}

func (b madeBackup) check(t *testing.T, n *overlay.Node) {
	ctx := t.Context()
	must(n.KeepTable(ctx, "logs", overlay.TableKeep{}))(t)
	// The table kept half a minute of events, of which the backup's own time may have cost the oldest.
	if first, last, err := readLogs(t, n, 0); err != nil || last < b.logs || last-first < 50 {
		t.Errorf("%d events were acknowledged, and those from %d to %d can be read: %v", b.logs, first, last, err)
	}
	if rows, err := overlay.Rows(ctx, n, "daily"); err != nil || !bytes.HasPrefix(rows, []byte("rows ")) {
		t.Errorf("the table of a query has %q, %v", rows, err)
	}
	if info := must(n.TableInfo(ctx, "clicks"))(t); info.Next <= b.clicks {
		t.Errorf("%d clicks were acknowledged, and the table ends before %d", b.clicks, info.Next)
	}
	for i := range int64(5) {
		must(n.Append(ctx, overlay.AppendSpec{Table: "clicks", Events: [][]byte{click(i)}}))(t)
	}
	wait.Within(30*time.Second).Until(t, "each click is counted once, or is late", func() error { return allCounted(ctx, n) })
}

// allCounted returns an error unless each click is in one result of the stream, or is late.
func allCounted(ctx context.Context, n *overlay.Node) error {
	clicks, err1 := n.TableInfo(ctx, "clicks")
	late, err2 := n.TableInfo(ctx, "counts_late")
	counts, err3 := overlay.PageCounts(ctx, n, "counts")
	sum := int64(0)
	for _, n := range counts {
		sum += int64(n)
	}
	if err := errors.Join(err1, err2, err3); err != nil || sum+late.Next != clicks.Next {
		return fmt.Errorf("of %d clicks %d are counted, and %d are late: %v", clicks.Next-1, sum, late.Next-1, err)
	}
	return nil
}
