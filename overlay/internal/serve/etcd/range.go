package etcd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/chorus-net/chorus/store/mvcc"
)

const (
	// maxResponse bounds the keys of one response, in bytes. A client that wants more uses a limit, or a stream.
	maxResponse = 256 << 20
	// keyOverhead is how many bytes a key adds to a response beside itself and its value, at most: its revisions, its lease, and
	// the lengths.
	keyOverhead = 64
)

// responseSize returns how many bytes keys add to a response, at most.
func responseSize(kvs []mvcc.KV) int {
	size := keyOverhead * len(kvs)
	for i := range kvs {
		size += len(kvs[i].Key) + len(kvs[i].Value)
	}
	return size
}

func (s kvServer) Range(ctx context.Context, r *pb.RangeRequest) (*pb.RangeResponse, error) {
	if err := checkRange(r); err != nil {
		return nil, err
	}
	res, err := s.read(ctx, rangeOf(r), r.Serializable)
	if err != nil {
		return nil, err
	}
	response := rangeResponse(r, &res)
	response.Header = s.header(res.Revision)
	return response, nil
}

// read returns the whole answer of a range. The namespace answers in pages of up to about 1 MiB, and etcd's clients expect all at
// once. The error is a gRPC status.
func (s *Server) read(ctx context.Context, r mvcc.Range, serializable bool) (mvcc.RangeResult, error) {
	for {
		res, err := s.Service.Range(ctx, s.Namespace, r, serializable)
		if err == nil && whole(&r, &res) {
			s.saw(res.Revision)
			return res, nil
		}
		sorted := r.Sort != mvcc.SortKey || r.Descend
		if err != nil && !(sorted && errors.Is(err, mvcc.ErrTooLarge)) {
			return mvcc.RangeResult{}, reply(err)
		}
		if sorted {
			res, err = s.readSorted(ctx, r, serializable)
		} else {
			res, err = s.readOn(ctx, r, res, serializable)
		}
		// The client named no revision, so a compaction between two pages is not its fault: start over.
		if !errors.Is(err, mvcc.ErrCompacted) || r.Revision != 0 {
			return res, reply(err)
		}
	}
}

// whole reports whether res has all that r asks for.
func whole(r *mvcc.Range, res *mvcc.RangeResult) bool {
	return !res.More || r.Limit > 0 && int64(len(res.KVs)) == r.Limit
}

// readOn adds the pages after the first one, which is res. All are as of the same revision.
func (s *Server) readOn(ctx context.Context, r mvcc.Range, res mvcc.RangeResult, serializable bool) (mvcc.RangeResult, error) {
	limit, size := r.Limit, 0
	if r.Revision == 0 {
		r.Revision = res.Revision
	}
	for added := res.KVs; ; {
		if size += responseSize(added); size > maxResponse {
			return mvcc.RangeResult{}, status.Errorf(codes.ResourceExhausted, "response of more than %d MiB: ask for less with a limit, or for a stream", maxResponse>>20)
		}
		if !res.More || limit > 0 && int64(len(res.KVs)) == limit {
			return res, nil
		}
		r.Key = after(res.KVs)
		if limit > 0 {
			r.Limit = limit - int64(len(res.KVs))
		}
		next, err := s.page(ctx, r, serializable)
		if err != nil {
			return mvcc.RangeResult{}, err
		}
		added = next.KVs
		res.KVs, res.More = append(res.KVs, added...), next.More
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

// after returns the first possible key after a page.
func after(kvs []mvcc.KV) []byte {
	last := kvs[len(kvs)-1].Key
	return append(last[:len(last):len(last)], 0)
}

// readSorted reads a whole range and sorts it here, since only key order has pages.
func (s *Server) readSorted(ctx context.Context, r mvcc.Range, serializable bool) (mvcc.RangeResult, error) {
	byKey := r
	byKey.Sort, byKey.Descend, byKey.Limit = mvcc.SortKey, false, 0
	byKey.KeysOnly = r.KeysOnly && r.Sort != mvcc.SortValue
	res, err := s.Service.Range(ctx, s.Namespace, byKey, serializable)
	if err == nil {
		res, err = s.readOn(ctx, byKey, res, serializable)
	}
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
	res, err := s.Service.Range(stream.Context(), s.Namespace, q, r.Serializable)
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
		q.Key = after(res.KVs)
		if q.Limit > 0 {
			q.Limit -= int64(len(res.KVs))
		}
		if res, err = s.page(stream.Context(), q, r.Serializable); err != nil {
			return reply(err)
		}
	}
}
