package client

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/backupfmt/contents"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

// RestoreOptions say what a restore takes out of a backup, and how.
type RestoreOptions struct {
	// Passphrase is asked for once, if the file is encrypted.
	Passphrase func() ([]byte, error)
	// Prefix: only keys and registers that begin with it, and all of each table, stream or tree of ZooKeeper that has such keys.
	Prefix string
	// Merge allows a ring that has keys of its own.
	Merge bool
	// Progress is called now and then, by one goroutine at a time.
	Progress func(BackupProgress)
}

// Restored counts what became of what a backup has.
type Restored struct {
	Keys      int64 `json:"keys"`      // stored, or there already at that version
	Registers int64 `json:"registers"` // set
	Settings  int64 `json:"settings"`  // namespaces that were given theirs
	Kept      int64 `json:"kept"`      // left as they are, since the ring has something newer
	Expired   int64 `json:"expired"`   // since the backup
	Refused   int64 `json:"refused"`   // of owned namespaces: another peer would have to sign them
	Jobs      int64 `json:"jobs"`      // durable ones, which a new home alone takes
	// Guarded are keys of ordered namespaces that the ring lacks, and a lock guards: nobody writes them without its token.
	Guarded int64 `json:"guarded,omitempty"`
	// Tables and Streams are those that were restored. Keys counts their keys, too.
	Tables  int64 `json:"tables,omitempty"`
	Streams int64 `json:"streams,omitempty"`
}

// Add adds other counts.
func (r *Restored) Add(o Restored) {
	r.Keys += o.Keys
	r.Registers += o.Registers
	r.Settings += o.Settings
	r.Kept += o.Kept
	r.Expired += o.Expired
	r.Refused += o.Refused
	r.Jobs += o.Jobs
	r.Guarded += o.Guarded
	r.Tables += o.Tables
	r.Streams += o.Streams
}

const (
	// restoreBlocks is how many blocks of a backup are under way to a peer.
	restoreBlocks = 8
	maxBegun      = 1000
)

// Restore adds to the running ring what a backup has, and the ring lacks. Of two versions of a key the newer one wins; a key
// that was deleted since comes back. Registers are set if they have no value, and so are keys of ordered namespaces. Settings come first,
// and stay as they are where there are some. Durable jobs and the files of the home are for a new home alone.
//
// A table, a stream or a tree of ZooKeeper comes back whole, or is left alone: the summary names it in LeftAlone then. What the file
// itself lacks is in Flaws. Neither is an error, nor is a prefix under which the file has nothing (NoMatch).
//
// The whole file is checked before anything is stored. If Restore breaks off, part of the keys is there, but no part of a table,
// a stream, a tree, or an ordered namespace that was empty. The same call with Merge goes on.
func (c *Client) Restore(ctx context.Context, r io.ReadSeeker, o RestoreOptions) (BackupSummary, Restored, error) {
	o.Passphrase = askOnce(o.Passphrase)
	var settings [][]byte
	check := o
	check.Progress = nil
	sum, has, err := checkBackup(ctx, r, check, func(kind backupfmt.Kind, content []byte) error {
		if kind == backupfmt.KindRecords {
			settings = appendSettings(settings, content)
		}
		return nil
	})
	if err != nil {
		return sum, Restored{}, err
	}
	if _, err := c.call(ctx, wire.MethodCtlRestore, wire.ControlRestore{RingID: sum.RingID, Merge: o.Merge}, nil, nil); err != nil || sum.NoMatch {
		return sum, Restored{}, err
	}
	if _, err := r.Seek(0, io.SeekStart); err != nil {
		return sum, Restored{}, fmt.Errorf("read backup again: %w", err)
	}
	run := &restoreRun{
		c: c, o: o, has: has, chosen: has.Select(o.Prefix),
		slots: make(chan struct{}, restoreBlocks), begun: make(map[string]struct{}), spaces: make(map[string]*restoreSpace),
	}
	if run.run, run.ctx, err = c.beginRun(ctx, true, true); err != nil {
		return sum, Restored{}, err
	}
	err = run.restore(r, settings, sum.FileBytes)
	sum.LeftAlone = run.left
	return sum, run.done, run.run.end(run.ctx, run.done.Keys, err)
}

// restore stores what is chosen. What others refer to comes before them: settings, then plain and hidden keys, then tables, and last
// the streams.
func (r *restoreRun) restore(file io.Reader, settings [][]byte, size int64) error {
	for _, block := range settings {
		r.send(wire.MethodCtlRestoreBlock, wire.ControlRestoreBlock{Kind: uint8(backupfmt.KindRecords), Settings: true}, block, &r.done)
		if err := r.wait(); err != nil { // in their order
			return err
		}
	}
	if err := r.beginSpaces(); err != nil {
		return err
	}
	if err := r.checkStreams(); err != nil {
		return err
	}
	read := r.o
	read.Progress = func(p BackupProgress) {
		if p.Part = float64(p.Bytes) / float64(max(size, 1)); r.o.Progress != nil {
			r.o.Progress(p)
		}
	}
	_, err := scanBackup(r.ctx, file, read, r.block)
	if err = cmp.Or(r.wait(), err); err != nil {
		return err
	}
	if err := r.publish(); err != nil {
		return err
	}
	return r.startStreams()
}

