package overlay_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
	"github.com/chorus-net/chorus/store/mvcc"
)

func fileOf(t *testing.T, n *overlay.Node) []byte {
	t.Helper()
	var file bytes.Buffer
	must(n.Backup(t.Context(), &file, client.BackupOptions{}))(t)
	return file.Bytes()
}

// merge restores a file into a ring that has keys, and returns what was left alone.
func merge(t *testing.T, n *overlay.Node, file []byte, prefix string) string {
	t.Helper()
	sum, _, err := n.Restore(t.Context(), bytes.NewReader(file), client.RestoreOptions{Merge: true, Prefix: prefix})
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprint(sum.LeftAlone)
}

// A restore changes no key of a table that the ring has, whether that has only grown or has another history.
func TestRestoreLeavesTableAlone(t *testing.T) {
	inLogsRing(t, func(t *testing.T, r *logsRing) {
		file := fileOf(t, r.Node)
		check := func(want string) {
			t.Helper()
			synctest.Wait()
			before := must(r.List(t.Context(), "logs", "", 1000))(t)
			if left := merge(t, r.Node, file, ""); left != want {
				t.Errorf("left alone: %s", left)
			}
			if diff := cmp.Diff(before, must(r.List(t.Context(), "logs", "", 1000))(t)); diff != "" {
				t.Errorf("keys (-before +after):\n%s", diff)
			}
		}
		r.appendLogs(logsCount+1, 2*logsCount)
		time.Sleep(2 * time.Minute)
		check("[table logs: the ring has this table already]")
		r.wantLog("restore began", "restore ended")

		if err := r.DropTable(t.Context(), "logs"); err != nil {
			t.Fatal(err)
		}
		r.appendLogs(1001, 1000+logsCount)
		check("[table logs: the ring has other data under this name]")
	})
}

// A restore names the keys that keep a table out. Once they are deleted, the table comes back.
func TestRestoreNamesKeysInTheWay(t *testing.T) {
	inLogsRing(t, func(t *testing.T, r *logsRing) {
		ctx, file := t.Context(), fileOf(t, r.Node)
		must(r.Put(ctx, "logs/a b", nil))(t)
		must(r.Put(ctx, "logs/foo", nil))(t)
		wait.NoError(t, r.DropTable(ctx, "logs"))
		for _, c := range [][2]string{{"logs/a b", "peer del 'logs/a b', and so for each key that peer ls logs/ shows"}, {"logs/foo", "peer del logs/foo, then"}} {
			sum, _, err := r.Restore(ctx, bytes.NewReader(file), client.RestoreOptions{Merge: true, Prefix: "logs/"})
			if left := sum.LeftAlone; err != nil || len(left) != 1 || !strings.Contains(left[0].Problem, c[0]) || !strings.HasPrefix(left[0].Fix, c[1]) {
				t.Fatalf("%#v, %v", left, err)
			}
			must(r.Delete(ctx, c[0]))(t)
		}
		merge(t, r.Node, file, "logs/")
		if first, last, err := readLogs(t, r.Node, 0); first != 1 || last != logsCount || err != nil {
			t.Errorf("the events from %d to %d can be read: %v", first, last, err)
		}
	})
}

// Right after a backup the ring has nothing other or newer than the file. A restore tells if nothing is under its prefix.
func TestRestoreOfWhatTheRingHas(t *testing.T) {
	inLogsRing(t, func(t *testing.T, r *logsRing) {
		ctx := t.Context()
		wait.NoError(t, overlay.PublishRows(ctx, r.Node, "daily", []byte("rows")))
		must(r.Put(ctx, "photos/1", nil))(t)
		file := fileOf(t, r.Node)
		if left := merge(t, r.Node, file, ""); left != "[table daily: the ring has this table already table logs: the ring has this table already]" {
			t.Errorf("left alone: %s", left)
		}
		for prefix, none := range map[string]bool{"": false, "pho": false, "logs/x": false, "photos/2": true, "nothing/": true} {
			sum, done, err := r.Restore(ctx, bytes.NewReader(file), client.RestoreOptions{Merge: true, Prefix: prefix})
			if err != nil || sum.NoMatch != none || done.Kept != 0 {
				t.Errorf("prefix %q: no match: %t, %+v, %v", prefix, sum.NoMatch, done, err)
			}
		}
		wait.NoError(t, overlay.PublishRows(ctx, r.Node, "daily", []byte("new rows")))
		if left := merge(t, r.Node, file, "daily/"); left != "[table daily: the ring has other data under this name]" {
			t.Errorf("after a refresh: %s", left)
		}
	})
}

// brokenFile fails after so many bytes when it is read for the second time.
type brokenFile struct {
	*bytes.Reader
	left  int
	again bool
}

var errUnplugged = errors.New("the disk was unplugged")

func (f *brokenFile) Seek(offset int64, whence int) (int64, error) {
	f.again = true
	return f.Reader.Seek(offset, whence)
}

