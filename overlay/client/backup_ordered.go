package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/backupfmt/contents"
	"github.com/chorus-net/chorus/internal/wire"
)

// OrderedTotals counts what a backup has of ordered namespaces.
type OrderedTotals struct {
	Namespaces int64 `json:"namespaces"`
	Keys       int64 `json:"keys"`
	Bytes      int64 `json:"bytes"` // of all values
	// Leased are the keys of locks and sessions. They are not in the backup.
	Leased int64 `json:"leased"`
	// Revisions has the revision of each namespace, of 1000 at most.
	Revisions map[string]int64 `json:"revisions,omitempty"`
}

// orderedTries is how often an ordered namespace is read anew whose revision is gone before the last page.
const orderedTries = 10

// ordered copies the ordered namespaces, some at a time. Streams and their tables are read at revisions that fit together, and all
// others as they are when their turn comes.
func (b *backupRun) ordered(ctx context.Context, names []string) error {
	cut, err := b.cut(ctx, names)
	if err != nil {
		return err
	}
	b.shards -= len(names)
	names = slices.DeleteFunc(slices.Clone(names), func(ns string) bool { _, has := cut[ns]; return has })
	for ns, revision := range cut {
		if revision != 0 {
			names = slices.Insert(names, 0, ns)
		}
	}
	b.shards += len(names)
	return inParallel(ctx, names, func(ctx context.Context, ns string) error {
		defer b.run.hold(ns, 0)
		for try := 1; ; try++ {
			leased, err := b.space(ctx, ns, cut[ns])
			if errors.Is(err, &Error{Code: CodeLapsed}) { // a replica that did not know of the hold has compacted the revision
				if cut[ns] == 0 && try < orderedTries {
					continue
				}
				return &Error{Code: CodeLapsed, Message: fmt.Sprintf("back up %q: the ring has not kept the revision that was being read", ns), Fix: "back up again"}
			}
			defer b.takeTurn()()
			b.sum.Ordered.Leased += leased
			b.done++
			b.progress()
			return err
		}
	})
}

