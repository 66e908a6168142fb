package contents

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/store"
)

// Contents is what a backup has. The zero value has nothing.
type Contents struct {
	open    map[string]*Namespace // ordered namespaces whose end has not come yet
	spaces  map[string]*Namespace // those that are complete
	parts   map[string]int64      // plain keys that a table or a stream may refer to, with the sizes of their values
	chunks  map[string]int        // how many chunks have come of large values whose record has not, by key and version
	lacking map[string]bool       // large values that lack chunks

	sums        map[string]*tablefmt.RowsSum // of the chunks so far of large rows, by key and version
	overwritten map[string]bool              // keys of rows whose values do not fit their checksums
}

// Namespace is an ordered namespace of a backup.
type Namespace struct {
	Name     string
	Shard    uint16
	Revision int64
	Table    *Table // nil if it is none
	Tree     bool   // it has nodes of ZooKeeper
	Others   bool   // it has keys that no tree has

	table    Table
	children map[string]*children // of the nodes of a tree, if the file does not have the counts of changes
	streams  map[string]*Stream   // by name, if it is the namespace of streams
}

// Note says what is wrong with one thing of a backup, or why a restore leaves it out.
type Note struct {
	Kind, Name, Problem, Fix string
}

// Add takes in a block. It keeps nothing of content.
func (c *Contents) Add(kind backupfmt.Kind, content []byte) error {
	if c.open == nil {
		*c = Contents{
			open: map[string]*Namespace{}, spaces: map[string]*Namespace{},
			parts: map[string]int64{}, chunks: map[string]int{}, lacking: map[string]bool{},
			sums: map[string]*tablefmt.RowsSum{}, overwritten: map[string]bool{},
		}
	}
	switch kind {
	case backupfmt.KindChunk:
		one, err := backupfmt.ParseChunk(content)
		of := string(one.Key) + "\x00" + string(one.Version)
		if c.chunks[of]++; isRows(string(one.Key)) {
			c.sums[of] = cmp.Or(c.sums[of], new(tablefmt.RowsSum))
			_, _ = c.sums[of].Write(one.Data) // never fails
		}
		return err
	case backupfmt.KindRecords:
		return c.addRecords(content)
	case backupfmt.KindOrdered, backupfmt.KindKeys, backupfmt.KindOrderedDone:
		return c.addOrdered(kind, content)
	case backupfmt.KindDeleted:
		return c.addDeleted(content)
	default:
		return nil
	}
}

func (c *Contents) addRecords(content []byte) error {
	_, items, err := backupfmt.ShardNumber(content)
	if err != nil {
		return err
	}
	for raw, err := range backupfmt.Items(items) {
		var v store.View
		if err == nil {
			v, err = store.OpenRecord(raw)
		}
		if err != nil {
			return fmt.Errorf("%w: %w", backupfmt.ErrDamaged, err)
		}
		large, part := v.Large() && v.Class() == store.ClassEventual, hasParts(string(v.Namespace()))
		if !large && !part {
			continue
		}
		key, size := store.JoinKey(string(v.Namespace()), string(v.Key())), int64(len(v.Value()))
		if large {
			m, err := chunk.ParseManifest(v.Value())
			of := key + "\x00" + v.Version().String()
			has := c.chunks[of]
			if delete(c.chunks, of); err != nil || has < len(m.Hashes) {
				c.lacking[key] = true
				continue
			}
			size = m.Size
		}
		if part {
			c.parts[key] = size
		}
		if isRows(key) {
			c.checkRows(key, v)
		}
	}
	return nil
}

// isRows reports whether a plain key may have rows of a table.
func isRows(key string) bool {
	ns, _ := store.SplitKey(key)
	return strings.HasSuffix(ns+"/", tablefmt.RowsKey)
}

// checkRows compares rows with their checksum. The chunks of large ones have come before, in their order.
func (c *Contents) checkRows(key string, v store.View) {
	of := key + "\x00" + v.Version().String()
	sum := c.sums[of]
	if delete(c.sums, of); sum == nil {
		sum = new(tablefmt.RowsSum)
		_, _ = sum.Write(v.Value()) // never fails
	}
	if !sum.Fits(key) {
		c.overwritten[key] = true
	}
}