// appendSettings appends the records of settings in a block, as a block of their own.
func appendSettings(list [][]byte, content []byte) [][]byte {
	shard, items, err := backupfmt.ShardNumber(content)
	if err != nil {
		return list
	}
	for raw, err := range backupfmt.Items(items) {
		if err != nil {
			return list
		}
		v, err := store.OpenRecord(raw)
		if err != nil || string(v.Namespace()) != "_ns" {
			continue
		}
		if last := len(list) - 1; last >= 0 && len(list[last])+len(raw) < 1<<18 {
			list[last] = backupfmt.AppendItem(list[last], raw)
		} else {
			list = append(list, backupfmt.AppendItem(backupfmt.AppendShardNumber(nil, shard), raw))
		}
	}
	return list
}

// restoreRun sends blocks to a peer, some at a time.
type restoreRun struct {
	c      *Client
	o      RestoreOptions
	run    *peerRun
	ctx    context.Context //nolint:containedctx // of the run
	slots  chan struct{}
	chunks bool                // have been sent since records were
	begun  map[string]struct{} // large values of which chunks were sent

	has    *contents.Contents
	chosen *contents.Selection
	spaces map[string]*restoreSpace
	left   []BackupNote

	mu   sync.Mutex // guards done while blocks are under way
	done Restored
}

// block sends a block of the file, of which it keeps a copy.
func (r *restoreRun) block(kind backupfmt.Kind, content []byte) error {
	doc := wire.ControlRestoreBlock{Kind: uint8(kind)}
	switch kind {
	case backupfmt.KindChunk:
		chunk, err := backupfmt.ParseChunk(content)
		if err != nil || !r.chosen.Plain(string(chunk.Key)) {
			return err
		}
		if _, has := r.begun[string(chunk.Key)]; !has {
			if len(r.begun) == maxBegun {
				clear(r.begun) // to begin twice does no harm
			}
			r.begun[string(chunk.Key)] = struct{}{}
			doc.First = true
		}
		r.chunks, content = true, slices.Clone(content)
	case backupfmt.KindRecords:
		if r.chunks { // the record that lists them comes after all
			r.chunks = false
			if err := r.wait(); err != nil {
				return err
			}
		}
		var err error
		if content, err = r.records(content); err != nil {
			return err
		}
	case backupfmt.KindOrdered, backupfmt.KindKeys, backupfmt.KindGuards:
		return r.space(kind, content)
	default:
		return nil
	}
	r.send(wire.MethodCtlRestoreBlock, doc, content, &r.done)
	if doc.First {
		return r.wait()
	}
	return context.Cause(r.ctx)
}

// records returns a copy of a block of records that has only the chosen ones, and those of the system, which the peer sorts out.
func (r *restoreRun) records(content []byte) ([]byte, error) {
	shard, items, err := backupfmt.ShardNumber(content)
	if err != nil {
		return nil, err
	}
	out := backupfmt.AppendShardNumber(make([]byte, 0, len(content)), shard)
	for raw, err := range backupfmt.Items(items) {
		var v store.View
		if err == nil {
			v, err = store.OpenRecord(raw)
		}
		if err != nil {
			return nil, err
		}
		ns, key := string(v.Namespace()), string(v.Key())
		chosen := strings.HasPrefix(ns, "_") || r.chosen.Plain(store.JoinKey(ns, key))
		if ns == store.RegisterNamespace {
			chosen = strings.HasPrefix(key, "_") || strings.HasPrefix(key, r.o.Prefix)
		}
		if chosen {
			out = backupfmt.AppendItem(out, raw)
		}
	}
	return out, nil
}

// send sends a block when there is a place, and adds to a count what became of it.
func (r *restoreRun) send(method rpc.Method, doc any, body []byte, count *Restored) {
	r.slots <- struct{}{}
	go func() {
		defer func() { <-r.slots }()
		var done Restored
		if _, err := r.c.call(r.ctx, method, doc, body, &done); err != nil {
			r.run.fail(err)
			return
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		count.Add(done)
	}()
}

// wait returns when nothing is under way.
func (r *restoreRun) wait() error {
	for range cap(r.slots) {
		r.slots <- struct{}{}
	}
	for range cap(r.slots) {
		<-r.slots
	}
	return context.Cause(r.ctx)
}

// askOnce asks for a passphrase when it is first needed.
func askOnce(ask func() ([]byte, error)) func() ([]byte, error) {
	if ask == nil {
		return nil
	}
	return sync.OnceValues(ask)
}
