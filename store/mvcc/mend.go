package mvcc

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Remains is a stored state with holes. Nothing else changes it while Mend runs.
type Remains interface {
	// Walk is Storage.Walk, but it passes whatever is there. A value whose checksum fails is damaged, and nil.
	Walk(prefix, from []byte, fn func(key, value []byte, damaged bool) bool) error
	// Write stores changes in their order. It need not be atomic.
	Write(changes []Change) error
}

// Lender takes a request to Lend at another replica, and returns the reply.
type Lender func(request []byte) ([]byte, error)

// Mend fills holes of a stored state from other replicas, which may stand at any index, and may have holes of their own. It moves
// only what the holes have cost. It returns the holes that are left, and what they mean. Mend may be repeated with the same holes
// after a crash. The machine must be opened again afterwards. Each kind of record has its own way:
//
//   - Events, long values and long answers never change, so any replica that has them gives them.
//   - A replica that is ahead gives the keys as they were at this state's revision. One that is behind gives them as it has them,
//     and this state's own events bring them up to date.
//   - The keys of leases, the counts and the marks of dropped namespaces follow from the rest. The ages of leases begin anew.
//   - The other records need a replica at the same index, see Holes.Mendable. Without them nothing is mended.
//
// applied is the index of the state. Keys and events stay as they are during a long deletion or a restore.
func Mend(r Remains, applied uint64, holes Holes, lenders []Lender) (left Holes, lost []Loss, err error) {
	x := &mender{remains: r, holes: holes, lenders: lenders}
	x.own = bareMachine(x)
	if err = x.mendRecords(applied); err == nil && x.holes.Mendable() {
		err = x.mend()
	}
	if err != nil {
		return holes, nil, fmt.Errorf("mend ordered namespaces: %w", err)
	}
	return x.holes, x.lost, nil
}

// mender is the state of Mend. It is also the Storage of the parts that are intact.
type mender struct {
	remains Remains
	holes   Holes // those that are left
	lenders []Lender
	own     *Machine // reads the intact parts
	lost    []Loss
}

var errHole = fmt.Errorf("hole: %w", ErrCorrupt)

// Get implements Storage.
func (x *mender) Get(key []byte) (value []byte, found bool, err error) {
	if x.holes.Has(key) {
		return nil, false, errHole
	}
	err = x.each(only(string(key)), func(_, v []byte, damaged bool) error {
		if value, found = bytes.Clone(v), true; damaged {
			return errHole
		}
		return nil
	})
	return value, found, err
}

// Walk implements Storage. It fails if the rest of the prefix has a hole anywhere.
func (x *mender) Walk(prefix, from []byte, fn func(key, value []byte) bool) error {
	if len(x.holes.In(Hole{max(string(prefix), string(from)), under(prefix).To})) > 0 {
		return errHole
	}
	var fault error
	err := x.remains.Walk(prefix, from, func(key, value []byte, damaged bool) bool {
		if damaged {
			fault = errHole
		}
		return !damaged && fn(key, value)
	})
	return firstError(err, fault)
}

// each calls fn for all that remains in a range, until it returns an error.
func (x *mender) each(r Hole, fn func(key, value []byte, damaged bool) error) error {
	common := 0
	for common < min(len(r.From), len(r.To)) && r.From[common] == r.To[common] {
		common++
	}
	var fault error
	err := x.remains.Walk([]byte(r.From[:common]), []byte(r.From), func(key, value []byte, damaged bool) bool {
		if string(key) >= r.To {
			return false
		}
		fault = fn(key, value, damaged)
		return fault == nil
	})
	return firstError(err, fault)
}

// intact calls fn for the records of a range that lie in no hole. A damaged one becomes a hole.
func (x *mender) intact(r Hole, fn func(key, value []byte) error) error {
	var more []Hole
	err := x.each(r, func(key, value []byte, damaged bool) error {
		if damaged {
			more = append(more, only(string(key)))
		}
		if damaged || x.holes.Has(key) {
			return nil
		}
		return fn(key, value)
	})
	x.holes = x.holes.Add(more...)
	return err
}

