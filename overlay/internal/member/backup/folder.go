package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/member/scrub"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Folder is an open copy of a data folder that was set aside. Opening a store changes its files, so the folder itself is only read.
type Folder struct {
	// Unreadable names what is damaged or lost, as far as that has been found.
	Unreadable client.NameList

	dir    string // of the copy
	disk   *disk.Store
	ring   []byte // the ring file of the home in which the folder lies; nil if there is none
	shards []store.ShardID
	logs   map[string]folderLog // by namespace
}

// engines are those that have files, in a folder of their name.
var engines = []disk.Engine{disk.Badger4, disk.Badger}

// folderLog is the state of a shard with ordered namespaces.
type folderLog struct {
	shard   store.ShardID
	machine *mvcc.Machine
}

// OpenFolder copies a data folder to the system's temporary folder, opens the copy, and reads all of it once. The caller closes it.
func OpenFolder(ctx context.Context, dir string) (_ *Folder, err error) {
	engine := slices.IndexFunc(engines, func(e disk.Engine) bool { _, err := os.Stat(filepath.Join(dir, string(e))); return err == nil })
	if engine < 0 {
		return nil, &client.Error{
			Code: client.CodeNoFile, Message: fmt.Sprintf("salvage: %s is no data folder of a peer", dir), Fix: "name a folder such as data.damaged in the home of a peer",
		}
	}
	f := &Folder{logs: make(map[string]folderLog)}
	f.ring, _ = os.ReadFile(filepath.Join(dir, "..", bootstrap.RingFile))
	if f.dir, err = os.MkdirTemp("", "peer-salvage-*"); err == nil {
		defer func() {
			if err != nil {
				f.Close()
			}
		}()
		err = copyFolder(ctx, dir, f.dir)
	}
	if err != nil && ctx.Err() == nil {
		return nil, &client.Error{
			Code: client.CodeNoFile, Message: fmt.Sprintf("salvage: copy %s: %v", dir, err), Fix: "set TMPDIR to a folder with room for a copy, and run the command as the peer's user",
		}
	}
	if err != nil {
		return nil, err
	}
	o := disk.Options{Salvage: true, NoSync: true, Engine: engines[engine], Logger: slog.New(slog.DiscardHandler)}
	if ring, err := bootstrap.ParseRing(f.ring); err == nil {
		o.Shards = ring.Shards // in case the folder has lost the number
	}
	if f.disk, err = disk.Open(ctx, f.dir, o); err == nil {
		err = f.survey(ctx)
	}
	if errors.Is(err, disk.ErrCorrupt) {
		return nil, &client.Error{Code: client.CodeBadHome, Message: fmt.Sprintf("salvage: %s cannot be read: %v", dir, err), Fix: "keep the folder; salvage those of other peers, or restore a backup"}
	}
	return f, mesh.DiskError(err)
}

