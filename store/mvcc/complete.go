package mvcc

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
)

// omits reports whether one of the responses is omitted.
func omits(responses []Response) bool {
	for i := range responses {
		if r := &responses[i]; r.Omitted || r.Txn != nil && omits(r.Txn.Responses) {
			return true
		}
	}
	return false
}

// omit returns a copy of the responses without their keys.
func omit(responses []Response) []Response {
	out := make([]Response, len(responses))
	for i, r := range responses {
		out[i] = Response{Deleted: r.Deleted, Omitted: r.Omitted || r.Range != nil || len(r.Prev) > 0}
		if r.Txn != nil {
			out[i].Txn = &TxnResult{Succeeded: r.Txn.Succeeded, Responses: omit(r.Txn.Responses)}
		}
	}
	return out
}

// Omit leaves all keys out of the responses of a transaction, so that r fits into a message. Complete reads them again.
func (r *Result) Omit() { r.Responses = omit(r.Responses) }

// Complete reads the responses of the transaction t that r omits, from the revisions before and after it. pages returns a
// page of each of the first ranges of a list, at least one. Complete also restores most answers that are lost (ErrAnswerLost),
// and then clears r.Err.
//
// If those revisions are compacted, the error is ErrAnswerLost, or ErrCompacted if the transaction has changed nothing and may
// simply run again. After an error r has no responses.
func (r *Result) Complete(t *Txn, pages func([]Range) ([]RangeResult, error)) error {
	if t == nil {
		return nil
	}
	if errors.Is(r.Err, ErrAnswerLost) && len(r.Responses) > 0 { // see Machine.repeat
		r.Responses = nil
		r.recall(t.list(r.Succeeded))
	}
	if !omits(r.Responses) {
		return nil
	}
	c := completion{revision: r.Revision}
	err := c.flatten(t.list(r.Succeeded), r.Responses)
	if err == nil {
		err = c.read(pages)
	}
	if err != nil {
		r.Responses = nil
	}
	if errors.Is(err, ErrCompacted) && len(c.writes) > 0 {
		return fmt.Errorf("revision %d was compacted while the answer was read: %w", r.Revision-1, ErrAnswerLost)
	}
	return err
}

// recall replaces a lost answer by omitted responses. It cannot if a transaction is nested, whose branch is not known, nor if
// there is a delete beside other operations, which may have found nothing.
func (r *Result) recall(ops []Op) {
	responses := make([]Response, len(ops))
	for i, o := range ops {
		switch {
		case o.Put != nil:
			responses[i].Omitted = o.Put.Prev
		case o.Range != nil:
			responses[i].Omitted = true
		case o.Delete != nil && o.Delete.Prev && len(ops) == 1: // its answer was long, so it has found keys
			responses[i] = Response{Omitted: true, Deleted: 1}
		default:
			return
		}
	}
	r.Responses, r.Err = responses, nil
}

// completion is the work of Result.Complete.
type completion struct {
	revision int64   // after the transaction
	writes   []span  // what its operations have changed, in order
	puts     []bool  // whether each of those is a put
	omitted  []*hole // in order
}

// hole is an omitted response.
type hole struct {
	to     *Response
	r      Range // what it needs, as the transaction saw it
	prev   bool  // it is the Prev of a put or a delete
	writes int   // how many of completion.writes came before it
	pieces []*piece
}

// piece is a part of the range of a hole that is read at one revision, in key order.
type piece struct {
	first, next Range // as it began; what remains
	counts      bool  // the number of its keys is needed, even beyond its limit
	RangeResult
}

// flatten notes the writes and the holes of operations that have run.
func (c *completion) flatten(ops []Op, responses []Response) error {
	if len(ops) != len(responses) {
		return fmt.Errorf("%d responses to %d operations: %w", len(responses), len(ops), ErrBadCommand)
	}
	for i, o := range ops {
		h := hole{to: &responses[i], prev: o.Range == nil, writes: len(c.writes)}
		switch {
		case o.Txn != nil && h.to.Txn != nil:
			if err := c.flatten(o.Txn.list(h.to.Txn.Succeeded), h.to.Txn.Responses); err != nil {
				return err
			}
		case o.Range != nil:
			h.r = *o.Range
		case o.Put != nil:
			h.r.Key = o.Put.Key
			c.writes, c.puts = append(c.writes, span{key: o.Put.Key}), append(c.puts, true)
		case o.Delete != nil && h.to.Deleted > 0:
			h.r.Key, h.r.End = o.Delete.Key, o.Delete.End
			c.writes, c.puts = append(c.writes, span{o.Delete.Key, o.Delete.End}), append(c.puts, false)
		}
		if h.to.Omitted {
			kept := h
			c.omitted = append(c.omitted, &kept)
		}
	}
	return nil
}