// replace makes changes the only records of a range, which is then no hole any more. It deletes last, so that a damaged record
// stays until all that replaces it is there.
func (x *mender) replace(r Hole, changes []Change) error {
	kept := make(map[string]bool, len(changes))
	for _, c := range changes {
		kept[string(c.Key)] = true
	}
	err := x.each(r, func(key, _ []byte, _ bool) error {
		if !kept[string(key)] {
			changes = append(changes, Change{Key: bytes.Clone(key)})
		}
		return nil
	})
	if err == nil {
		err = x.remains.Write(changes)
	}
	if err == nil {
		x.holes = x.holes.Without(r)
	}
	return err
}

func (x *mender) mend() error {
	var spaces []*space
	var names []string
	b, err := x.own.get([]byte{atHeader})
	if b != nil {
		err = x.own.header.load(b)
	}
	err = firstError(err, x.own.each(atSpace, func(key, _ []byte) error { names = append(names, string(key)); return nil }))
	if err != nil {
		return err
	}
	for _, name := range names {
		sp, err := x.own.bareSpace(name)
		if err != nil {
			return err
		}
		spaces = append(spaces, sp)
	}
	if err := x.mendUnused(spaces); err != nil {
		return err
	}
	for _, sp := range spaces {
		if err := x.mendSpace(sp); err != nil {
			return err
		}
	}
	return x.mendAnswers()
}

// of returns the range of a namespace's records of one kind.
func (s *space) of(kind byte) Hole { return under(appendSpace(nil, kind, s.id)) }

// mendUnused clears the holes in which no namespace and no client has anything.
func (x *mender) mendUnused(spaces []*space) error {
	unused, live := x.holes.Without(under([]byte{atAnswer})), map[uint32]bool{}
	for _, sp := range spaces {
		live[sp.id] = true
		for _, kind := range []byte{atCount, atCurrent, atEvent, atLeased, atValue} {
			unused = unused.Without(sp.of(kind))
		}
	}
	if unused.ofKind(atDriver) {
		unused = unused.Add(under([]byte{atDriver}))
	}
	for _, r := range unused {
		var marks []Change
		for id := uint32(1); id <= x.own.header.spaces; id++ {
			if key := appendSpace(nil, atDropped, id); !live[id] && (Holes{r}).Has(key) {
				marks = append(marks, Change{key, []byte{1}}) // to sweep it again does no harm
			}
		}
		if err := x.replace(r, marks); err != nil {
			return err
		}
	}
	return nil
}

func (x *mender) mendSpace(sp *space) error {
	if len(x.holes.In(sp.of(atCurrent)))+len(x.holes.In(sp.of(atEvent))) > 0 {
		if err := x.mendVersions(sp); err != nil {
			return err
		}
	}
	if len(x.holes.In(sp.of(atCount))) > 0 { // Collect splits this count again
		key, value := sp.counts[0].save()
		if err := x.replace(sp.of(atCount), []Change{{key, value}}); err != nil {
			return err
		}
	}
	if len(x.holes.In(sp.of(atLeased))) > 0 {
		var leased []Change
		err := x.own.versions(false, sp, nil, []byte{0}, func(v *version) bool {
			if v.live() && v.Lease != 0 {
				leased = append(leased, Change{append(appendLeaseKey(nil, atLeased, sp.id, v.Lease), v.Key...), []byte{1}})
			}
			return true
		})
		if err == nil {
			err = x.replace(sp.of(atLeased), leased)
		}
		if err != nil && !errors.Is(err, errHole) {
			return err
		}
	}
	return x.mendValues(sp)
}

// wanted is a long value or answer that the state needs.
type wanted struct {
	key  string // in storage
	loss Loss   // without a namespace for an answer
}

