package etcd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/store/mvcc"
)

const (
	// keyOverhead is how many bytes a key adds to a response beside itself and its value, at most: its revisions, its lease, and
	// the lengths. It adds about usualOverhead.
	keyOverhead, usualOverhead = 64, 24
	// firstKeys bounds the first page of a range, which is read before anybody knows how much memory the range needs.
	firstKeys = 1000
	// copies is how often the keys of a page are in memory while it is worked on.
	copies = 3
)

// responseSize returns how many bytes keys add to a response, at most.
func responseSize(kvs []mvcc.KV) int {
	size := keyOverhead * len(kvs)
	for i := range kvs {
		size += len(kvs[i].Key) + len(kvs[i].Value)
	}
	return size
}

// Range answers with all keys at once, as etcd's clients expect, while the namespace answers in pages of up to about 1 MiB. The
// keys of a large answer are not in the response: they are encoded page by page, and left in the call.
func (s kvServer) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	if err := checkRange(r); err != nil {
		return nil, err
	}
	for {
		response, err := s.list(ctx, r)
		// The client named no revision, so a compaction between two pages is not its fault: start over.
		if !errors.Is(err, mvcc.ErrCompacted) || r.Revision > 0 {
			return response, reply(err)
		}
	}
}

// list makes one attempt at a range.
func (s *Server) list(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	q, c := rangeOf(r), callOf(ctx)
	res, err := s.first(ctx, q, r.Serializable, func(res *mvcc.RangeResult) int {
		return pageMemory(&q, res) + expected(&q, res, usualOverhead)
	})
	if q.Sort != mvcc.SortKey && (errors.Is(err, mvcc.ErrTooLarge) || err == nil && !whole(&q, &res)) {
		res, err = s.readSorted(ctx, q, r.Serializable)
	}
	if err != nil {
		return nil, err
	}
	s.saw(res.Revision)
	if whole(&q, &res) && copies*responseSize(res.KVs) <= port.Small {
		response := rangeResponse(r, &res)
		response.Header = s.header(res.Revision)
		return response, nil
	}
	if c.claim == nil { // its HTTP request has ended, so nobody would add the keys to the response
		return nil, context.Canceled
	}
	var keys [][]byte
	size, working := 0, pageMemory(&q, &res)
	response := &pb.RangeResponse{Header: s.header(res.Revision), Count: res.Count}
	response.More, err = s.pages(ctx, q, res, r.Serializable, func(kvs []mvcc.KV) error {
		for part := range slices.Chunk(kvs, firstKeys) {
			b, err := proto.Marshal(&pb.RangeResponse{Kvs: rangeResponse(r, &mvcc.RangeResult{KVs: part}).Kvs})
			if err != nil {
				return err
			}
			keys, size = append(keys, b), size+len(b)
		}
		return s.hold(ctx, size, working)
	})
	if err != nil {
		return nil, err
	}
	c.keys.Store(&keys)
	return response, nil
}

// first reads the first page of a range, and makes the call's claim as large as need says. It does not keep the page while it waits
// for that.
func (s *Server) first(ctx context.Context, r mvcc.Range, serializable bool, need func(*mvcc.RangeResult) int) (mvcc.RangeResult, error) {
	if r.Sort == mvcc.SortKey && (r.Limit == 0 || r.Limit > firstKeys) {
		r.Limit = firstKeys
	}
	res, err := s.Service.Range(ctx, s.Namespace, r, serializable)
	if err != nil {
		return res, err
	}
	claim, bytes := callOf(ctx).claim, need(&res)
	if bytes <= port.Small {
		return res, nil
	}
	if bytes -= claim.Size(); claim.TryGrow(bytes) {
		return res, nil
	}
	if err := claim.Grow(ctx, bytes); err != nil {
		return mvcc.RangeResult{}, err
	}
	return s.Service.Range(ctx, s.Namespace, r, serializable)
}

// expected estimates the bytes of all keys that r asks for from its first page, with so many more for each key.
func expected(r *mvcc.Range, res *mvcc.RangeResult, overhead int) int {
	keys := int64(len(res.KVs))
	size := int64(responseSize(res.KVs)) + keys*int64(overhead-keyOverhead)
	if keys == 0 || !res.More {
		return int(size)
	}
	return int(min(size/keys*min(res.Count, cmp.Or(r.Limit, res.Count)), math.MaxInt32/16))
}

