package snapshot

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/chorus-net/chorus/internal/backup"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Ordered returns the ordered namespaces, and the configurations of the shards that can have some.
func (n *Snapshots) Ordered(ctx context.Context) (names []string, logs map[int][]byte, err error) {
	banks, err := n.kv.BankMapOf(ctx, "")
	if err != nil {
		return nil, nil, err
	}
	logs = make(map[int][]byte)
	for bank := store.OrderedBank; bank <= store.MaxBank && store.CheckBank(bank, n.mesh.Ring.Shards) == nil; bank++ {
		if first, err := n.kv.FirstConfigs(ctx, bank); err != nil {
			return nil, nil, err
		} else if first == nil {
			continue
		}
		for _, id := range n.kv.ShardsOfBank(bank) {
			c, err := n.kv.ConfigOf(ctx, id)
			if err != nil {
				return nil, nil, err
			}
			logs[int(id)] = c.AppendTo(nil)
		}
	}
	return banks.Ordered(), logs, nil
}

// OrderedPage returns the next page of an ordered namespace, as a block of a backup.
func (n *Snapshots) OrderedPage(ctx context.Context, in wire.ControlBackupOrdered) (next wire.ControlBackupOrdered, block []byte, err error) {
	id, err := n.kv.OrderedShard(ctx, in.Namespace)
	if err != nil {
		return in, nil, err
	}
	next = wire.ControlBackupOrdered{Namespace: in.Namespace, Guards: in.Guards, Revision: in.Revision}
	var entries []byte
	if in.Guards {
		var list []mvcc.Guard
		list, next.More, err = n.Logs.Guards(ctx, in.Namespace, in.After)
		for _, g := range list {
			entries = backup.AppendEntry(entries, backup.Entry{Key: g.Prefix, Value: g.Lock})
			next.After = g.Prefix
		}
	} else {
		from := in.After
		if len(from) > 0 {
			// This is the first possible key after the last one of the page before.
			from = append(from[:len(from):len(from)], 0)
		}
		var page mvcc.RangeResult
		page, err = n.Logs.Export(ctx, in.Namespace, from, in.Revision)
		next.Revision, next.More = page.Revision, page.More
		for _, kv := range page.KVs {
			if next.After = kv.Key; kv.Lease != 0 {
				next.Leased++ // such a key goes with its lease, and is not kept
				continue
			}
			entries = backup.AppendEntry(entries, backup.Entry{Key: kv.Key, Value: kv.Value, Mod: kv.Mod})
		}
	}
	if err != nil {
		return in, nil, err
	}
	return next, backup.AppendOrdered(nil, backup.Ordered{
		Shard: uint16(id), Namespace: []byte(in.Namespace), Revision: next.Revision, Entries: entries,
	}), nil
}

// RestoreOrdered restores a block of an ordered namespace. The one that ends the namespace in the backup comes first: it
// prepares the ring.
func (n *Snapshots) RestoreOrdered(ctx context.Context, in wire.ControlRestoreBlock, body []byte) (done client.Restored, err error) {
	o, entries, err := orderedEntries(body, string(in.Prefix))
	if err != nil {
		return done, err
	}
	ns := string(o.Namespace)
	switch backup.Kind(in.Kind) {
	case backup.KindOrdered:
		return n.Logs.Restore(ctx, ns, entries)
	case backup.KindGuards:
		return done, n.Logs.RestoreGuards(ctx, ns, entries)
	case backup.KindOrderedDone:
		// No key of this namespace begins with the prefix to restore.
		if start := ns + "/"; !strings.HasPrefix(start, string(in.Prefix)) && !strings.HasPrefix(string(in.Prefix), start) {
			return done, nil
		}
		if err := n.makeOrdered(ctx, ns); err != nil {
			return done, err
		}
		return done, n.Logs.GoAbove(ctx, ns, o.Revision)
	default:
		return done, fmt.Errorf("restore: a block of kind %d is not of an ordered namespace", in.Kind)
	}
}

// orderedEntries reads a block, and returns those of its entries whose full keys begin with a prefix.
func orderedEntries(content []byte, prefix string) (o backup.Ordered, entries []backup.Entry, err error) {
	if o, err = backup.ParseOrdered(content); err != nil {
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
func (n *Snapshots) makeOrdered(ctx context.Context, ns string) error {
	_, err := n.kv.OrderedShard(ctx, ns)
	if !errors.Is(err, &client.Error{Code: client.CodeWrongClass}) {
		return err
	}
	_, err = n.kv.ApplySettings(ctx, nil, client.Namespace{Name: ns, Class: client.ClassOrdered}, []string{"class"})
	if errors.Is(err, &client.Error{Code: client.CodeReplicasFixed}) {
		return &client.Error{
			Code:    client.CodeWrongClass,
			Message: fmt.Sprintf("restore: namespace %q is ordered in the backup, and has keys of class %s in the ring", ns, client.ClassEventual),
			Fix:     "the same command with --prefix P, for keys of other namespaces; or delete the keys that the ring has in this one",
		}
	}
	return err
}
