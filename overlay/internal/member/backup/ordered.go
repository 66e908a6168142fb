package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/backupfmt/contents"
	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Ordered returns the ordered namespaces, and the configurations of the shards that can have some.
func (bk *Backups) Ordered(ctx context.Context) (names []string, logs map[int][]byte, err error) {
	banks, err := bk.kv.BankMapOf(ctx, "")
	if err != nil {
		return nil, nil, err
	}
	shards, err := bk.ShardsOfBanks(ctx, store.OrderedBank, store.MaxBank)
	if err != nil {
		return nil, nil, err
	}
	logs = make(map[int][]byte)
	for _, id := range shards {
		c, err := bk.kv.ConfigOf(ctx, id)
		if err != nil {
			return nil, nil, err
		}
		logs[int(id)] = c.AppendTo(nil)
	}
	return banks.Ordered(), logs, nil
}

// ShardsOfBanks returns the shards of those banks from first to last that exist, in order. Namespaces with another number of
// replicas than the ring have shards of their own: a bank for each number, which exists once it is used.
func (bk *Backups) ShardsOfBanks(ctx context.Context, first, last int) ([]store.ShardID, error) {
	shards, errs := make([][]store.ShardID, last-first+1), make([]error, last-first+1)
	err := bk.mesh.Each(ctx, len(shards), func(ctx context.Context, i int) error {
		bank := first + i
		if store.CheckBank(bank, bk.mesh.Ring.Shards) != nil {
			return nil
		}
		if bank != 0 {
			var configs []store.Config
			if configs, errs[i] = bk.kv.FirstConfigs(ctx, bank); configs == nil {
				return nil
			}
		}
		shards[i] = bk.kv.ShardsOfBank(bank)
		return nil
	})
	return slices.Concat(shards...), cmp.Or(append(errs, err)...) // the error of a bank names the replicas that are missing
}

// OrderedPage returns the next page of an ordered namespace, as a block of a backup.
func (bk *Backups) OrderedPage(ctx context.Context, in wire.ControlBackupOrdered) (next wire.ControlBackupOrdered, block []byte, err error) {
	id, err := bk.kv.OrderedShard(ctx, in.Namespace)
	if err != nil {
		return in, nil, err
	}
	next = wire.ControlBackupOrdered{Namespace: in.Namespace, Guards: in.Guards, Revision: in.Revision, Full: in.Full, IsFull: in.Full}
	var entries []byte
	if in.Guards {
		var list []mvcc.Guard
		list, next.More, err = bk.logs.Guards(ctx, in.Namespace, in.After)
		for _, g := range list {
			entries = backupfmt.AppendEntry(entries, backupfmt.Entry{Key: g.Prefix, Value: g.Lock})
			next.After = g.Prefix
		}
	} else {
		from := in.After
		if len(from) > 0 {
			// This is the first possible key after the last one of the page before.
			from = append(from[:len(from):len(from)], 0)
		}
		var page mvcc.RangeResult
		page, err = bk.logs.Export(ctx, in.Namespace, from, in.Revision)
		next.Revision, next.More = page.Revision, page.More
		if err == nil {
			entries, err = bk.entriesOf(ctx, page.KVs, &next)
		}
	}
	if err != nil {
		return in, nil, err
	}
	return next, backupfmt.AppendOrdered(nil, backupfmt.Ordered{
		Shard: uint16(id), Namespace: []byte(in.Namespace), Revision: next.Revision, Entries: entries,
	}), nil
}

// entriesOf encodes the keys of a page, and notes in next up to which it reaches, and how many it leaves out.
func (bk *Backups) entriesOf(ctx context.Context, kvs []mvcc.KV, next *wire.ControlBackupOrdered) (entries []byte, err error) {
	var leases []int64
	inTree := make(map[int64]bool)
	for _, kv := range kvs {
		if next.Full && kv.Lease != 0 {
			leases = append(leases, kv.Lease)
			inTree[kv.Lease] = inTree[kv.Lease] || bytes.HasPrefix(kv.Key, []byte(contents.TreePrefix))
		}
	}
	slices.Sort(leases)
	leases = slices.Compact(leases)
	uses := make([]ordered.LeaseUse, len(leases))
	if err := bk.mesh.Each(ctx, len(leases), func(ctx context.Context, i int) (err error) {
		uses[i], err = bk.logs.UseOfLease(ctx, next.Namespace, leases[i], next.Revision, inTree[leases[i]])
		return err
	}); err != nil {
		return nil, err
	}
	for _, kv := range kvs {
		next.After = kv.Key
		k := backupfmt.Key{Entry: backupfmt.Entry{Key: kv.Key, Value: kv.Value, Mod: kv.Mod}, Create: kv.Create, Version: kv.Version, Lease: kv.Lease}
		if i, found := slices.BinarySearch(leases, kv.Lease); found && uses[i].Keeps(&kv) {
			k.Expires = uses[i].Ends.UnixMilli()
		}
		switch {
		case k.Lease != 0 && k.Expires == 0:
			next.Leased++
		case next.Full:
			entries = backupfmt.AppendKey(entries, k)
		default:
			entries = backupfmt.AppendEntry(entries, k.Entry)
		}
	}
	return entries, nil
}