// cut returns the revisions of the streams and their tables, see contents.Cut, and has the ring hold them.
func (b *backupRun) cut(ctx context.Context, names []string) (cut map[string]int64, err error) {
	if !slices.Contains(names, StreamsNamespace) {
		return nil, nil
	}
	read := func(ns string, after []byte, revision int64) (backupfmt.Ordered, bool, error) {
		var next wire.ControlBackupOrdered
		page, err := b.c.call(ctx, wire.MethodCtlBackupOrdered, wire.ControlBackupOrdered{Namespace: ns, Revision: revision, After: after}, nil, &next)
		if errors.Is(err, &Error{Code: CodeWrongClass}) {
			err = contents.ErrNoNamespace
		}
		if err != nil {
			return backupfmt.Ordered{}, false, err
		}
		o, err := backupfmt.ParseOrdered(page)
		return o, next.More, err
	}
	for range orderedTries {
		if cut, err = contents.Cut(read); !errors.Is(err, &Error{Code: CodeLapsed}) {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	for ns, revision := range cut {
		b.run.hold(ns, revision)
	}
	return cut, b.run.renew(ctx)
}

// space copies an ordered namespace: its keys as they are at a revision, or now if that is 0, its guards, and the block that says
// that it is whole.
func (b *backupRun) space(ctx context.Context, ns string, revision int64) (leased int64, err error) {
	for ask := (wire.ControlBackupOrdered{Namespace: ns, Revision: revision, Full: true}); ; {
		var next wire.ControlBackupOrdered
		page, err := b.c.call(ctx, wire.MethodCtlBackupOrdered, ask, nil, &next)
		if err != nil {
			return 0, err
		}
		b.run.hold(ns, next.Revision)
		o, err := backupfmt.ParseOrdered(page)
		if err == nil && len(o.Entries) > 0 {
			err = b.block(kindOf(next), page, BackupTotals{})
		}
		if err != nil {
			return 0, err
		}
		leased += int64(next.Leased)
		if ask.Guards && !next.More {
			o.Entries = nil
			return leased, b.block(backupfmt.KindOrderedDone, backupfmt.AppendOrdered(nil, o), BackupTotals{})
		}
		if ask = next; !ask.More {
			ask.Guards, ask.After = true, nil
		}
	}
}

// noteDeleted takes the tables and streams out of the backup that lack parts because they were deleted meanwhile.
func (b *backupRun) noteDeleted(ctx context.Context) error {
	for _, flaw := range b.has.Check() {
		root, block, ok := b.has.Root(flaw)
		if !ok {
			continue
		}
		var next wire.ControlBackupOrdered
		ask := wire.ControlBackupOrdered{Namespace: root.Namespace, After: []byte(root.Key[:len(root.Key)-1]), Full: true}
		page, err := b.c.call(ctx, wire.MethodCtlBackupOrdered, ask, nil, &next)
		if err != nil {
			return err
		}
		o, err := backupfmt.ParseOrdered(page)
		there := next.More && string(next.After) < root.Key // the page does not tell
		for k, bad := range o.Keys(kindOf(next)) {
			there, err = there || string(k.Key) == root.Key && k.Create == root.Create, cmp.Or(err, bad)
		}
		if err == nil && !there {
			err = b.block(backupfmt.KindDeleted, block, BackupTotals{})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// kindOf returns the kind of the block that comes with an answer.
func kindOf(page wire.ControlBackupOrdered) backupfmt.Kind {
	switch {
	case page.Guards:
		return backupfmt.KindGuards
	case page.IsFull:
		return backupfmt.KindKeys
	}
	return backupfmt.KindOrdered
}

// orderedSpaces are the ordered namespaces of which the end is not known yet. What a backup has of a namespace counts only if
// it is of the same revision as its end.
type orderedSpaces map[string]*orderedSpace

type orderedSpace struct{ revision, keys, bytes int64 }

// count takes in a block, and adds a namespace to the totals when it is whole.
func (s *orderedSpaces) count(kind backupfmt.Kind, content []byte, to *OrderedTotals) error {
	if kind != backupfmt.KindOrdered && kind != backupfmt.KindKeys && kind != backupfmt.KindOrderedDone {
		return nil
	}
	o, err := backupfmt.ParseOrdered(content)
	if err != nil {
		return err
	}
	name := string(o.Namespace)
	has := (*s)[name]
	if has == nil || has.revision != o.Revision {
		if *s == nil {
			*s = make(orderedSpaces)
		}
		has = &orderedSpace{revision: o.Revision}
		(*s)[name] = has
	}
	for e, err := range o.Keys(kind) {
		if err != nil {
			return err
		}
		has.keys++
		has.bytes += int64(len(e.Value))
	}
	if kind != backupfmt.KindOrderedDone {
		return nil
	}
	delete(*s, name)
	to.Namespaces++
	to.Keys += has.keys
	to.Bytes += has.bytes
	if to.Revisions == nil {
		to.Revisions = make(map[string]int64)
	}
	if len(to.Revisions) < maxBackupSpaces {
		to.Revisions[name] = o.Revision
	}
	return nil
}

// underway returns how many keys the namespaces have so far that are not whole.
func (s orderedSpaces) underway() (keys int64) {
	for _, one := range s {
		keys += one.keys
	}
	return keys
}

// checkOrdered compares what a backup has of ordered namespaces with what it should have.
func (s *BackupSummary) checkOrdered(told *OrderedTotals) error {
	if told.Namespaces != s.Ordered.Namespaces || told.Keys != s.Ordered.Keys || told.Bytes != s.Ordered.Bytes {
		return fmt.Errorf("%w: it holds %d keys of %d ordered namespaces, and should hold %d of %d",
			backupfmt.ErrDamaged, s.Ordered.Keys, s.Ordered.Namespaces, told.Keys, told.Namespaces)
	}
	s.Ordered.Leased = told.Leased
	return nil
}