func (f *brokenFile) Read(p []byte) (int, error) {
	if !f.again {
		return f.Reader.Read(p)
	}
	n, err := io.LimitReader(f.Reader, int64(f.left)).Read(p)
	if f.left -= n; err != nil {
		err = errUnplugged
	}
	return n, err
}

// A restore that breaks off shows nothing of a table or of an ordered namespace, and can be run again.
func TestRestoreBreaksOff(t *testing.T) {
	inLogsRing(t, func(t *testing.T, r *logsRing) {
		ctx := t.Context()
		must(r.ChangeNamespace(ctx, overlay.Namespace{Name: "app", Class: client.ClassOrdered}, "class"))(t)
		for i := range 5 {
			must(r.Put(ctx, fmt.Sprint("app/", i), make([]byte, 200<<10)))(t)
		}
		file := fileOf(t, r.Node)
		to := overlaytest.Start(t, 3, noWorkers).Nodes()[1]
		for _, left := range []int{len(file) / 5, len(file) / 2, len(file) - 1} {
			if _, _, err := to.Restore(ctx, &brokenFile{Reader: bytes.NewReader(file), left: left}, client.RestoreOptions{Merge: true}); !errors.Is(err, errUnplugged) {
				t.Fatal(err)
			}
			if keys := append(must(to.List(ctx, "logs/", "", 10))(t), must(to.List(ctx, "app/", "", 10))(t)...); len(keys) > 0 {
				t.Errorf("after %d bytes %q can be seen", left, keys)
			}
		}
		if left := merge(t, to, file, ""); left != "[]" {
			t.Errorf("left alone: %s", left)
		}
		if first, last, err := readLogs(t, to, 0); first != 1 || last != logsCount || err != nil {
			t.Errorf("the events from %d to %d can be read: %v", first, last, err)
		}
		if keys := must(to.List(ctx, "app/", "", 10))(t); len(keys) != 5 {
			t.Errorf("the namespace has %q", keys)
		}
	})
}

// A prefix that names a table or a stream brings back all of it, and nothing else.
func TestRestorePrefixMeansAll(t *testing.T) {
	skipVirtualTime(t)
	var file []byte
	var at time.Time
	bubble.Run(t, func(t *testing.T) {
		l := startLoad(t, overlaytest.Start(t, 1, overlay.CountPages, noWorkers).Nodes())
		time.Sleep(logsAge)
		file, at = fileOf(t, l.nodes[0]), time.Now()
	})
	for _, restore := range []func(*testing.T, []byte, string) *overlay.Node{intoRing, intoHome} {
		for prefix, want := range map[string]string{"daily/": "daily ", "logs/e/1": "logs ", "counts/": "clicks counts counts_late "} {
			bubble.Run(t, func(t *testing.T) {
				time.Sleep(time.Until(at))
				n, names := restore(t, file, prefix), ""
				for _, info := range must(n.Tables(t.Context()))(t) {
					names += info.Name + " "
				}
				if names != want {
					t.Errorf("prefix %s brings the tables %s", prefix, names)
				}
				switch prefix {
				case "daily/":
					must(overlay.Rows(t.Context(), n, "daily"))(t)
				case "counts/":
					wait.Until(t, "the stream goes on", func() error { return allCounted(t.Context(), n) })
				default:
					if first, last, err := readLogs(t, n, 0); err != nil || last-first < 50 {
						t.Errorf("the events from %d to %d can be read: %v", first, last, err)
					}
				}
			})
		}
	}
}

// A stream that was stopped comes back only where its results end as they do in the backup.
func TestRestoreStreamNeedsItsResults(t *testing.T) {
	skipVirtualTime(t)
	bubble.Run(t, func(t *testing.T) {
		ctx, n := t.Context(), overlaytest.Start(t, 1, overlay.CountPages, noWorkers).Nodes()[0]
		must(n.MakeTable(ctx, "clicks"))(t)
		must(n.StartStream(ctx, pageCounts))(t)
		clicks := func() {
			for i := range int64(12) {
				must(n.Append(ctx, overlay.AppendSpec{Table: "clicks", Events: [][]byte{click(i + 1)}}))(t)
				time.Sleep(300 * time.Millisecond)
			}
			wait.Until(t, "each click is counted once, or is late", func() error { return allCounted(ctx, n) })
		}
		clicks()
		file := fileOf(t, n)
		clicks()
		if err := n.StopStream(ctx, "counts"); err != nil {
			t.Fatal(err)
		}
		if left := merge(t, n, file, ""); !strings.Contains(left, "stream counts: the ring's table counts has other results") || len(must(n.Streams(ctx))(t)) > 0 {
			t.Fatalf("left alone: %s", left)
		}
		if err := errors.Join(n.DropTable(ctx, "counts"), n.DropTable(ctx, "counts_late")); err != nil {
			t.Fatal(err)
		}
		if left := merge(t, n, file, ""); left != "[table clicks: the ring has this table already]" {
			t.Errorf("left alone: %s", left)
		}
		clicks()
	})
}

