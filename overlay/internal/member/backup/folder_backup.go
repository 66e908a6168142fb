package backup

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/blob"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
)

// folderConn answers the calls of a backup from a Folder, as a peer answers them from its ring. So the client writes the file, and
// checks that tables and streams are whole.
type folderConn struct {
	*Folder
	mu      sync.Mutex // one call is answered at a time
	configs map[store.ShardID]store.Config
}

// Done implements client.Conn.
func (*folderConn) Done() <-chan struct{} { return nil }

// Close implements client.Conn.
func (*folderConn) Close() error { return nil }

// Call implements client.Conn.
func (c *folderConn) Call(ctx context.Context, h rpc.Header, payload []byte) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case h.Method == wire.MethodCtlBackup:
		return answerWith(payload, c.begin)
	case h.Method == wire.MethodCtlBackupPage:
		return answerWith(payload, c.records)
	case h.Method == wire.MethodCtlBackupChunk:
		return answerWith(payload, c.chunk)
	case h.Method == wire.MethodCtlBackupOrdered:
		return answerWith(payload, c.keys)
	}
	return wire.AppendControl(nil, struct{}{}, nil) // a folder keeps no run
}

// answerWith decodes a request for fn, and encodes its answer.
func answerWith[In, Out any](payload []byte, fn func(In) (Out, []byte, error)) ([]byte, error) {
	var in In
	if _, err := wire.ParseControl(payload, &in); err != nil {
		return nil, err
	}
	out, body, err := fn(in)
	if err != nil {
		e := client.AsError(err)
		return nil, &rpc.Error{Code: string(e.Code), Message: e.Message, Detail: []byte(e.Fix)}
	}
	return wire.AppendControl(nil, out, body)
}

// begin answers MethodCtlBackup.
func (c *folderConn) begin(struct{}) (doc wire.ControlBackup, _ []byte, err error) {
	info := client.BackupInfo{Shards: c.disk.Shards(), Time: time.Now().UTC().Truncate(time.Millisecond)}
	if ring, err := bootstrap.ParseRing(c.ring); err == nil {
		info.Ring, info.RingID, info.Open, info.Replicas = ring.Name, ring.ID.String(), ring.Open, ring.Replicas
		doc.Files = map[string][]byte{bootstrap.RingFile: c.ring}
	}
	states, _ := c.disk.LoadStates() // only a restore into a new home needs them
	c.configs, doc.Logs = make(map[store.ShardID]store.Config), make(map[int][]byte)
	for _, saved := range states {
		if s, err := store.DecodeState(saved.State); err == nil && s.Config.Epoch > 0 {
			c.configs[saved.Shard] = s.Config
		}
	}
	for _, id := range c.shards {
		switch config, known := c.configs[id]; {
		case !id.HasLog(info.Shards) && (known || c.disk.Counts(id).Live > 0):
			doc.Shards = append(doc.Shards, int(id))
		case known:
			doc.Logs[int(id)] = config.AppendTo(nil)
		}
	}
	doc.Ordered = c.Ordered()
	doc.Info, err = json.Marshal(info)
	return doc, nil, err
}

// records answers MethodCtlBackupPage.
func (c *folderConn) records(in wire.ControlBackupPage) (part wire.ControlBackupPart, block []byte, err error) {
	id, prefix := store.ShardID(in.Shard), string(in.Prefix)+string(in.Key)
	page, last, more, err := c.page(id, prefix, string(in.Part.After))
	part.After, part.More = []byte(last), more && len(in.Key) == 0
	if config, known := c.configs[id]; known && len(in.Part.After) == 0 {
		part.Config = config.AppendTo(nil)
	}
	for _, v := range page {
		full := store.JoinKey(string(v.Namespace()), string(v.Key()))
		if strings.HasPrefix(full, replica.ChunkNamespace+"/") || !exported(prefix, full, v, time.Now()) || len(in.Key) > 0 && full != prefix {
			continue
		}
		if block == nil {
			block = backupfmt.AppendShardNumber(nil, uint16(id))
		}
		block = backupfmt.AppendItem(block, v.Raw())
	}
	return part, block, err
}

