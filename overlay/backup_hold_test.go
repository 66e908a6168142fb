package overlay_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

// logsRing is one peer with the table "logs", of which some batches were moved out of the log.
type logsRing struct {
	*testing.T
	*overlay.Node
	moved []string // their keys

	mu  sync.Mutex
	log bytes.Buffer
}

const logsCount = 60

func inLogsRing(t *testing.T, test func(t *testing.T, r *logsRing)) {
	skipVirtualTime(t)
	bubble.Run(t, func(t *testing.T) {
		r := &logsRing{T: t}
		r.Node = overlaytest.Start(t, 1, noWorkers, func(_ int, c *overlay.Config) { c.Logger = slog.New(slog.NewTextHandler(r, nil)) }).Nodes()[0]
		r.appendLogs(1, logsCount-1)
		time.Sleep(time.Minute + time.Second)
		r.appendLogs(logsCount, logsCount)
		wait.For(t, "batches are moved", func() bool { return len(r.copies()) >= 4 })
		synctest.Wait()
		r.moved = r.copies()
		test(t, r)
	})
}

func (r *logsRing) appendLogs(first, last int64) {
	for i := first; i <= last; i++ {
		must(r.Append(r.Context(), overlay.AppendSpec{Table: "logs", Events: [][]byte{logEvent(i)}}))(r.T)
	}
}

func (r *logsRing) copies() []string { return must(r.List(r.Context(), "logs.events/", "", 100))(r.T) }

// Write takes a line of the peer's log.
func (r *logsRing) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.Write(line)
}

// wantLog checks that each text is in the log once.
func (r *logsRing) wantLog(texts ...string) {
	r.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, text := range texts {
		if strings.Count(r.log.String(), text) != 1 {
			r.Errorf("the log has %q not once:\n%s", text, r.log.String())
		}
	}
}

// backUp makes a backup, and calls meanwhile when the table has been read, and its moved batches have not.
func (r *logsRing) backUp(meanwhile func()) ([]byte, client.BackupSummary, error) {
	file := new(hookedFile)
	once := sync.OnceFunc(meanwhile)
	file.before = func(int) {
		if file.Len() > 32<<10 {
			once()
		}
	}
	sum, err := r.Backup(r.Context(), file, client.BackupOptions{})
	return file.Bytes(), sum, err
}

// keepNothing has the table give up all its events.
func (r *logsRing) keepNothing() {
	if info, err := r.KeepTable(r.Context(), "logs", overlay.TableKeep{Size: 1}); err != nil || info.First != logsCount+1 {
		r.Errorf("%+v, %v", info, err)
	}
}

func hasCode(err error, code client.ErrorCode) bool { return errors.Is(err, &client.Error{Code: code}) }

// Retention frees the room of moved batches only when the backup has ended.
func TestBackupHoldsEvents(t *testing.T) {
	inLogsRing(t, func(t *testing.T, r *logsRing) {
		file, _, err := r.backUp(func() {
			r.keepNothing()
			time.Sleep(5 * time.Minute)
		})
		if err != nil {
			t.Fatal(err)
		}
		r.wantLog("backup began", "backup ended")
		r.keepNothing()
		if left := r.copies(); len(left) > 0 {
			t.Errorf("after the backup %q are left", left)
		}
		if first, last, err := readLogs(t, intoRing(t, file, ""), 0); first != 1 || last != logsCount || err != nil {
			t.Errorf("the events from %d to %d can be read: %v", first, last, err)
		}
	})
}

// A namespace is read at one revision although that takes longer than the ring keeps revisions.
func TestBackupHoldsRevision(t *testing.T) {
	skipVirtualTime(t)
	bubble.Run(t, func(t *testing.T) {
		ctx, n := t.Context(), overlaytest.Start(t, 1, noWorkers).Nodes()[0]
		must(n.ChangeNamespace(ctx, overlay.Namespace{Name: "app", Class: client.ClassOrdered}, "class"))(t)
		var last overlay.Receipt
		for i := range 3 {
			last = must(n.Put(ctx, fmt.Sprint("app/", i), make([]byte, 200<<10)))(t)
		}
		file := &hookedFile{before: func(size int) {
			for range size >> 14 { // a page takes twelve minutes
				n.Put(ctx, "app/busy", nil)
				time.Sleep(time.Minute)
			}
		}}
		if sum := must(n.Backup(ctx, file, client.BackupOptions{}))(t); fmt.Sprint(sum.Ordered.Revisions["app"]) != last.Version {
			t.Errorf("the backup began at revision %s, and has %v", last.Version, sum.Ordered.Revisions)
		}
	})
}

func TestBackupWhoseReaderStalls(t *testing.T) {
	inLogsRing(t, func(t *testing.T, r *logsRing) {
		file, _, err := r.backUp(func() {
			r.keepNothing()
			time.Sleep(time.Hour)
			if left := r.copies(); len(left) > 0 {
				t.Errorf("after an hour %q are still held", left)
			}
		})
		if !hasCode(err, client.CodeLapsed) || !strings.Contains(err.Error(), "stalled") {
			t.Errorf("backup: %v", err)
		}
		if _, err := client.CheckBackup(t.Context(), bytes.NewReader(file), client.RestoreOptions{}); !hasCode(err, client.CodeBadBackup) {
			t.Errorf("its file: %v", err)
		}
		r.wantLog("backup began", "backup failed", "has lapsed")
	})
}

