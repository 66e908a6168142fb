package etcd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/chorus-net/chorus/store/mvcc"
)

// addPrev reads the previous versions that the changes of a message lack, if its watch asks for them. A follower leaves them out of
// a long revision, so that only such watches pay for them, each when its client reads. As in etcd, a version that is compacted by
// then stays missing. It returns how many bytes it has added to the stream's claim, which the caller gives back.
//
// The size of the versions is not known before they are read. So it first waits for the most that they can need, or for its turn to
// exceed the budget, and a stream that waits holds none of them.
func (s *Server) addPrev(st *stream, m *message) (claimed int, err error) {
	lacking := m.lackingPrev()
	if len(lacking) == 0 {
		return 0, nil
	}
	most := int(min(int64(len(lacking))*copies*mvcc.MaxValue, int64(s.Budget.Size)))
	if err := st.claim.Grow(st.ctx, most); err != nil {
		return 0, cmp.Or(context.Cause(st.ctx), err)
	}
	err = s.readAllPrev(st.ctx, lacking)
	for _, c := range lacking {
		if prev := c.withPrev.PrevKv; prev != nil {
			claimed += 256 + len(prev.Key) + len(prev.Value)
		}
	}
	if callOf(st.ctx).json { // the gateway makes its copies before it can count them
		claimed *= copies
	}
	st.claim.Add(claimed - most)
	return claimed, err
}

// lackingPrev returns the changes that lack a previous version for the watch. It replaces them by copies, which may be modified.
func (m *message) lackingPrev() (lacking []*change) {
	if m.watch == nil || !m.watch.prev {
		return nil
	}
	for i, c := range m.changes {
		if e := c.withPrev; e.PrevKv != nil || e.Type == mvccpb.Event_PUT && e.Kv.CreateRevision == e.Kv.ModRevision {
			continue
		}
		if lacking == nil {
			m.changes = slices.Clone(m.changes)
		}
		own := *c // other watches share the change
		m.changes[i], lacking = &own, append(lacking, &own)
	}
	return lacking
}

// readAllPrev reads the previous versions of changes. Other keys may lie between theirs, so a read grows only while it finds what
// it is for.
func (s *Server) readAllPrev(ctx context.Context, lacking []*change) error {
	for most := 1; len(lacking) > 0; {
		n := 1
		for n < min(most, len(lacking)) && lacking[n].revision == lacking[0].revision && bytes.Compare(lacking[n-1].key(), lacking[n].key()) < 0 {
			n++
		}
		done, err := s.readPrev(ctx, lacking[:n])
		if err != nil {
			return err
		}
		lacking, most = lacking[done:], min(2*done, mvcc.MaxPageKeys)
	}
	return nil
}

func (c *change) key() []byte { return c.plain.Kv.Key }

// readPrev reads one page for changes of one revision, whose keys rise. It returns how many of them are done, at least one.
func (s *Server) readPrev(ctx context.Context, list []*change) (done int, err error) {
	r := mvcc.Range{Key: list[0].key(), Revision: list[0].revision - 1, Limit: int64(len(list))}
	if len(list) > 1 {
		if r.End = mvcc.After(list[len(list)-1].key()); r.End == nil {
			r.End = []byte{0}
		}
	}
	page, err := s.Service.Range(ctx, s.Namespace, r, true)
	if errors.Is(err, mvcc.ErrFutureRevision) { // that replica lags
		page, err = s.Service.Range(ctx, s.Namespace, r, false)
	}
	if errors.Is(err, mvcc.ErrCompacted) {
		return len(list), nil
	} else if err != nil {
		return 0, err
	}
	for i, c := range list {
		at, found := slices.BinarySearchFunc(page.KVs, c.key(), func(kv mvcc.KV, key []byte) int { return bytes.Compare(kv.Key, key) })
		if found {
			c.withPrev = &mvccpb.Event{Type: c.plain.Type, Kv: c.plain.Kv, PrevKv: keyValue(&page.KVs[at])}
		} else if at == len(page.KVs) && page.More && i > 0 {
			return i, nil
		}
	}
	return len(list), nil
}
