package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/backupfmt/contents"
	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

// BackupInfo says of which ring a backup is, and when it began.
type BackupInfo struct {
	Ring     string    `json:"ring"`
	RingID   string    `json:"ring_id"`
	Open     bool      `json:"open"`
	RingKey  bool      `json:"ring_key"` // the key of the closed ring is in it
	Shards   int       `json:"shards"`
	Replicas int       `json:"replicas"`
	Peer     string    `json:"peer"` // that made it, and whose home's files are in it
	PeerName string    `json:"peer_name"`
	Addrs    []string  `json:"addrs,omitempty"` // of that peer
	Time     time.Time `json:"time"`            // writes acknowledged before are in it
	Version  string    `json:"version,omitempty"`
}

// BackupTotals counts what is in a backup.
type BackupTotals struct {
	Keys       int64            `json:"keys"`      // plain keys, large values among them
	Large      int64            `json:"large"`     // values of more than 512 KiB
	Registers  int64            `json:"registers"` // set by compare-and-swap
	Settings   int64            `json:"settings"`  // namespaces that have some
	Jobs       int64            `json:"jobs"`      // durable ones
	Bytes      int64            `json:"bytes"`     // of all values
	Namespaces map[string]int64 `json:"namespaces"`
	// Others counts the keys in namespaces that are not listed, of which a backup may have any number.
	Others int64 `json:"others,omitempty"`
	// Ordered counts what is of ordered namespaces. None of the counts above has it.
	Ordered OrderedTotals `json:"ordered"`
}

// BackupSummary is what a backup is, or would be.
type BackupSummary struct {
	BackupInfo
	BackupTotals
	FileBytes int64 `json:"file_bytes"`
	Encrypted bool  `json:"encrypted"`
	// Damaged are keys whose large value could not be read, since a chunk is at none of its replicas: they are not in the
	// backup. At most 100 are listed.
	Damaged []string `json:"damaged,omitempty"`
	// Tables and Streams count those in the backup. The totals count their keys, too.
	Tables  int64 `json:"tables,omitempty"`
	Streams int64 `json:"streams,omitempty"`
	// Flaws are the tables and streams that are not whole in the file.
	Flaws []BackupNote `json:"flaws,omitempty"`
	// LeftAlone is what a restore has not brought back, since that would have harmed what the ring has.
	LeftAlone []BackupNote `json:"left_alone,omitempty"`
	// NoMatch says that the file has nothing under RestoreOptions.Prefix.
	NoMatch bool `json:"no_match,omitempty"`
}

// BackupOptions say how a backup is made. The zero value will do.
type BackupOptions struct {
	// Passphrase encrypts the file; empty: it is not.
	Passphrase []byte
	// Progress is called now and then, by one goroutine at a time.
	Progress func(BackupProgress)
}

// BackupProgress tells how far a backup or a restore is.
type BackupProgress struct {
	Part  float64 // 0 to 1
	Keys  int64
	Bytes int64 // of the file
}

const (
	// backupShards is how many shards, or batches of shards, are read at a time.
	backupShards = 4
	// maxBackupSpaces bounds the namespaces that are counted by name, and maxDamagedValues the keys that are listed.
	maxBackupSpaces  = 1000
	maxDamagedValues = 100
	jobRegisters     = store.RegisterNamespace + "/_job/"
)

// Backup writes all that the ring holds to w while the ring is in use: keys with versions and expiry, large values, registers,
// ordered namespaces, settings of namespaces, durable jobs, and the files of the peer's home: its identity and, if it has it, the ring's key. Whoever
// reads it can read all and rule the ring. Restore and RestoreHome of package overlay read it.
//
// Every write that was acknowledged before the call is in the backup, unless it was overwritten or deleted since. Of
// those made meanwhile some are, and of two on different keys maybe the later one alone. Writes at LevelSloppy count once they have been handed over.
// Each ordered namespace is as it was at one revision, without the keys of locks and sessions. So is each table, with all events that
// it kept then, and each stream fits its tables.
//
// The ring keeps old events until the backup has read them. If w takes less than 64 KiB in ten minutes, that hold lapses, and the
// error has CodeLapsed. Backup checks what it has written. If a table or a stream is not whole, the error has CodeBadBackup, and the
// summary has Flaws: the rest of the file can then be restored. What it wrote before any other error is no backup, and is refused as one.
//
// It holds a few megabytes in memory, and some 200 bytes for each batch of a table.
func (c *Client) Backup(ctx context.Context, w io.Writer, o BackupOptions) (BackupSummary, error) {
	var begin wire.ControlBackup
	_, err := c.call(ctx, wire.MethodCtlBackup, nil, nil, &begin)
	if err != nil {
		return BackupSummary{}, err
	}
	b := &backupRun{c: c, o: o, turn: make(chan struct{}, 1), shards: len(begin.Shards) + len(begin.Ordered)}
	if b.run, ctx, err = c.beginRun(ctx, begin.Runs, false); err != nil {
		return BackupSummary{}, err
	}
	if err := b.write(ctx, watchedWriter{w, b.run}, &begin); err != nil {
		return BackupSummary{}, b.run.end(ctx, 0, err)
	}
	for i, flaw := range b.sum.Flaws {
		b.sum.Flaws[i].Fix = b.has.Mend(contents.Note(flaw))
	}
	if len(b.sum.Flaws) > 0 {
		err = b.sum.flawed("back up again. If the fault stays, the ring has it too: " + b.sum.Flaws[0].Fix)
	}
	return b.sum, b.run.end(ctx, b.sum.Keys+b.sum.Ordered.Keys, err)
}

