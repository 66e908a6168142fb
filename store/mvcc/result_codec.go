package mvcc

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// The formats of a result. Only one with an omitted response has the second, so older releases read all others.
const (
	wholeFormat  = 1
	resultFormat = 2
)

// AppendTo appends the encoding of r to b, without its Events. Of Err it keeps only the code.
func (r *Result) AppendTo(b []byte) []byte {
	format := byte(wholeFormat)
	if omits(r.Responses) {
		format = resultFormat
	}
	b = append(b, format, code(r.Err)<<1|flag(r.Succeeded, 1))
	b = binary.AppendUvarint(b, r.Index)
	b = appendInt(appendInt(b, r.Revision), r.Lease)
	return appendResponses(b, r.Responses)
}

// DecodeResult reads exactly one result. Its bytes alias b.
func DecodeResult(b []byte) (Result, error) {
	if err := checkFormat(b, resultFormat); err != nil {
		return Result{}, fmt.Errorf("result: %w", err)
	}
	r := reader{b: b[1:]}
	head := r.byte()
	res := Result{Succeeded: head&1 != 0, Index: r.uint(), Revision: r.int(), Lease: r.int()}
	if int(head>>1) < len(codes) {
		res.Err = codes[head>>1]
	} else {
		r.bad = true
	}
	res.Responses = list(&r, 1, r.response(0))
	if err := r.end("result"); err != nil {
		return Result{}, err
	}
	return res, nil
}

// AppendTo appends the encoding of r to b.
func (r *RangeResult) AppendTo(b []byte) []byte {
	b = appendInt(appendInt(appendBool(b, r.More), r.Count), r.Revision)
	return appendKVs(b, r.KVs)
}

// DecodeRangeResult reads exactly one page. Its bytes alias b.
func DecodeRangeResult(b []byte) (RangeResult, error) {
	r := reader{b: b}
	res := r.page()
	return res, r.end("page of keys")
}

// AppendTo appends the encoding of r to b.
func (r *Range) AppendTo(b []byte) []byte { return r.appendTo(b) }

// DecodeRange reads exactly one range, which is well-formed. Its bytes alias b.
func DecodeRange(b []byte) (Range, error) {
	if len(b) == 0 || b[0]&3 != opRange { // a transaction would be decoded without a bound on its depth
		return Range{}, fmt.Errorf("no range: %w", ErrBadCommand)
	}
	r := reader{b: b}
	var o Op
	r.op(&o)
	if err := r.end("range"); err != nil {
		return Range{}, err
	}
	return *o.Range, o.Range.checkPage()
}

// AppendEvents appends the encoding of events to b.
func AppendEvents(b []byte, events []Event) []byte {
	size := 0
	for i := range events {
		e := &events[i]
		if size += len(e.KV.Key) + len(e.KV.Value) + kvNumbers; e.Prev != nil {
			size += len(e.Prev.Key) + len(e.Prev.Value) + kvNumbers
		}
	}
	b = binary.AppendUvarint(slices.Grow(b, size), uint64(len(events)))
	for i := range events {
		e := &events[i]
		b = append(b, flag(e.Deleted, 1)|flag(e.Prev != nil, 2))
		b = appendKV(b, &e.KV)
		if e.Prev != nil {
			b = appendKV(b, e.Prev)
		}
	}
	return b
}

// DecodeEvents reads exactly what AppendEvents wrote. The events' bytes alias b.
func DecodeEvents(b []byte) ([]Event, error) {
	r := reader{b: b}
	events := list(&r, 7, func(e *Event) {
		head := r.byte()
		if head > 3 {
			r.bad = true
		}
		e.Deleted = head&1 != 0
		r.kv(&e.KV)
		if head&2 != 0 {
			e.Prev = &KV{}
			r.kv(e.Prev)
		}
	})
	return events, r.end("events")
}

const (
	hasPrev byte = 1 << iota
	hasDeleted
	hasRange
	hasTxn
	txnSucceeded
	isOmitted
)

func appendResponses(b []byte, rs []Response) []byte {
	b = binary.AppendUvarint(b, uint64(len(rs)))
	for i := range rs {
		r := &rs[i]
		b = append(b, flag(len(r.Prev) > 0, hasPrev)|flag(r.Deleted != 0, hasDeleted)|flag(r.Range != nil, hasRange)|
			flag(r.Txn != nil, hasTxn)|flag(r.Txn != nil && r.Txn.Succeeded, txnSucceeded)|flag(r.Omitted, isOmitted))
		if len(r.Prev) > 0 {
			b = appendKVs(b, r.Prev)
		}
		if r.Deleted != 0 {
			b = appendInt(b, r.Deleted)
		}
		if r.Range != nil {
			b = r.Range.AppendTo(b)
		}
		if r.Txn != nil {
			b = appendResponses(b, r.Txn.Responses)
		}
	}
	return b
}

// response returns a decoder for a response at a depth of nesting.
func (r *reader) response(depth int) func(*Response) {
	return func(s *Response) {
		head := r.byte()
		if head >= isOmitted<<1 || depth > MaxOps {
			r.bad = true
			return
		}
		s.Omitted = head&isOmitted != 0
		if head&hasPrev != 0 {
			s.Prev = r.kvs()
		}
		if head&hasDeleted != 0 {
			s.Deleted = r.int()
		}
		if head&hasRange != 0 {
			page := r.page()
			s.Range = &page
		}
		if head&hasTxn != 0 {
			s.Txn = &TxnResult{Succeeded: head&txnSucceeded != 0, Responses: list(r, 1, r.response(depth+1))}
		}
	}
}

func (r *reader) page() RangeResult {
	return RangeResult{More: r.bool(), Count: r.int(), Revision: r.int(), KVs: r.kvs()}
}

func appendKVs(b []byte, kvs []KV) []byte {
	size := 0
	for i := range kvs {
		size += len(kvs[i].Key) + len(kvs[i].Value) + kvNumbers
	}
	b = binary.AppendUvarint(slices.Grow(b, size), uint64(len(kvs)))
	for i := range kvs {
		b = appendKV(b, &kvs[i])
	}
	return b
}

func (r *reader) kvs() []KV { return list(r, 6, r.kv) }

// kvNumbers is about how many bytes the encoding of a key has beside its name and its value. Lists reserve their memory by it, since
// one that grows is copied several times.
const kvNumbers = 24

func appendKV(b []byte, kv *KV) []byte {
	b = appendBytes(appendBytes(b, kv.Key), kv.Value)
	return appendInt(appendInt(appendInt(appendInt(b, kv.Create), kv.Mod), kv.Version), kv.Lease)
}

func (r *reader) kv(kv *KV) {
	kv.Key, kv.Value = r.bytes(), r.bytes()
	kv.Create, kv.Mod, kv.Version, kv.Lease = r.int(), r.int(), r.int(), r.int()
}
