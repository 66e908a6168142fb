package zookeeper

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/chorus-net/chorus/store/mvcc"
)

// view reads the namespace at one revision, so that several reads are consistent. Any replica may answer. A read fails with
// mvcc.ErrCompacted if the revision is compacted meanwhile. A view belongs to one goroutine.
type view struct {
	server   *Server
	who      *principal // the client, if the view answers its reads
	local    net.Addr   // where that client's connection ends
	revision int64      // 0: that of the first read, which is then kept here
	least    int64      // the first read must not be older
	strict   bool       // the first read is linearizable
	ahead    *ahead
	memory   *memory // counts what is read for an answer; may be nil
}

// page returns a page of a range, without counting its memory. See read.
func (v *view) page(ctx context.Context, r mvcc.Range) (mvcc.RangeResult, error) {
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
	if res, ok, err := v.expected(ctx, &r); ok || err != nil {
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
	if kv.Version == 0 && isBuiltin(path) {
		return v.builtin(path), kv, nil
	}
	if kv.Version == 0 {
		return node{}, kv, codeNoNode
	}
	n, err := decodeNode(&kv)
	return n, kv, err
}

// counters returns the counters of a node.
func (v *view) counters(ctx context.Context, path string) (counters, error) {
	res, err := v.read(ctx, readCounters(path))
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
	if c.mayHaveChildren(path) {
		children, err = v.childCount(ctx, path)
	}
	return n, n.stat(&kv, c, children), err
}

// mayHaveChildren reports whether the children of a node have to be counted. No counter tells of a built-in one.
func (c counters) mayHaveChildren(path string) bool { return c.created > 0 || isBuiltin(path) }

// childCount returns the number of a node's children.
func (v *view) childCount(ctx context.Context, path string) (int64, error) {
	unstored, err := v.unstored(ctx, path, false)
	if err != nil {
		return 0, err
	}
	res, err := v.read(ctx, countChildren(path))
	return res.Count + int64(len(unstored)), err
}

// descendants returns the number of all nodes below a node.
func (v *view) descendants(ctx context.Context, path string) (int64, error) {
	unstored, err := v.unstored(ctx, path, true)
	if err != nil {
		return 0, err
	}
	from, end := below(path)
	res, err := v.read(ctx, mvcc.Range{Key: from, End: end, CountOnly: true})
	return res.Count + int64(len(unstored)), err
}

// maxAnswer bounds an answer, in bytes. ZooKeeper's clients refuse more than 1 MiB unless they are set up for it.
const maxAnswer = 64 << 20

// errLongAnswer refuses a read whose answer would exceed maxAnswer.
var errLongAnswer = fmt.Errorf("answer of more than %d MiB: %w", maxAnswer>>20, codeBadArguments)

// children returns the names of all children of a node, or errLongAnswer.
func (v *view) children(ctx context.Context, path string) ([]string, error) {
	names, err := v.unstored(ctx, path, false)
	if err != nil {
		return nil, err
	}
	for i := range names {
		_, names[i] = split(names[i])
	}
	r := readChildren(path)
	for prefix, size := len(r.Key), 0; ; {
		res, err := v.read(ctx, r)
		if err != nil {
			return nil, err
		}
		for i := range res.KVs {
			name := res.KVs[i].Key[prefix:]
			if size += 4 + len(name); size > maxAnswer {
				return nil, errLongAnswer
			}
			names = append(names, string(name))
		}
		if !res.More {
			return names, nil
		}
		r.Key = append(bytes.Clone(res.KVs[len(res.KVs)-1].Key), 0)
	}
}