// pageMemory estimates the memory for working on the pages of a range, from the first one.
func pageMemory(r *mvcc.Range, res *mvcc.RangeResult) int {
	return copies * min(expected(r, res, keyOverhead), mvcc.MaxPageBytes+keyOverhead*mvcc.MaxPageKeys)
}

// hold has the call's claim cover a list that has grown to size bytes, and so many more. It refuses a list that is too large for
// this peer.
func (s *Server) hold(ctx context.Context, size, more int) error {
	if largest := s.Budget.Largest; size > largest {
		return status.Errorf(codes.ResourceExhausted,
			"the response needs more than %d MiB of the peer's memory: ask for less with a limit, or for a stream, or raise --memory", largest>>20)
	}
	claim := callOf(ctx).claim
	return claim.Grow(ctx, max(size+more-claim.Size(), 0))
}

// read returns a range that fits into a page. The error is a gRPC status.
func (s *Server) read(ctx context.Context, r mvcc.Range, serializable bool) (mvcc.RangeResult, error) {
	res, err := s.Service.Range(ctx, s.Namespace, r, serializable)
	s.saw(res.Revision)
	return res, reply(err)
}

// whole reports whether res has all that r asks for.
func whole(r *mvcc.Range, res *mvcc.RangeResult) bool {
	return !res.More || r.Limit > 0 && int64(len(res.KVs)) == r.Limit
}

// pages calls fn with the keys of res, and then with those of the later pages. All are as of the same revision. It reports whether
// the range has more keys than its limit.
func (s *Server) pages(ctx context.Context, r mvcc.Range, res mvcc.RangeResult, serializable bool, fn func([]mvcc.KV) error) (more bool, err error) {
	r.Revision = cmp.Or(r.Revision, res.Revision)
	for {
		if err := fn(res.KVs); err != nil || whole(&r, &res) {
			return res.More, err
		}
		r = rest(r, res.KVs)
		if res, err = s.page(ctx, r, serializable); err != nil {
			return false, err
		}
	}
}

// page reads a later page. If a serializable read hits a replica that lacks the revision, it retries linearizably.
func (s *Server) page(ctx context.Context, r mvcc.Range, serializable bool) (mvcc.RangeResult, error) {
	res, err := s.Service.Range(ctx, s.Namespace, r, serializable)
	if serializable && errors.Is(err, mvcc.ErrFutureRevision) {
		res, err = s.Service.Range(ctx, s.Namespace, r, false)
	}
	if err == nil && res.More && len(res.KVs) == 0 {
		err = errors.New("empty page")
	}
	return res, err
}

// rest returns what is left of a range after a page.
func rest(r mvcc.Range, page []mvcc.KV) mvcc.Range {
	if last := bytes.Clone(page[len(page)-1].Key); r.Descend {
		r.End = last
	} else {
		r.Key = append(last, 0)
	}
	if r.Limit > 0 {
		r.Limit -= int64(len(page))
	}
	return r
}

// readSorted reads a whole range and sorts it here, since only key order has pages.
func (s *Server) readSorted(ctx context.Context, r mvcc.Range, serializable bool) (mvcc.RangeResult, error) {
	byKey := r
	byKey.Sort, byKey.Descend, byKey.Limit = mvcc.SortKey, false, 0
	byKey.KeysOnly = r.KeysOnly && r.Sort != mvcc.SortValue
	page, err := s.first(ctx, byKey, serializable, func(res *mvcc.RangeResult) int { return copies * expected(&byKey, res, keyOverhead) })
	if err != nil {
		return mvcc.RangeResult{}, err
	}
	res, size := mvcc.RangeResult{Count: page.Count, Revision: page.Revision}, 0
	_, err = s.pages(ctx, byKey, page, serializable, func(kvs []mvcc.KV) error {
		res.KVs, size = append(res.KVs, kvs...), size+responseSize(kvs)
		return s.hold(ctx, copies*size, 0)
	})
	if err != nil {
		return mvcc.RangeResult{}, err
	}
	slices.SortStableFunc(res.KVs, func(a, b mvcc.KV) int {
		if r.Descend {
			a, b = b, a
		}
		return compare(r.Sort, &a, &b)
	})
	if r.Limit > 0 && int64(len(res.KVs)) > r.Limit {
		res.KVs, res.More = res.KVs[:r.Limit], true
	}
	if r.KeysOnly {
		for i := range res.KVs {
			res.KVs[i].Value = nil
		}
	}
	return res, nil
}