// write writes the file. What refers to other keys is read before them.
func (b *backupRun) write(ctx context.Context, w io.Writer, begin *wire.ControlBackup) (err error) {
	if err := json.Unmarshal(begin.Info, &b.sum.BackupInfo); err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	if b.w, err = backupfmt.NewWriter(w, b.o.Passphrase); err == nil {
		err = b.w.Block(backupfmt.KindInfo, begin.Info)
	}
	for _, name := range slices.Sorted(maps.Keys(begin.Files)) {
		if err == nil {
			err = b.w.Block(backupfmt.KindFile, backupfmt.AppendFile(nil, name, begin.Files[name]))
		}
	}
	if err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	if err := b.ordered(ctx, begin.Ordered); err != nil {
		return err
	}
	if err := b.grouped(ctx, firstBank(begin, b.sum.Shards), jobRegisters); err != nil {
		return err
	}
	if err := b.grouped(ctx, begin, ""); err != nil {
		return err
	}
	if err := b.newShards(ctx, begin.Shards); err != nil {
		return err
	}
	for range 2 { // a stream lacks its input only once that is known to be deleted
		if err := b.noteDeleted(ctx); err != nil {
			return err
		}
	}
	b.sum.check(&b.has)
	end, err := json.Marshal(backupEnd{b.sum.BackupTotals, b.sum.Damaged})
	if err == nil {
		err = b.w.Close(end)
	}
	if err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	b.sum.FileBytes, b.sum.Encrypted = b.w.Written(), len(b.o.Passphrase) > 0
	return nil
}

// newShards copies the shards that the ring has got during the backup, and the configurations of all that have a log. The settings
// in the file may name any of them.
func (b *backupRun) newShards(ctx context.Context, copied []int) error {
	var now wire.ControlBackup
	if _, err := b.c.call(ctx, wire.MethodCtlBackup, nil, nil, &now); err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(now.Logs)) {
		if err := b.block(backupfmt.KindLog, append(backupfmt.AppendShardNumber(nil, uint16(id)), now.Logs[id]...), BackupTotals{}); err != nil {
			return err
		}
	}
	added := slices.DeleteFunc(now.Shards, func(id int) bool { return slices.Contains(copied, id) })
	b.shards += len(added)
	return b.each(ctx, added, "")
}

// backupRun is a backup in the making.
type backupRun struct {
	c      *Client
	o      BackupOptions
	run    *peerRun
	shards int

	turn   chan struct{} // holds a token while a goroutine uses what follows, which may take as long as the reader likes
	w      *backupfmt.Writer
	sum    BackupSummary
	spaces orderedSpaces
	has    contents.Contents
	done   int // shards and ordered namespaces
}

// takeTurn waits until no other goroutine writes. The caller calls done afterwards.
func (b *backupRun) takeTurn() (done func()) {
	b.turn <- struct{}{}
	return func() { <-b.turn }
}

// inParallel calls do for each of a list, some at a time, until one fails.
func inParallel[T any](ctx context.Context, list []T, do func(context.Context, T) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	next := make(chan T)
	var wg sync.WaitGroup
	for range backupShards {
		wg.Go(func() {
			for one := range next {
				if err := do(ctx, one); err != nil {
					cancel(err)
				}
			}
		})
	}
	for _, one := range list {
		if ctx.Err() != nil {
			break
		}
		next <- one
	}
	close(next)
	wg.Wait()
	return context.Cause(ctx)
}

// block writes a block that adds to the totals.
func (b *backupRun) block(kind backupfmt.Kind, content []byte, t BackupTotals) error {
	defer b.takeTurn()()
	if err := b.w.Block(kind, content); err != nil {
		return fmt.Errorf("write backup: %w", err)
	}
	if err := errors.Join(b.spaces.count(kind, content, &b.sum.Ordered), b.has.Add(kind, content)); err != nil {
		return err
	}
	b.sum.add(t)
	b.progress()
	return nil
}

// progress tells how far it is. The caller has the turn.
func (b *backupRun) progress() {
	if b.o.Progress != nil {
		keys := b.sum.Keys + b.sum.Ordered.Keys + b.spaces.underway()
		b.o.Progress(BackupProgress{Part: float64(b.done) / float64(max(b.shards, 1)), Keys: keys, Bytes: b.w.Written()})
	}
}

// count adds a record.
func (t *BackupTotals) count(v store.View) {
	ns := string(v.Namespace())
	switch {
	case ns == store.RegisterNamespace && strings.HasPrefix(string(v.Key()), "_job/"):
		t.Jobs++
	case ns == store.RegisterNamespace && !strings.HasPrefix(string(v.Key()), "_"):
		if r, err := store.RegisterOf(v); err != nil || !r.State.Gone() {
			t.Registers++
			t.Bytes += int64(len(r.State.Value))
		}
	case ns == "_ns":
		t.Settings++
	case strings.HasPrefix(ns, "_"):
	default:
		if t.Keys++; t.Namespaces == nil {
			t.Namespaces = make(map[string]int64)
		}
		t.Namespaces[ns]++
		size := int64(len(v.Value()))
		if v.Large() {
			t.Large++
			if m, err := chunk.ParseManifest(v.Value()); err == nil {
				size = m.Size
			}
		}
		t.Bytes += size
	}
}

// add adds other totals.
func (t *BackupTotals) add(o BackupTotals) {
	t.Keys += o.Keys
	t.Large += o.Large
	t.Registers += o.Registers
	t.Settings += o.Settings
	t.Jobs += o.Jobs
	t.Bytes += o.Bytes
	t.Others += o.Others
	if t.Namespaces == nil {
		t.Namespaces = make(map[string]int64)
	}
	for ns, keys := range o.Namespaces {
		if _, has := t.Namespaces[ns]; has || len(t.Namespaces) < maxBackupSpaces {
			t.Namespaces[ns] += keys
		} else {
			t.Others += keys
		}
	}
}
