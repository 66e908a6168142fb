package zookeeper

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
)

// maxTries bounds how often a change is planned again after a conflict.
const maxTries = 100

// done is the result of a write.
type done struct {
	path string // of the node that was created
	stat stat
}

// failure is the error of one of several writes. None of them has taken effect.
type failure struct {
	at   int // which of them
	code     // why
}

func (f failure) Unwrap() error { return f.code }

// errContended means that the transaction's comparisons failed, after a wrong guess or a conflict. Nothing has changed, and the
// caller plans again.
var errContended = errors.New("nodes have changed meanwhile")

// change runs writes as one transaction, and returns its revision. If a write is refused, the error is a failure. After an
// error that is not a code the outcome is unknown. The connection must then end, which is how clients learn that.
func (c *conn) change(ctx context.Context, ws []write) (results []done, revision int64, err error) {
	for try := range maxTries {
		if try > 2 && !sleep(ctx, rand.N(min(time.Millisecond<<min(try, 6), 50*time.Millisecond))) {
			return nil, 0, ctx.Err()
		}
		results, revision, err = c.try(ctx, ws, try == 0, nil)
		if err == nil {
			err = c.settle(revision)
		}
		if !errors.Is(err, errContended) {
			return results, revision, err
		}
	}
	return nil, 0, codeTimeout
}

// try plans the writes and sends the transaction. It returns errContended if the comparisons failed. With guess set, the plan
// reads as little as it can. chain is the batch of the writes, or nil.
//
// try may run outside the connection's goroutine, so it uses only fields that are fixed after connect.
func (c *conn) try(ctx context.Context, ws []write, guess bool, chain *batch) ([]done, int64, error) {
	p := c.server.plan(ctx, c.session.id, guess)
	if !guess {
		if err := p.view.holds(ctx, &c.session); err != nil {
			return nil, 0, err
		}
	}
	results := make([]done, len(ws))
	for i := range ws {
		var err error
		if results[i].path, err = p.add(&ws[i]); err != nil {
			if guess || errors.Is(err, mvcc.ErrCompacted) {
				p.forget()
				return nil, 0, errContended
			}
			var refused code
			if errors.As(err, &refused) {
				err = failure{i, refused}
			}
			return nil, p.view.revision, err
		}
	}
	contends := len(ws) == 1 && ws[0].sequential // many clients may be creating such nodes at once
	var t *mvcc.Txn
	first := 0 // index of the response to the first read
	if contends {
		t = p.contend(&ws[0])
	} else {
		t = &mvcc.Txn{If: p.ifs, Then: p.ops()}
		if chain != nil {
			chain.link(t, c.session.id)
		}
		first = len(t.Then)
		if reads := p.reads(ws); len(t.Then)+len(reads)/2*readCost <= mvcc.MaxOps {
			t.Then = append(t.Then, reads...)
		}
	}
	t.If = append(t.If[:len(t.If):len(t.If)], c.session.isHere())
	res, err := c.server.Service.Do(ctx, mvcc.Command{Namespace: c.server.Namespace, Txn: t})
	if err = firstOf(err, res.Err); err != nil {
		return nil, 0, refusal(err)
	}
	if !res.Succeeded {
		p.forget()
		return nil, 0, errContended
	}
	late := 0
	if contends {
		var ok bool
		if late, ok = taken(res.Responses); !ok {
			parent, _ := split(ws[0].path)
			n := p.parents[parent].sequence
			n.width = min(4*max(n.width, 1), maxWidth)
			c.server.hints.putSequence(parent, n)
			return nil, 0, errContended
		}
		parent, _ := split(ws[0].path)
		results[0].path = ws[0].path + p.parents[parent].sequence.name(late)
	}
	p.remember(res.Revision, late)
	return results, res.Revision, p.stats(ws, results, res.Revision, res.Responses[first:])
}

// settle sends the events through the revision of the client's own change. They must precede its answer.
func (c *conn) settle(revision int64) error {
	if !c.watches() {
		return nil
	}
	if _, err := c.server.feed.at(c.ctx, revision, nil); err != nil {
		return err
	}
	return c.tell(revision)
}

// readCost is what the reads for one node count against mvcc.MaxOps: a range, and a nested transaction with up to two
// comparisons or ranges.
const readCost = 4

