package contents

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/store"
)

// Selection is what a restore brings back: whole tables, trees and streams, and other keys one by one.
type Selection struct {
	c       *Contents
	prefix  string
	whole   map[string]bool      // the namespaces whose table or tree is chosen
	streams map[string]bool      // the streams that are chosen
	files   map[string][]*Stream // the streams that join each file
}

// Select chooses the keys that begin with a prefix, and all of each table, tree and stream that has such keys. A stream goes by the
// name of the table with its results, too, and brings its tables along.
func (c *Contents) Select(prefix string) *Selection {
	s := &Selection{c: c, prefix: prefix, whole: map[string]bool{}, streams: map[string]bool{}, files: map[string][]*Stream{}}
	for name, ns := range c.spaces {
		switch {
		case ns.Table != nil:
			s.whole[name] = s.meets(name+"/") || s.meets(name+tablefmt.MovedKey) || s.meets(name+tablefmt.RowsKey)
		case ns.Tree:
			s.whole[name] = s.meets(name + "/" + TreePrefix)
		}
	}
	for _, one := range c.streams() {
		for _, key := range one.files() {
			s.files[key] = append(s.files[key], one)
		}
		if !s.meets(one.Name+"/") && !s.meets(StreamsNamespace+"/"+one.Name+"/") {
			continue
		}
		s.streams[one.Name] = !one.stuck
		input, _ := one.Input()
		for _, table := range append(one.Outputs(), input) {
			if c.Table(table) != nil {
				s.whole[table] = true
			}
		}
	}
	return s
}

// meets reports whether a key that begins with start can begin with the prefix.
func (s *Selection) meets(start string) bool {
	return strings.HasPrefix(start, s.prefix) || strings.HasPrefix(s.prefix, start)
}

// Namespaces returns the ordered namespaces of which something is chosen, by name.
func (s *Selection) Namespaces() (list []*Namespace) {
	for _, name := range slices.Sorted(maps.Keys(s.c.spaces)) {
		ns := s.c.spaces[name]
		if s.Whole(name) || ns.Table == nil && s.meets(name+"/") || name == StreamsNamespace && len(s.Streams()) > 0 {
			list = append(list, ns)
		}
	}
	return list
}

// Whole reports whether the table or the tree of a namespace is chosen.
func (s *Selection) Whole(ns string) bool {
	t := s.c.Table(ns)
	return s.whole[ns] && (t == nil || !t.useless)
}

// Streams returns the streams that are chosen, by name.
func (s *Selection) Streams() []*Stream {
	return slices.DeleteFunc(s.c.streams(), func(one *Stream) bool { return !s.streams[one.Name] })
}

// Leave takes the table or the tree of a namespace out of the selection.
func (s *Selection) Leave(ns string) { delete(s.whole, ns) }

// LeaveStream takes a stream out of the selection.
func (s *Selection) LeaveStream(name string) { delete(s.streams, name) }

// Plain reports whether a plain key is chosen. Batches and rows that their table does not refer to are not.
func (s *Selection) Plain(key string) bool {
	if s.c.lacking[key] {
		return false
	}
	ns, _ := store.SplitKey(key)
	if t := s.c.tableOf(ns); t != nil {
		return s.Whole(ownerOf(ns)) && t.parts[key]
	}
	joined := s.files[key]
	if slices.ContainsFunc(joined, func(one *Stream) bool { return s.streams[one.Name] }) {
		return true
	}
	return strings.HasPrefix(key, s.prefix) && (len(joined) == 0 || ns != streamFiles)
}

// Keys returns the chosen keys or guards of a block of an ordered namespace. They share memory with content. The keys of streams are
// not among them: they come last, see Stream.Keys. The namespace is nil if the block is of an attempt that the backup gave up.
func (s *Selection) Keys(kind backupfmt.Kind, content []byte) (*Namespace, []backupfmt.Key, error) {
	o, err := backupfmt.ParseOrdered(content)
	ns := s.c.spaces[string(o.Namespace)]
	if err != nil || ns == nil || ns.Revision != o.Revision {
		return nil, nil, err
	}
	var keys []backupfmt.Key
	for k, err := range o.Keys(kind) {
		if err != nil {
			return nil, nil, err
		}
		if !s.chosen(ns, k.Key) {
			continue
		}
		if kind != backupfmt.KindGuards {
			ns.recount(&k)
			if t := ns.Table; t != nil && t.newKept != nil && string(k.Key) == tablefmt.KeptKey[1:] {
				k.Value = t.newKept
			}
		}
		keys = append(keys, k)
	}
	return ns, keys, nil
}

func (s *Selection) chosen(ns *Namespace, key []byte) bool {
	switch {
	case ns.Table != nil:
		return s.Whole(ns.Name) && string(key) != tablefmt.TurnKey[1:] // the turn is that of an append under way
	case ns.Tree && bytes.HasPrefix(key, []byte(TreePrefix)):
		return s.Whole(ns.Name)
	case ns.streams != nil:
		name, part, _ := strings.Cut(string(key), "/")
		if one := ns.streams[name]; one != nil && one.spec.Into == name && isStreamPart(part) {
			return false
		}
	}
	return s.prefix == "" || strings.HasPrefix(ns.Name+"/"+string(key), s.prefix)
}