func TestBackupWhoseCommandDies(t *testing.T) {
	inLogsRing(t, func(t *testing.T, r *logsRing) {
		if err := overlay.BeginBackup(t.Context(), r.Node); err != nil {
			t.Fatal(err)
		}
		if r.keepNothing(); len(r.copies()) != len(r.moved) {
			t.Errorf("of %q the hold has kept %q", r.moved, r.copies())
		}
		wait.Until(t, "retention goes on", func() error {
			if left := r.copies(); len(left) > 0 {
				return fmt.Errorf("%q are left", left)
			}
			return nil
		})
		r.wantLog("backup began", "backup lapsed")
	})
}

// A program of an earlier release deletes batches without asking for holds. The backup then fails, and names the events. All
// others can be restored and read.
func TestBackupNamesMissingEvents(t *testing.T) {
	inLogsRing(t, func(t *testing.T, r *logsRing) {
		file, sum, err := r.backUp(func() {
			r.Delete(t.Context(), r.moved[0])
			r.Delete(t.Context(), r.moved[2])
		})
		const missing = "table logs: the events 1 to 12, 25 to 36 are missing"
		if !hasCode(err, client.CodeBadBackup) || !strings.Contains(err.Error(), missing) || len(sum.Flaws) != 1 {
			t.Fatalf("backup: %v", err)
		}
		if _, err := client.CheckBackup(t.Context(), bytes.NewReader(file), client.RestoreOptions{}); err == nil || !strings.Contains(err.Error(), missing) {
			t.Errorf("its file: %v", err)
		}
		for _, n := range []*overlay.Node{intoRing(t, file, ""), intoHome(t, file, "")} {
			if first, last, err := readLogs(t, n, 0); first != 13 || last != 24 || !hasCode(err, client.CodeValueDamaged) {
				t.Errorf("before the gap the events from %d to %d can be read: %v", first, last, err)
			}
			if first, last, err := readLogs(t, n, 37); first != 37 || last != logsCount || err != nil {
				t.Errorf("behind the gap the events from %d to %d can be read: %v", first, last, err)
			}
		}
	})
}

// A table that is dropped during a backup is no part of it, like a key that is deleted.
func TestBackupOfDroppedTable(t *testing.T) {
	inLogsRing(t, func(t *testing.T, r *logsRing) {
		file, sum, err := r.backUp(func() {
			if err := r.DropTable(t.Context(), "logs"); err != nil {
				t.Error(err)
			}
		})
		if err != nil || sum.Tables != 0 {
			t.Fatalf("%d tables, %v", sum.Tables, err)
		}
		if keys := must(intoRing(t, file, "").List(t.Context(), "logs", "", 10))(t); len(keys) > 0 {
			t.Errorf("%q are restored", keys)
		}
	})
}

// A backup that meets an overwritten batch says how to save the other events, and how to make backups succeed again.
func TestBackupSaysHowToMendEvents(t *testing.T) {
	inLogsRing(t, func(t *testing.T, r *logsRing) {
		must(r.Put(t.Context(), r.moved[1], []byte("something else than a batch")))(t)
		_, _, err := r.backUp(func() {})
		if !hasCode(err, client.CodeBadBackup) || !strings.Contains(client.AsError(err).Fix, "--from 25 behind the gap), then peer table drop logs") {
			t.Fatalf("backup: %#v", err)
		}
		if first, last, err := readLogs(t, r.Node, 0); first != 1 || last != 12 || !hasCode(err, client.CodeValueDamaged) {
			t.Errorf("before the gap the events from %d to %d can be read: %v", first, last, err)
		}
		if first, last, err := readLogs(t, r.Node, 25); first != 25 || last != logsCount || err != nil {
			t.Errorf("behind the gap the events from %d to %d can be read: %v", first, last, err)
		}
		wait.NoError(t, r.DropTable(t.Context(), "logs"))
		r.appendLogs(25, logsCount)
		fileOf(t, r.Node)
	})
}

// A backup finds one changed byte in the rows of a table, whether they are one value or many chunks.
func TestBackupChecksRows(t *testing.T) {
	inLogsRing(t, func(t *testing.T, r *logsRing) {
		for name, size := range map[string]int{"small": 100, "large": 3 << 20} {
			ctx, rows := t.Context(), bytes.Repeat([]byte("row"), size/3)
			wait.NoError(t, overlay.PublishRows(ctx, r.Node, name, rows))
			must(client.CheckBackup(ctx, bytes.NewReader(fileOf(t, r.Node)), client.RestoreOptions{}))(t)
			rows[size/2]++
			must(r.PutStream(ctx, must(r.TableInfo(ctx, name))(t).Made.Key, bytes.NewReader(rows)))(t)
			if _, sum, err := r.backUp(func() {}); !hasCode(err, client.CodeBadBackup) || len(sum.Flaws) != 1 || sum.Flaws[0].Name != name {
				t.Errorf("%s: %v", name, err)
			}
			wait.NoError(t, r.DropTable(ctx, name))
		}
	})
}