// mendValues fetches the long values in holes that a read can still ask for.
func (x *mender) mendValues(sp *space) error {
	holes := x.holes.In(sp.of(atValue))
	if len(holes) == 0 {
		return nil
	}
	var list []wanted
	want := func(key []byte, p place, far, split bool) {
		keys := [][]byte{appendEventKey(nil, atValue, sp.id, p)}
		if split {
			keys = append(keys, restKey(sp.id, p))
		}
		for _, k := range keys {
			if far && holes.Has(k) {
				list = append(list, wanted{string(k), Loss{Namespace: sp.name, Key: bytes.Clone(key), First: p.revision, Last: p.revision}})
			}
		}
	}
	own := func(v *version) { want(v.Key, v.at, v.far, v.size > valuePart && x.own.header.large) }
	first := place{revision: sp.compacted}
	err := x.intact(sp.of(atEvent), func(key, value []byte) error {
		last, err := cutPlace(key)
		if err == nil && !last.less(first) {
			_, err = new(event).each(last, value, first, func(e *event) bool {
				own(&e.version)
				want(e.Key, e.before, e.beforeFar && e.Mod > sp.compacted && e.before.less(first), e.beforeSplit)
				return true
			})
		}
		return err
	})
	if err == nil && holes[0].From < string(appendEventKey(nil, atValue, sp.id, first)) {
		err = x.intact(sp.of(atCurrent), func(key, value []byte) error {
			var v version
			err := v.decodeCurrent(value)
			if v.Key = key[spaceKey:]; v.at.less(first) {
				own(&v)
			}
			return err
		})
	}
	if err != nil {
		return err
	}
	return x.fill(holes, list, len(x.holes.In(sp.of(atCurrent)))+len(x.holes.In(sp.of(atEvent))) == 0)
}

// mendAnswers fetches the long answers in holes.
func (x *mender) mendAnswers() error {
	holes := x.holes.In(under([]byte{atAnswer}))
	if len(holes) == 0 {
		return nil
	}
	x.own.clients = map[uint64]*client{}
	if err := x.own.each(atClient, x.own.loadClient); err != nil {
		return err
	}
	var list []wanted
	for _, c := range x.own.clients {
		for _, a := range c.answers {
			if key := answerKey(c.id, a.seq); a.size > 0 && holes.Has(key) {
				list = append(list, wanted{key: string(key)})
			}
		}
	}
	return x.fill(holes, list, true)
}

// fill fetches the values of a list, which lie in holes. A value that is still there is a true one, since it never changes. all says
// that the holes need nothing beside the list.
func (x *mender) fill(holes Holes, list []wanted, all bool) error {
	slices.SortFunc(list, func(a, b wanted) int { return strings.Compare(a.key, b.key) })
	have := make(map[string]bool, len(list))
	for _, w := range list {
		have[w.key] = false
	}
	var garbage []Change
	for _, r := range holes {
		err := x.each(r, func(key, _ []byte, damaged bool) error {
			if _, needed := have[string(key)]; needed {
				have[string(key)] = !damaged
			} else if all {
				garbage = append(garbage, Change{Key: bytes.Clone(key)})
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	for _, lend := range x.lenders {
		if err := x.borrowValues(lend, slices.DeleteFunc(slices.Clone(list), func(w wanted) bool { return have[w.key] }), have); err != nil {
			return err
		}
	}
	var left Holes
	for i, w := range list {
		switch {
		case have[w.key]:
			continue
		case i > 0 && !have[list[i-1].key]: // so that the loss of a whole file takes few ranges
			left[len(left)-1].To = only(w.key).To
		default:
			left = append(left, only(w.key))
		}
		if w.loss.Namespace != "" {
			x.lost = append(x.lost, w.loss)
		}
	}
	if !all {
		left = append(left, slices.DeleteFunc(slices.Clone(holes), func(r Hole) bool { return r == only(r.From) && have[r.From] })...)
	}
	x.holes = x.holes.Without(Hole{holes[0].From, holes[len(holes)-1].To}).Add(left...)
	return x.remains.Write(garbage)
}

// borrowValues stores the values of a list that one replica has, and notes them in have.
func (x *mender) borrowValues(lend Lender, list []wanted, have map[string]bool) error {
	for len(list) > 0 {
		request, n := []byte{loanValues}, min(len(list), 1024)
		for _, w := range list[:n] {
			request = appendBytes(request, w.key)
		}
		reply, err := lend(request)
		if err != nil || len(reply) == 0 {
			return nil //nolint:nilerr // the next replica is asked
		}
		var changes []Change
		for r := (reader{b: reply}); len(r.b) > 0 && n > 0; list, n = list[1:], n-1 {
			if value := r.bytes(); r.bad {
				return r.end("loan")
			} else if value != nil {
				changes, have[list[0].key] = append(changes, Change{[]byte(list[0].key), value}), true
			}
		}
		if err := x.remains.Write(changes); err != nil {
			return err
		}
	}
	return nil
}
