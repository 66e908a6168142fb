package contents

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/tablefmt"
)

// Table is a table of a backup: one of events, or one that a query has made.
type Table struct {
	Made bool
	// First is the position of the first event that can be read, and Next that behind the last one. Check sets them.
	First, Next int64

	root       string   // the key that makes it a table
	create     int64    // the create revision of that key
	deleted    bool     // during the backup
	head, kept []byte   // the values of these keys; nil if there are none
	version    string   // the Key of a made table
	rows       []string // the plain keys with its rows
	answers    []string
	batches    []batch
	last       [sha256.Size]byte // hash of the last event
	senders    map[string]uint64 // the last number of each stream that appends

	parts map[string]bool // the plain keys that belong to it

	// Check sets these.
	newKept []byte // replaces kept, if the first events are missing
	useless bool   // it is not restored, since it was deleted or has no rows
	behind  int64  // the position behind its first gap; 0: it has none
}

type batch struct {
	tablefmt.Batch // its key lacks the name of the table
	moved, damaged bool
}

// add takes in a key of a namespace, which may turn out to be no table.
func (t *Table) add(k backupfmt.Key) {
	switch {
	case string(k.Key) == tablefmt.HeadKey[1:]:
		t.head, t.root, t.create = append([]byte{}, k.Value...), string(k.Key), k.Create
	case string(k.Key) == tablefmt.KeptKey[1:]:
		t.kept = append([]byte{}, k.Value...)
	case string(k.Key) == tablefmt.MadeKey[1:]:
		if m, err := tablefmt.ParseMade(k.Value); err == nil && strings.Contains(m.Key, tablefmt.RowsKey) {
			t.Made, t.version, t.rows, t.answers, t.root, t.create = true, m.Key, m.RowKeys(), m.Kept, string(k.Key), k.Create
		}
	case bytes.HasPrefix(k.Key, []byte(tablefmt.EventsKey[1:])):
		if b, ok := tablefmt.ParseBatchKey("", "/"+string(k.Key)); ok {
			t.addBatch(batch{Batch: b, moved: bytes.Equal(k.Value, tablefmt.MovedValue)}, k.Value)
		}
	case bytes.HasPrefix(k.Key, []byte(tablefmt.SenderKey[1:])):
		var list []tablefmt.Sender
		_ = json.Unmarshal(k.Value, &list) // a damaged slot has no senders
		for _, s := range list {
			if strings.HasPrefix(s.Name, tablefmt.StreamSender("")) {
				if t.senders == nil {
					t.senders = make(map[string]uint64)
				}
				t.senders[s.Name] = s.Number
			}
		}
	}
}

func (t *Table) addBatch(b batch, value []byte) {
	if !b.moved { // the last batch of a table is never moved
		events, err := b.Events(value)
		if b.damaged = err != nil; !b.damaged {
			t.last = sha256.Sum256(events[len(events)-1])
		}
	}
	t.batches = append(t.batches, b)
}

// exists reports whether the keys are those of a table, which may be damaged.
func (t *Table) exists() bool {
	_, err := tablefmt.ParseHead(t.head)
	grows := err == nil
	t.Made = t.Made && !grows
	return grows || t.Made || t.kept != nil && len(t.batches) > 0
}

// findParts notes the plain keys to which the table refers.
func (t *Table) findParts(name string) {
	t.parts = make(map[string]bool)
	if t.Made {
		for _, key := range append(t.answers, t.rows...) {
			t.parts[key] = true
		}
	}
	kept, _ := tablefmt.ParseKept(t.kept) // check names the damage
	for _, b := range t.batches {
		if b.moved && b.Last >= kept.First {
			t.parts[name+b.Moved("")] = true
		}
	}
}

// HasRows reports whether a query has made the table, and has stored its rows under this key. Each version has a key of its own.
func (t *Table) HasRows(key string) bool { return t.Made && t.version == key }

// EndsWith reports whether an event is the last one of the table.
func (t *Table) EndsWith(event []byte) bool { return sha256.Sum256(event) == t.last }

// gap is a run of events that cannot be read.
type gap struct {
	first, last int64
	size        int64 // of their batches, in bytes
}

// maxGaps bounds the gaps of a table that are named.
const maxGaps = 100

// check returns what the table lacks, if anything.
func (t *Table) check(name string, c *Contents) (problem, fix string) {
	if t.Made { // a refresh computes again the answers that are missing or damaged
		for _, key := range t.rows {
			if _, there := c.parts[key]; !there {
				t.useless = true
				return "its rows are missing, so it is not restored", "run its query again"
			}
			if c.overwritten[key] {
				t.useless = true
				return fmt.Sprintf("the key %s, which had its rows, was overwritten, so it is not restored", key), "run its query again"
			}
		}
		return "", ""
	}
	head, badHead := tablefmt.ParseHead(t.head)
	kept, badKept := tablefmt.ParseKept(t.kept)
	t.First, t.Next = kept.First, head.Next
	gaps, twice := t.gaps(name, c.parts)
	if badHead != nil || badKept != nil || twice {
		return "its keys do not fit together", "peer table drop " + name
	}
	if len(gaps) == 0 {
		return "", ""
	}
	t.behind = gaps[0].last + 1
	var runs []string
	for _, g := range gaps[:min(len(gaps), maxGaps)] {
		runs = append(runs, fmt.Sprintf("%d to %d", g.first, g.last))
	}
	if problem = "the events " + strings.Join(runs, ", ") + " are missing"; len(gaps) > maxGaps {
		problem += fmt.Sprintf(", and those of %d more gaps", len(gaps)-maxGaps)
	}
	if g := gaps[0]; g.first == t.First { // the restored table begins behind this gap, as if it had not kept the events
		t.First, gaps = g.last+1, gaps[1:]
		kept.First, kept.Gone, kept.Full = t.First, kept.Gone+g.size, max(kept.Full, t.First)
		t.newKept, _ = json.Marshal(kept) // it has only numbers
	}
	if len(gaps) > 0 {
		fix = fmt.Sprintf("peer table read %s --from %d (goes on behind a gap)", name, gaps[0].last+1)
	}
	return problem, cmp.Or(fix, fmt.Sprintf("peer table read %s (begins at %d)", name, t.First))
}

// gaps returns the events from First to Next that cannot be read, and whether batches overlap or lie behind the end.
func (t *Table) gaps(name string, has map[string]int64) (gaps []gap, twice bool) {
	lacks := func(g gap) {
		if n := len(gaps); n > 0 && gaps[n-1].last+1 == g.first {
			gaps[n-1].last, gaps[n-1].size = g.last, gaps[n-1].size+g.size
		} else if g.first <= g.last {
			gaps = append(gaps, g)
		}
	}
	next := t.First
	for _, b := range t.batches {
		if b.Last < t.First {
			continue
		}
		twice = twice || next > t.First && b.First() < next
		lacks(gap{first: next, last: b.First() - 1})
		if b.damaged || b.moved && has[name+b.Moved("")] != b.Size {
			lacks(gap{max(next, b.First()), b.Last, b.Size})
		}
		next = b.Last + 1
	}
	lacks(gap{first: next, last: t.Next - 1})
	return gaps, twice || next > t.Next
}