// Ordered keys come back with their counts of changes, their order of creation and the time that they have left. A tree of ZooKeeper
// rests on these, and is not mixed with another one.
func TestRestoreOrderedKeys(t *testing.T) {
	skipVirtualTime(t)
	bubble.Run(t, func(t *testing.T) {
		ctx, from := t.Context(), overlaytest.Start(t, 3, noWorkers).Nodes()[0]
		must(from.ChangeNamespace(ctx, overlay.Namespace{Name: "app", Class: client.ClassOrdered}, "class"))(t)
		for _, key := range []string{"z", "a", "z", "zk/n//q", "zk/c/\x00+", "zk/c/\x00+", "z"} {
			must(overlay.Ordered(from).Do(ctx, mvcc.Command{Namespace: "app", Txn: &mvcc.Txn{Then: []mvcc.Op{{Put: &mvcc.Put{Key: []byte(key)}}}}}))(t)
		}
		must(from.Put(ctx, "app/token", []byte("x"), overlay.WithTTL(100*time.Second)))(t)
		ends := time.Now().Add(100 * time.Second)
		want := must(overlay.AllKeys(ctx, from, "app"))(t)
		lock := must(from.TryLock(ctx, "app/door"))(t)
		time.Sleep(30 * time.Second)
		file := fileOf(t, from)
		lock.Unlock(ctx)
		time.Sleep(30 * time.Second)

		for _, key := range []string{"app/z", "app/token", "app/zk/n//q"} {
			must(from.Delete(ctx, key))(t)
		}
		must(from.Put(ctx, "app/zk/n//other", nil))(t)
		if left := merge(t, from, file, ""); !strings.HasPrefix(left, "[tree app: ") {
			t.Errorf("left alone: %s", left)
		}
		if diff := cmp.Diff(want[:4], must(overlay.AllKeys(ctx, from, "app"))(t)[:4], cmpopts.IgnoreFields(mvcc.KV{}, "Mod")); diff != "" {
			t.Errorf("merged (-want +got):\n%s", diff)
		}
		if _, err := from.Get(ctx, "app/zk/n//q"); !errors.Is(err, overlay.ErrNotFound) {
			t.Errorf("a node of the old tree: %v", err)
		}
		restored := []*overlay.Node{intoRing(t, file, ""), intoHome(t, file, "")}
		for _, n := range restored {
			if diff := cmp.Diff(want, must(overlay.AllKeys(ctx, n, "app"))(t), cmpopts.IgnoreFields(mvcc.KV{}, "Mod")); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		}
		for _, after := range []time.Duration{-time.Second, 10 * time.Second} {
			time.Sleep(time.Until(ends.Add(after)))
			for i, n := range append(restored, from) {
				if _, err := n.Get(ctx, "app/token"); errors.Is(err, overlay.ErrNotFound) != (after > 0) {
					t.Errorf("ring %d, %v after the end of the key's time: %v", i, after, err)
				}
			}
		}
	})
}

// The release before format 2 has written the file. Its table "gaps" lacks a moved batch, and its stream has read more of "clicks"
// than the file has: both happened to backups that took long. Its tree has the sequential nodes 1 and 2 of three.
func TestRestoreFormat1(t *testing.T) {
	skipVirtualTime(t)
	file := must(os.ReadFile("testdata/format1.backup"))(t)
	sum, err := client.CheckBackup(t.Context(), bytes.NewReader(file), client.RestoreOptions{})
	const flaws = "[table gaps: the events 2 to 2 are missing " +
		"stream views: it has read the table clicks up to event 8, which ends at 3 here, so it is not restored]"
	if !hasCode(err, client.CodeBadBackup) || fmt.Sprint(sum.Flaws) != flaws {
		t.Errorf("%v, %v", sum.Flaws, err)
	}
	for _, restore := range []func(*testing.T, []byte, string) *overlay.Node{intoRing, intoHome} {
		bubble.Run(t, func(t *testing.T) {
			time.Sleep(time.Until(sum.Time))
			ctx, n, got := t.Context(), restore(t, file, ""), ""
			for _, spec := range []overlay.ReadTableSpec{{Table: "clicks"}, {Table: "gaps", From: 3}} {
				for e, err := range n.ReadTable(ctx, spec) {
					got += string(must(e.Data, err)(t))
				}
			}
			got += string(must(n.Get(ctx, "photos/1"))(t).Value)
			if want := `{"id":1}{"id":2}{"id":3}{"id":3}cat`; got != want {
				t.Errorf("%s, want %s", got, want)
			}
			counter := must(overlay.Ordered(n).Range(ctx, "app", mvcc.Range{Key: []byte("zk/c/q\x00+")}, false))(t)
			if len(counter.KVs) != 1 || counter.KVs[0].Version != 3 || len(must(n.Streams(ctx))(t)) > 0 {
				t.Errorf("the counter of sequential nodes is %+v, or the stream is there", counter.KVs)
			}
		})
	}
}