// copyFolder copies the files below from. What the disk cannot read becomes zeros.
func copyFolder(ctx context.Context, from, to string) error {
	block, zeros := make([]byte, 32<<10), make([]byte, 32<<10)
	return fs.WalkDir(os.DirFS(from), ".", func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.IsDir() {
			return os.MkdirAll(filepath.Join(to, name), 0o700)
		}
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		in, err := os.Open(filepath.Join(from, name))
		if err != nil {
			return err
		}
		defer in.Close()
		info, err := in.Stat()
		if err != nil {
			return err
		}
		out, err := os.OpenFile(filepath.Join(to, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		err = out.Truncate(info.Size())
		for at := int64(0); at < info.Size() && err == nil; at += int64(len(block)) {
			if n, _ := in.ReadAt(block, at); !bytes.Equal(block[:n], zeros[:n]) {
				_, err = out.WriteAt(block[:n], at)
			}
			err = errors.Join(err, ctx.Err())
		}
		return errors.Join(err, out.Close())
	})
}

// survey has the store mend its files, finds the shards, and names what is damaged.
func (f *Folder) survey(ctx context.Context) error {
	if err := scrub.ReadAll(ctx, f.disk, func(d disk.Doubt) { f.Unreadable.Add(scrub.Describe(d)) }); err != nil {
		return err
	}
	for _, d := range f.disk.Doubts() {
		if d.Space == disk.Records {
			f.Unreadable.Add(fmt.Sprintf("keys of shard %d from %q to %s", d.Shard, d.From, endOf(d)))
		}
	}
	count := f.disk.Shards()
	for bank := 0; store.CheckBank(bank, count) == nil; bank++ {
		for i := range count {
			id := store.ShardID(i).In(bank, count)
			if f.shards = append(f.shards, id); !id.HasLog(count) {
				continue
			}
			m, err := ordered.Salvage(ctx, f.disk, id)
			var names []string
			if m != nil {
				names = m.Namespaces()
			}
			for _, ns := range names {
				f.logs[ns] = folderLog{id, m}
			}
			if err != nil && (m == nil || len(names) > 0) {
				f.Unreadable.Add(fmt.Sprintf("parts of the ordered namespaces %q in shard %d: %s", names, id, strings.ReplaceAll(err.Error(), "\n", "; ")))
			}
		}
	}
	return ctx.Err()
}

// endOf says where the range of a doubt ends.
func endOf(d disk.Doubt) string {
	if d.To == "" {
		return "its end"
	}
	return fmt.Sprintf("%q", d.To)
}

// Close closes the copy, and removes it.
func (f *Folder) Close() {
	if f.disk != nil {
		_ = f.disk.Close() // nothing of the copy is needed again
		<-f.disk.Gone()
	}
	_ = os.RemoveAll(f.dir)
}

// Ordered returns the ordered namespaces, in order.
func (f *Folder) Ordered() (names []string) {
	for ns := range f.logs {
		names = append(names, ns)
	}
	slices.Sort(names)
	return names
}

// Give gives a ring what it lacks, see client.Client.Salvage.
func (f *Folder) Give(ctx context.Context, cl *client.Client, o client.SalvageOptions) (client.Salvaged, error) {
	id := ""
	if ring, err := bootstrap.ParseRing(f.ring); err == nil {
		id = ring.ID.String()
	}
	if tell, all := o.Progress, f.disk.Totals().Bytes; tell != nil {
		o.Progress = func(p client.BackupProgress) {
			p.Part = min(float64(p.Bytes)/float64(max(all, 1)), 1)
			tell(p)
		}
	}
	done, err := cl.Salvage(ctx, id, f.remains, o)
	done.Unreadable, done.Ordered = f.Unreadable, f.Ordered()
	return done, err
}

// remains implements client.Remains.
func (f *Folder) remains(prefix string, yield func(store.View, bool) error) error {
	for _, id := range f.shards {
		for after, more := "", true; more; {
			var page []store.View
			var err error
			if page, after, more, err = f.page(id, prefix, after); err != nil {
				return err
			}
			for _, v := range page {
				if err := yield(v, f.disk.InDoubt(id, disk.Records, store.JoinKey(string(v.Namespace()), string(v.Key())))); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// page returns copies of the next intact records of a shard, and the full key up to which they reach.
func (f *Folder) page(id store.ShardID, prefix, after string) (page []store.View, last string, more bool, err error) {
	size := 0
	err = f.disk.Walk(id, prefix, after, func(full string, v store.View, err error) bool {
		if more = size >= exportBytes; more {
			return false
		}
		if last = full; err == nil { // survey has named the others
			v, _ = store.OpenRecord(bytes.Clone(v.Raw()))
			page, size = append(page, v), size+len(v.Raw())
		}
		return true
	})
	return page, last, more, mesh.DiskError(err)
}

// Backup writes a backup file of all that is intact. It has no file of the home but that of the ring.
func (f *Folder) Backup(ctx context.Context, w io.Writer, o client.BackupOptions) (client.BackupSummary, error) {
	return client.New(&folderConn{Folder: f}).Backup(ctx, w, o)
}