// RestoreOrdered restores a block of an ordered namespace by plain puts, or its guards. The block that ends the namespace in the
// backup comes first: it prepares the ring.
//
// Clients of older releases send the keys of all tables and trees this way. Those of a table or a tree that the ring has are dropped.
func (bk *Backups) RestoreOrdered(ctx context.Context, in wire.ControlRestoreBlock, body []byte) (done client.Restored, err error) {
	o, entries, err := orderedEntries(body, string(in.Prefix))
	if err != nil {
		return done, err
	}
	ns := string(o.Namespace)
	switch backupfmt.Kind(in.Kind) {
	case backupfmt.KindOrdered:
		all := len(entries)
		if prefix, used := bk.inUse.Load(ns); used {
			entries = slices.DeleteFunc(entries, func(e backupfmt.Entry) bool { return strings.HasPrefix(string(e.Key), prefix.(string)) })
		}
		done, err = bk.logs.Restore(ctx, ns, entries)
		done.Kept += int64(all - len(entries))
		return done, err
	case backupfmt.KindGuards:
		return done, bk.logs.RestoreGuards(ctx, ns, entries)
	case backupfmt.KindOrderedDone:
		// No key of this namespace begins with the prefix to restore.
		if start := ns + "/"; !strings.HasPrefix(start, string(in.Prefix)) && !strings.HasPrefix(string(in.Prefix), start) {
			return done, nil
		}
		if err := bk.makeOrdered(ctx, ns); err != nil {
			return done, err
		}
		if err := bk.noteUse(ctx, ns); err != nil {
			return done, err
		}
		return done, bk.logs.GoAbove(ctx, ns, o.Revision)
	default:
		return done, fmt.Errorf("restore: a block of kind %d is not of an ordered namespace", in.Kind)
	}
}

// noteUse notes the prefix of the keys of a namespace that belong to a table or a tree of the ring, if it has one.
func (bk *Backups) noteUse(ctx context.Context, ns string) error {
	head, err := bk.logs.Range(ctx, ns, mvcc.Range{Key: []byte(tablefmt.HeadKey[1:])}, false)
	if err != nil {
		return err
	}
	if len(head.KVs) > 0 {
		if _, bad := tablefmt.ParseHead(head.KVs[0].Value); bad == nil {
			bk.inUse.Store(ns, "")
			return nil
		}
	}
	nodes, err := bk.logs.Range(ctx, ns, mvcc.Range{Key: []byte(contents.TreeNodes + "/"), End: []byte(contents.TreeNodes + "0"), CountOnly: true}, false)
	if nodes.Count > 0 {
		bk.inUse.Store(ns, contents.TreePrefix)
	} else if err == nil {
		bk.inUse.Delete(ns)
	}
	return err
}

// orderedEntries reads a block, and returns those of its entries whose full keys begin with a prefix.
func orderedEntries(content []byte, prefix string) (o backupfmt.Ordered, entries []backupfmt.Entry, err error) {
	if o, err = backupfmt.ParseOrdered(content); err != nil {
		return o, nil, err
	}
	for e, err := range o.Each() {
		if err != nil {
			return o, nil, err
		}
		if strings.HasPrefix(store.JoinKey(string(o.Namespace), string(e.Key)), prefix) {
			entries = append(entries, e)
		}
	}
	return o, entries, nil
}

// makeOrdered makes sure that a namespace is ordered. Its settings were restored before.
func (bk *Backups) makeOrdered(ctx context.Context, ns string) error {
	_, err := bk.kv.OrderedShard(ctx, ns)
	if !errors.Is(err, &client.Error{Code: client.CodeWrongClass}) {
		return err
	}
	_, err = bk.kv.ApplySettings(ctx, nil, client.Namespace{Name: ns, Class: client.ClassOrdered}, []string{"class"})
	if errors.Is(err, &client.Error{Code: client.CodeReplicasFixed}) {
		return &client.Error{
			Code:    client.CodeWrongClass,
			Message: fmt.Sprintf("restore: namespace %q is ordered in the backup, and has keys of class %s in the ring", ns, client.ClassEventual),
			Fix:     "the same command with --prefix P, for keys of other namespaces; or delete the keys that the ring has in this one",
		}
	}
	return err
}