// hasParts reports whether the keys of a plain namespace may be parts of tables or streams.
func hasParts(ns string) bool { return ns == streamFiles || ownerOf(ns) != "" }

// ownerOf returns the name of the table whose batches or rows a namespace would have, or "".
func ownerOf(ns string) string {
	for _, end := range [...]string{tablefmt.MovedKey, tablefmt.RowsKey} {
		if name, ok := strings.CutSuffix(ns, end[:len(end)-1]); ok {
			return name
		}
	}
	return ""
}

// tableOf returns the table whose batches or rows a plain namespace has, or nil.
func (c *Contents) tableOf(ns string) *Table {
	owner := ownerOf(ns)
	if t := c.Table(owner); t != nil && t.Made == (ns+"/" == owner+tablefmt.RowsKey) {
		return t
	}
	return nil
}

// Needless reports whether a plain key is a batch or rows to which its table does not refer. It may be called beside an Add of
// records or chunks, once all ordered namespaces are there.
func (c *Contents) Needless(v store.View) bool {
	t := c.tableOf(string(v.Namespace()))
	return t != nil && !t.parts[store.JoinKey(string(v.Namespace()), string(v.Key()))]
}

// addOrdered takes in a block of an ordered namespace. A namespace that begins again at another revision forgets what came before.
func (c *Contents) addOrdered(kind backupfmt.Kind, content []byte) error {
	o, err := backupfmt.ParseOrdered(content)
	if err != nil {
		return err
	}
	name := string(o.Namespace)
	ns := c.open[name]
	if ns == nil || ns.Revision != o.Revision {
		ns = &Namespace{Name: name, Shard: o.Shard, Revision: o.Revision}
		c.open[name] = ns
	}
	for k, err := range o.Keys(kind) {
		if err != nil {
			return err
		}
		ns.table.add(k)
		ns.addNode(k)
		ns.Others = ns.Others || !bytes.HasPrefix(k.Key, []byte(TreePrefix))
		if name == StreamsNamespace {
			ns.addStream(k)
		}
	}
	if kind == backupfmt.KindOrderedDone {
		if ns.table.exists() {
			ns.Table = &ns.table
			ns.Table.findParts(name)
		}
		delete(c.open, name)
		c.spaces[name] = ns
	}
	return nil
}

// Table returns a table, or nil if the backup has none of the name.
func (c *Contents) Table(name string) *Table {
	if ns := c.spaces[name]; ns != nil {
		return ns.Table
	}
	return nil
}

// Count returns how many tables and streams there are.
func (c *Contents) Count() (tables, streams int64) {
	for _, ns := range c.spaces {
		if ns.Table != nil && !ns.Table.deleted {
			tables++
		}
	}
	return tables, int64(len(c.streams()))
}

// Mend returns what to do about a flaw that Check has named, if the ring has it too. Note.Fix is for those who restore the file.
func (c *Contents) Mend(flaw Note) string {
	switch t := c.Table(flaw.Name); {
	case flaw.Kind == "stream":
		return fmt.Sprintf("peer stream stop %s, and start it anew", flaw.Name)
	case flaw.Kind != "table" || t == nil:
		return "put the value again, or delete it"
	case t.Made:
		return "peer table refresh " + flaw.Name
	case t.behind == 0:
		return fmt.Sprintf("peer table drop %s, then restore it from an earlier backup", flaw.Name)
	default:
		return fmt.Sprintf("save the other events (peer table read %[1]s, and with --from %[2]d behind the gap), then peer table drop %[1]s, "+
			"and append them again or restore an earlier backup", flaw.Name, t.behind)
	}
}

// Check returns what is not whole, after the last block. It must be called before Select.
func (c *Contents) Check() (flaws []Note) {
	for _, name := range slices.Sorted(maps.Keys(c.spaces)) {
		if t := c.Table(name); t != nil && !t.deleted {
			if problem, fix := t.check(name, c); problem != "" {
				flaws = append(flaws, Note{"table", name, problem, fix})
			}
		}
	}
	for _, s := range c.streams() {
		if problem, fix := c.checkStream(s); problem != "" {
			flaws = append(flaws, Note{"stream", s.Name, problem, fix})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(c.lacking)) {
		flaws = append(flaws, Note{Kind: "value", Name: key, Problem: "it lacks chunks, and is not restored"})
	}
	return flaws
}