// reads returns what a transaction reads for the stats of the nodes that it changes: two operations for each.
func (p *plan) reads(ws []write) (ops []mvcc.Op) {
	for i := range ws {
		path := ws[i].path
		if ws[i].op != opSetData && ws[i].op != opSetACL {
			continue
		}
		counters, counted := countersOf(path)
		children, end := childrenOf(path)
		rest := []mvcc.Op{
			{Range: &mvcc.Range{Key: counters, End: counted, KeysOnly: true}},
			{Range: &mvcc.Range{Key: children, End: end, CountOnly: true}},
		}
		t := &mvcc.Txn{Then: rest}
		if ws[i].op == opSetData && p.parents[path] == nil {
			// Most nodes have no counters, and checking two keys is faster than two ranges.
			t = &mvcc.Txn{Else: rest, If: []mvcc.Compare{
				{Key: createdKey(path, 0), Target: mvcc.TargetVersion},
				{Key: counterKey(path, countAccess), Target: mvcc.TargetVersion},
			}}
		}
		ops = append(ops, mvcc.Op{Range: &mvcc.Range{Key: nodeKey(path), KeysOnly: ws[i].op == opSetData}}, mvcc.Op{Txn: t})
	}
	return ops
}

// stats fills in the stats of the nodes that were created or changed at a revision. reads has the responses to the operations
// of plan.reads, or nothing if the transaction had no room for them.
func (p *plan) stats(ws []write, results []done, revision int64, reads []mvcc.Response) error {
	for i := range ws {
		w, to := &ws[i], &results[i].stat
		switch w.op {
		case opDelete, opCheck:
		case opSetData, opSetACL:
			if len(reads) == 0 { // there was no room for them in the transaction
				v := view{server: p.server, revision: revision}
				var err error
				_, *to, err = v.stat(p.ctx, w.path)
				switch {
				case err == nil:
					to.rewind(w, ws[i+1:])
				case !errors.Is(err, codeNoNode): // codeNoNode means that a later write has deleted it
					return err
				}
				continue
			}
			if kvs := reads[0].Range.KVs; len(kvs) == 1 { // or it was deleted by a later write
				n := p.nodes[w.path].node
				if w.op == opSetACL { // the plan may lack the node's data
					var err error
					if n, err = decodeNode(&kvs[0]); err != nil {
						return err
					}
				}
				var c counters
				var children int64
				if rest := reads[1].Txn.Responses; len(rest) == 2 {
					c, children = countersIn(rest[0].Range.KVs, w.path), rest[1].Range.Count
				}
				*to = n.stat(&kvs[0], c, children)
				to.rewind(w, ws[i+1:])
				if w.op == opSetData {
					n.data = nil
					kvs[0].Key, kvs[0].Value = nil, n.encode()
					p.server.hints.putNode(w.path, kvs[0])
				}
			}
			reads = reads[2:]
		default:
			n := node{kind: w.kind, ctime: p.now, mtime: p.now, data: w.data}
			kv := mvcc.KV{Create: revision, Mod: revision, Version: 1}
			if w.kind == ephemeral {
				kv.Lease = p.owner
			}
			*to = n.stat(&kv, counters{}, 0)
		}
	}
	return nil
}

// rewind turns a node's stat into the one after the write by, by undoing the later writes of the same transaction.
func (s *stat) rewind(by *write, later []write) {
	path := by.path
	if by.op == opSetData {
		s.length = int32(len(by.data))
	}
	for i := range later {
		w := &later[i]
		if w.op == opSetData && w.path == path {
			s.version--
		}
		if parent, _ := split(w.path); parent != path || w.path == "/" {
			continue
		}
		switch w.op {
		case opSetData, opSetACL, opCheck:
		case opDelete:
			s.children++
			s.cversion--
		default:
			s.children--
			s.cversion--
		}
	}
}

// refusals maps the errors that change nothing to codes. After any other error the connection ends, which tells the client that
// the outcome is unknown.
//
// ZooKeeper has codes for quotas and throttling, but sends them only if an operator has enabled those. Clients such as kazoo
// 2.8 do not know them, and hang.
var refusals = []struct {
	err  error
	code code
}{
	{mvcc.ErrLeaseNotFound, codeSessionExpired},
	{mvcc.ErrGuarded, codeNoAuth},
	{mvcc.ErrTooLarge, codeBadArguments},
	{mvcc.ErrTooManyOps, codeBadArguments},
	{mvcc.ErrLeaseFull, codeSystemError},
	{mvcc.ErrNoSpace, codeSystemError},
	{&client.Error{Code: client.CodeQuotaExceeded}, codeSystemError},
	{&client.Error{Code: client.CodeDiskFull}, codeSystemError},
	{&client.Error{Code: client.CodeOverloaded}, codeTimeout},
	{mvcc.ErrBadCommand, codeSystemError},
	{mvcc.ErrDuplicateKey, codeSystemError},
}

func refusal(err error) error {
	for _, r := range refusals {
		if errors.Is(err, r.err) {
			return r.code
		}
	}
	return err
}