// chunk answers MethodCtlBackupChunk.
func (c *folderConn) chunk(in wire.ControlBackupChunk) (_ struct{}, data []byte, err error) {
	name, count := blob.ChunkName(string(in.Key), chunk.Hash(in.Hash)), c.disk.Shards()
	for bank := 0; bank <= store.MaxN && store.CheckBank(bank, count) == nil; bank++ {
		id := store.Shard(store.Route(replica.ChunkNamespace, name), count).In(bank, count)
		if r, found, _ := c.disk.Get(id, replica.ChunkNamespace, name); found && len(r.Value) == in.Size {
			return struct{}{}, r.Value, nil
		}
	}
	return struct{}{}, nil, &client.Error{Code: client.CodeValueDamaged, Message: fmt.Sprintf("the folder lacks a chunk of %q", in.Key)}
}

// keys answers MethodCtlBackupOrdered. Keys with leases are left out, since nothing tells whether those have ended.
func (c *folderConn) keys(in wire.ControlBackupOrdered) (next wire.ControlBackupOrdered, block []byte, err error) {
	log, known := c.logs[in.Namespace]
	if !known {
		return next, nil, &client.Error{Code: client.CodeWrongClass, Message: fmt.Sprintf("the folder has no ordered namespace %q", in.Namespace)}
	}
	status, _ := log.machine.Status(in.Namespace)
	next = wire.ControlBackupOrdered{Namespace: in.Namespace, Guards: in.Guards, Revision: cmp.Or(in.Revision, status.Revision), Full: in.Full, IsFull: in.Full}
	var entries []byte
	if in.Guards {
		var guards []mvcc.Guard
		guards, next.More = log.machine.Guards(in.Namespace, in.After, exportBytes)
		for _, g := range guards {
			entries, next.After = backupfmt.AppendEntry(entries, backupfmt.Entry{Key: g.Prefix, Value: g.Lock}), g.Prefix
		}
	} else {
		page, last := c.export(log.machine, in.Namespace, in.After, next.Revision)
		next.More, next.After = page.More, last
		for _, kv := range page.KVs {
			e := backupfmt.Entry{Key: kv.Key, Value: kv.Value, Mod: kv.Mod}
			switch {
			case kv.Lease != 0:
				next.Leased++
			case in.Full:
				entries = backupfmt.AppendKey(entries, backupfmt.Key{Entry: e, Create: kv.Create, Version: kv.Version})
			default:
				entries = backupfmt.AppendEntry(entries, e)
			}
		}
	}
	return next, backupfmt.AppendOrdered(nil, backupfmt.Ordered{Shard: uint16(log.shard), Namespace: []byte(in.Namespace), Revision: next.Revision, Entries: entries}), nil
}

// export returns the page of an ordered namespace after a key, and its last key. It names what it cannot read.
func (c *folderConn) export(m *mvcc.Machine, ns string, after []byte, revision int64) (page mvcc.RangeResult, last []byte) {
	from := []byte{0}
	if len(after) > 0 {
		from = mvcc.After(after)
	}
	page, err := m.Export(ns, from, revision, exportBytes)
	if n := len(page.KVs); err == nil && n > 0 {
		return page, page.KVs[n-1].Key
	} else if err == nil {
		return page, after
	}
	// Long values lie apart from their keys, so the keys around a damaged one can be read one by one.
	keys, err := m.Range(ns, mvcc.Range{Key: from, End: []byte{0}, Revision: revision, KeysOnly: true, Limit: singleKeys})
	if err != nil {
		c.Unreadable.Add(fmt.Sprintf("the keys of ordered namespace %q after %q: %v", ns, after, err))
	}
	page, size := mvcc.RangeResult{More: keys.More}, 0
	for _, kv := range keys.KVs {
		if size >= exportBytes {
			page.More = true
			break
		}
		one, err := m.Range(ns, mvcc.Range{Key: kv.Key, Revision: revision})
		if last, page.KVs = kv.Key, append(page.KVs, one.KVs...); err != nil || len(one.KVs) == 0 {
			c.Unreadable.Add(fmt.Sprintf("key %q", store.JoinKey(ns, string(kv.Key))))
		} else {
			size += len(one.KVs[0].Value)
		}
	}
	return page, last
}

// singleKeys bounds the keys of a page that is read one by one.
const singleKeys = 256