func compare(by mvcc.Sort, a, b *mvcc.KV) int {
	switch by {
	case mvcc.SortVersion:
		return cmp.Compare(a.Version, b.Version)
	case mvcc.SortCreate:
		return cmp.Compare(a.Create, b.Create)
	case mvcc.SortMod:
		return cmp.Compare(a.Mod, b.Mod)
	case mvcc.SortValue:
		return bytes.Compare(a.Value, b.Value)
	default:
		return bytes.Compare(a.Key, b.Key)
	}
}

// RangeStream sends a range page by page, so that nobody holds all of it. The last message has the header, and the
// count of all keys.
func (s kvServer) RangeStream(r *pb.RangeRequest, stream grpc.ServerStreamingServer[pb.RangeStreamResponse]) error {
	if err := checkRange(r); err != nil {
		return err
	}
	if r.SortOrder != pb.RangeRequest_NONE && (r.SortTarget != pb.RangeRequest_KEY || r.SortOrder != pb.RangeRequest_ASCEND) {
		return status.Error(codes.Unimplemented, "RangeStream does not support custom sort orders")
	}
	if r.MinModRevision != 0 || r.MaxModRevision != 0 || r.MinCreateRevision != 0 || r.MaxCreateRevision != 0 {
		return status.Error(codes.Unimplemented, "RangeStream does not support revision filters")
	}
	q := rangeOf(r)
	q.Sort = mvcc.SortKey
	res, err := s.first(stream.Context(), q, r.Serializable, func(res *mvcc.RangeResult) int { return pageMemory(&q, res) })
	if err != nil {
		return reply(err)
	}
	s.saw(res.Revision)
	revision, count := res.Revision, res.Count
	if q.Revision == 0 {
		q.Revision = revision
	}
	for {
		page := rangeResponse(r, &res)
		page.Header, page.Count = nil, 0
		last := whole(&q, &res)
		if last {
			page.Header, page.Count = s.header(revision), count
		} else {
			page.More = false
		}
		if err := stream.Send(&pb.RangeStreamResponse{RangeResponse: page}); err != nil || last {
			return err
		}
		q = rest(q, res.KVs)
		if res, err = s.page(stream.Context(), q, r.Serializable); err != nil {
			return reply(err)
		}
	}
}

// sampleKeys is how many keys of a range expect reads. It does not look at a range with a lower limit.
const sampleKeys = 32

// expect claims the memory for the answer of a transaction that may return many keys. That answer comes whole, and only once, so it
// is estimated before, from the first keys of each range. t may be nil.
func (s *Server) expect(ctx context.Context, t *mvcc.Txn) error {
	c := callOf(ctx)
	if t == nil || c.claim == nil {
		return nil
	}
	size := (copies + 1) * s.sample(ctx, t)
	if c.json {
		size *= 2
	}
	if size == 0 {
		return nil
	}
	return c.claim.Grow(ctx, size)
}

// sample estimates the bytes of the keys that the ranges and deletes of a transaction return.
func (s *Server) sample(ctx context.Context, t *mvcc.Txn) (size int) {
	for _, op := range slices.Concat(t.Then, t.Else) {
		var r mvcc.Range
		switch {
		case op.Txn != nil:
			size += s.sample(ctx, op.Txn)
		case op.Range != nil && !op.Range.CountOnly:
			r = mvcc.Range{Key: op.Range.Key, End: op.Range.End, Limit: op.Range.Limit, KeysOnly: op.Range.KeysOnly}
		case op.Delete != nil && op.Delete.Prev:
			r = mvcc.Range{Key: op.Delete.Key, End: op.Delete.End}
		}
		if len(r.End) == 0 || r.Limit > 0 && r.Limit <= sampleKeys {
			continue
		}
		few := r
		few.Limit = sampleKeys
		if res, err := s.Service.Range(ctx, s.Namespace, few, true); err == nil { // the transaction reports what is wrong
			size += expected(&r, &res, keyOverhead)
		}
	}
	return size
}