// seen returns the revision that an operation saw after so many writes.
func (c *completion) seen(writes int) int64 {
	if writes == 0 && len(c.writes) > 0 {
		return c.revision - 1
	}
	return c.revision
}

// plan divides the range of a hole into pieces. A transaction changes each key once. So in its middle a key is as it is
// afterwards if an earlier operation has put it, is gone if one has deleted it, and is otherwise as it was before.
func (c *completion) plan(h *hole) {
	whole := span{h.r.Key, h.r.End}
	add := func(s span, revision int64) {
		r := h.r
		r.Key, r.End, r.Revision, r.Sort, r.Descend = s.key, s.end, revision, SortKey, false
		if r.Uncounted = true; h.isSorted() { // only key order has pages
			r.Limit, r.KeysOnly = 0, r.KeysOnly && h.r.Sort != SortValue
		}
		h.pieces = append(h.pieces, &piece{first: r, next: r, counts: !h.prev})
	}
	switch {
	case h.r.Revision != 0:
		add(whole, h.r.Revision)
	case h.writes == 0 || h.writes == len(c.writes):
		add(whole, c.seen(h.writes))
	case h.prev && c.puts[h.writes]:
		add(whole, c.revision-1)
	default:
		for _, s := range whole.without(c.writes[:h.writes]) {
			add(s, c.revision-1)
		}
		for i, w := range c.writes[:h.writes] {
			if c.puts[i] && whole.touches(w) {
				add(w, c.revision)
			}
		}
		slices.SortFunc(h.pieces, func(a, b *piece) int { return bytes.Compare(a.first.Key, b.first.Key) })
	}
}

func (h *hole) isSorted() bool { return h.r.Sort != SortKey || h.r.Descend }

// maxPieces is how many pieces are asked for at a time.
const maxPieces = 4096

// read reads all pieces, and fills the holes.
func (c *completion) read(pages func([]Range) ([]RangeResult, error)) error {
	var open []*piece
	for _, h := range c.omitted {
		c.plan(h)
		open = append(open, h.pieces...)
	}
	for list := []Range(nil); len(open) > 0; list = list[:0] {
		for _, p := range open[:min(len(open), maxPieces)] {
			list = append(list, p.next)
		}
		got, err := pages(list)
		if err != nil {
			return err
		}
		if len(got) == 0 || len(got) > len(list) {
			return fmt.Errorf("%d pages for %d ranges: %w", len(got), len(list), ErrBadCommand)
		}
		done := len(got) // the unfinished pieces move up to those that were not asked for
		for i := len(got) - 1; i >= 0; i-- {
			if p := open[i]; !p.add(&got[i]) {
				done--
				open[done] = p
			}
		}
		open = open[done:]
	}
	for _, h := range c.omitted {
		h.fill(c.seen(h.writes))
	}
	return nil
}

// add takes the next page, and reports whether the piece is complete.
func (p *piece) add(page *RangeResult) bool {
	if p.next.CountOnly {
		p.Count = page.Count
		return true
	}
	alone := len(p.KVs) == 0 && !page.More
	p.KVs, p.More, p.Count = append(p.KVs, page.KVs...), page.More, page.Count
	if n := int64(len(p.KVs)); page.More && len(page.KVs) > 0 && n != p.first.Limit {
		if p.next.Key = After(p.KVs[n-1].Key); p.first.Limit > 0 {
			p.next.Limit = p.first.Limit - n
		}
		return false
	}
	p.next = p.first
	p.next.CountOnly = true
	return alone || !p.counts
}

// fill joins the pieces, and sets the response.
func (h *hole) fill(revision int64) {
	res := RangeResult{Revision: revision}
	for _, p := range h.pieces {
		if res.KVs == nil {
			res.KVs = p.KVs
		} else {
			res.KVs = append(res.KVs, p.KVs...)
		}
		res.More, res.Count = res.More || p.More, res.Count+p.Count
	}
	if h.to.Omitted = false; h.prev {
		if h.to.Prev = res.KVs; h.to.Deleted > 0 {
			h.to.Deleted = int64(len(res.KVs)) // recall does not know it
		}
		return
	}
	if h.r.Sort == SortKey && h.r.Descend {
		slices.Reverse(res.KVs)
	} else if h.isSorted() {
		slices.SortStableFunc(res.KVs, func(a, b KV) int { return h.r.compare(version{KV: a}, version{KV: b}) })
	}
	if h.r.Limit > 0 && int64(len(res.KVs)) > h.r.Limit {
		res.KVs, res.More = res.KVs[:h.r.Limit], true
	}
	for i := 0; h.r.KeysOnly && i < len(res.KVs); i++ {
		res.KVs[i].Value = nil
	}
	h.to.Range = &res
}
