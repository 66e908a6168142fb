package zookeeper

import (
	"bytes"
	"context"
	"errors"

	"github.com/chorus-net/chorus/store/mvcc"
)

// view reads the namespace at one revision, so that several reads are consistent. Any replica may answer. A read fails with
// mvcc.ErrCompacted if the revision is compacted meanwhile. A view belongs to one goroutine.
type view struct {
	server   *Server
	revision int64 // 0: that of the first read, which is then kept here
	least    int64 // the first read must not be older
	strict   bool  // the first read is linearizable
}

// read returns a page of a range.
func (v *view) read(ctx context.Context, r mvcc.Range) (mvcc.RangeResult, error) {
	s := v.server
	r.Revision = v.revision
	if v.revision == 0 {
		res, err := s.Service.Range(ctx, s.Namespace, r, !v.strict)
		if err == nil && res.Revision < v.least && !v.strict {
			res, err = s.Service.Range(ctx, s.Namespace, r, false)
		}
		if err == nil && res.Revision < v.least {
			err = errLostState
		}
		v.revision = res.Revision
		return res, err
	}
	res, err := s.Service.Range(ctx, s.Namespace, r, true)
	if errors.Is(err, mvcc.ErrFutureRevision) { // the replica lags
		res, err = s.Service.Range(ctx, s.Namespace, r, false)
	}
	return res, err
}

// errLostState ends the connection of a client that has seen a later state than there is.
var errLostState = errors.New("client has seen a state that the namespace does not have: it was dropped or restored")

// key returns a key, with version 0 if it does not exist.
func (v *view) key(ctx context.Context, key []byte) (mvcc.KV, error) {
	res, err := v.read(ctx, mvcc.Range{Key: key})
	if err != nil || len(res.KVs) == 0 {
		return mvcc.KV{Key: key}, err
	}
	return res.KVs[0], nil
}

// node returns a node with its key, or codeNoNode.
func (v *view) node(ctx context.Context, path string) (node, mvcc.KV, error) {
	kv, err := v.key(ctx, nodeKey(path))
	if err != nil {
		return node{}, kv, err
	}
	if kv.Version == 0 && path != "/" {
		return node{}, kv, codeNoNode
	}
	n, err := decodeNode(&kv)
	return n, kv, err
}

// counters returns the counters of a node.
func (v *view) counters(ctx context.Context, path string) (counters, error) {
	from, end := countersOf(path)
	res, err := v.read(ctx, mvcc.Range{Key: from, End: end, KeysOnly: true})
	return countersIn(res.KVs, path), err
}

// stat returns all that is known of a node.
func (v *view) stat(ctx context.Context, path string) (node, stat, error) {
	n, kv, err := v.node(ctx, path)
	if err != nil {
		return n, stat{}, err
	}
	c, err := v.counters(ctx, path)
	if err != nil {
		return n, stat{}, err
	}
	var children int64
	if c.created > 0 {
		from, end := childrenOf(path)
		res, err := v.read(ctx, mvcc.Range{Key: from, End: end, CountOnly: true})
		if err != nil {
			return n, stat{}, err
		}
		children = res.Count
	}
	return n, n.stat(&kv, c, children), nil
}

// maxPaths bounds the bytes of the paths in an answer.
const maxPaths = 64 << 20

// paths returns the paths of a range, or codeBadArguments if they are too many for one answer.
func (v *view) paths(ctx context.Context, from, end []byte) (paths []string, err error) {
	size := 0
	for {
		res, err := v.read(ctx, mvcc.Range{Key: from, End: end, KeysOnly: true})
		if err != nil {
			return nil, err
		}
		for i := range res.KVs {
			path := nodePath(res.KVs[i].Key)
			if size += len(path) + 16; size > maxPaths {
				return nil, codeBadArguments
			}
			paths = append(paths, path)
		}
		if !res.More {
			return paths, nil
		}
		from = append(bytes.Clone(res.KVs[len(res.KVs)-1].Key), 0)
	}
}
