package mvcc

import "encoding/binary"

// Expander translates a stored state into one without blocks, which releases that know no blocks can open. Both states answer all
// reads and commands alike.
type Expander struct {
	spaces map[uint32]kept // by ID; a dropped namespace is missing
}

// kept says which events of a namespace's blocks are still needed as events.
type kept struct {
	from      place // collect is done with those before it, and no read begins there
	compacted int64
}

// Expander returns an Expander for the state that storage has now. All changes must be saved. The machine may go on afterwards.
func (m *Machine) Expander() *Expander {
	x := &Expander{spaces: make(map[uint32]kept, len(m.spaces))}
	for _, sp := range m.spaces {
		k := kept{place{revision: sp.compacted}, sp.compacted}
		if sp.collected.less(k.from) {
			k.from = sp.collected
		}
		x.spaces[sp.id] = k
	}
	return x
}

// Expand calls emit for the keys and values that take the place of one stored key, of which there may be none. Over a whole state
// no key comes twice, but the keys are not sorted. The arguments of emit are valid until it returns. An error is ErrCorrupt.
func (x *Expander) Expand(key, value []byte, emit func(key, value []byte)) error {
	switch {
	case len(key) == 1 && key[0] == atHeader:
		var h header
		if err := h.load(value); err != nil {
			return err
		}
		h.blocks = false
		emit(h.save())
	case len(key) > spaceKey && key[0] == atCurrent && len(value) > 0 && value[0]&flagInBlock != 0:
		var v version
		if err := v.decodeCurrent(value); err != nil {
			return err
		}
		v.Key = key[spaceKey:]
		x.restoreEvent(binary.BigEndian.Uint32(key[1:]), &v, emit)
		v.inBlock = false
		emit(key, appendCurrent(make([]byte, 0, len(value)), &v))
	case len(key) > spaceKey && key[0] == atEvent && isBlock(value):
		return x.expandBlock(key, value, emit)
	default:
		emit(key, value)
	}
	return nil
}

// expandBlock emits the events of a block that are still needed, and those of the versions that they replace.
func (x *Expander) expandBlock(key, value []byte, emit func(key, value []byte)) error {
	last, err := cutPlace(key)
	id := binary.BigEndian.Uint32(key[1:])
	k, exists := x.spaces[id]
	if err != nil || !exists {
		return err
	}
	var fault error
	_, err = new(event).each(last, value, k.from, func(e *event) bool {
		var old version
		if old, fault = e.previous(); fault != nil {
			return false
		}
		if e.Mod > k.compacted {
			x.restoreEvent(id, &old, emit)
		}
		emit(appendEventKey(nil, atEvent, id, e.at), e.appendTo(nil))
		return true
	})
	return firstError(err, fault)
}

// restoreEvent emits an event for a version that can still be read, unless its own event is emitted. The new one lies before the
// compacted revision, so it needs no link to an earlier event.
func (x *Expander) restoreEvent(id uint32, v *version, emit func(key, value []byte)) {
	if v.inBlock && v.live() && v.at.less(x.spaces[id].from) {
		emit(appendEventKey(nil, atEvent, id, v.at), (&event{version: *v}).appendTo(nil))
	}
}
