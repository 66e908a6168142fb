package contents

import (
	"errors"

	"github.com/chorus-net/chorus/internal/backupfmt"
)

// Read returns a page of an ordered namespace, with entries of the kind backupfmt.KindOrdered: the keys behind after, as of a
// revision, or as of now if that is 0. The error is ErrNoNamespace if the namespace is not ordered.
type Read func(ns string, after []byte, revision int64) (page backupfmt.Ordered, more bool, err error)

// ErrNoNamespace says that a table has not been made yet.
var ErrNoNamespace = errors.New("no ordered namespace")

// Cut returns the revisions at which a backup has to read the streams and their tables. A table with revision 0 must be left out: it
// is made later. Nobody waits for Cut, and all that was acknowledged before it is in these revisions.
//
// The streams are read first, so each input has the events up to the position of its stream. An output may have gone on meanwhile.
// Cut then goes back in its history, to just before the first append that the state of the stream does not know.
func Cut(read Read) (map[string]int64, error) {
	before, err := readStreams(read)
	if err != nil {
		return nil, err
	}
	floors := make(map[string]int64) // no append up to these revisions may be left out
	for _, s := range before.list() {
		for _, table := range s.Outputs() {
			if floors[table], _, err = readSlot(read, table, s, 0); err != nil {
				return nil, err
			}
		}
	}
	streams, err := readStreams(read)
	if err != nil {
		return nil, err
	}
	revisions := map[string]int64{StreamsNamespace: streams.Revision}
	for _, s := range streams.list() {
		for _, table := range s.Outputs() {
			if revision, known := revisions[table]; !known || revision != 0 {
				if revisions[table], err = goBack(read, table, s, revision, floors[table]); err != nil {
					return nil, err
				}
			}
		}
	}
	for _, s := range streams.list() {
		table, _ := s.Input()
		if _, known := revisions[table]; !known && table != "" {
			if revisions[table], _, err = readSlot(read, table, s, 0); err != nil {
				return nil, err
			}
		}
	}
	return revisions, nil
}

// goBack returns the last revision of an output, from one back to floor, that has no append which the stream's state does not know.
func goBack(read Read, table string, s *Stream, revision, floor int64) (int64, error) {
	for {
		at, slot, err := readSlot(read, table, s, revision)
		if err != nil || !s.behind(s.NumberIn(slot.Value)) || slot.Mod <= max(floor, 1) {
			return at, err
		}
		revision = slot.Mod - 1
	}
}

// readSlot returns the key of a table that has the number of a stream's last append, if there is one, and the revision as of which
// it was read. That is 0 if there is no such table.
func readSlot(read Read, table string, s *Stream, revision int64) (int64, backupfmt.Entry, error) {
	key := s.Slot()[1:]
	for after := []byte(key[:len(key)-1]); ; {
		page, more, err := read(table, after, revision)
		if errors.Is(err, ErrNoNamespace) {
			return 0, backupfmt.Entry{}, nil
		} else if err != nil {
			return 0, backupfmt.Entry{}, err
		}
		revision, more = page.Revision, more && len(page.Entries) > 0
		for e, err := range page.Each() {
			if err != nil || string(e.Key) == key {
				return revision, e, err
			}
			after = e.Key
		}
		if !more || string(after) > key {
			return revision, backupfmt.Entry{}, nil
		}
	}
}

// readStreams reads the streams as they are now.
func readStreams(read Read) (*Namespace, error) {
	ns := &Namespace{Name: StreamsNamespace}
	for after := []byte(nil); ; {
		page, more, err := read(ns.Name, after, ns.Revision)
		if err != nil {
			return nil, err
		}
		ns.Revision = page.Revision
		for k, err := range page.Keys(backupfmt.KindOrdered) {
			if err != nil {
				return nil, err
			}
			ns.addStream(k)
			after = k.Key
		}
		if !more || len(page.Entries) == 0 {
			return ns, nil
		}
	}
}
