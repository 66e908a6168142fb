package zookeeper

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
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
		if try >= 2 && ws[0].op == opSetACL && ws[0].list != nil {
			c.announce(ctx, ws[0].path)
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
	p.who, p.large = &c.who, len(ws) > maxBatch
	if !guess {
		if err := p.view.holds(ctx, &c.session); err != nil {
			return nil, 0, err
		}
	}
	results, err := p.addAll(ws)
	if err != nil && (guess || errors.Is(err, mvcc.ErrCompacted)) {
		p.forget()
		return nil, 0, errContended
	}
	if err != nil {
		return nil, p.view.revision, err
	}
	contends := len(ws) == 1 && ws[0].sequential // many clients may be creating such nodes at once
	var t *mvcc.Txn
	var reads []mvcc.Op
	firsts := changes(ws)
	if contends {
		t = p.contend(&ws[0])
	} else {
		t = &mvcc.Txn{If: p.ifs, Then: p.ops()}
		if chain != nil {
			chain.link(t, c.session.id)
		}
		if reads = statReads(firsts, len(t.Then)); len(reads) > 0 {
			t.Then = slices.Concat(reads, t.Then)
		}
	}
	t.If = append(t.If[:len(t.If):len(t.If)], c.session.isHere())
	res, err := c.server.Service.Do(ctx, mvcc.Command{Namespace: c.server.Namespace, Txn: t})
	if errors.Is(res.Err, mvcc.ErrAnswerLost) && !contends { // only long answers are lost, and that of a failed one is empty
		res.Err, res.Succeeded, reads = nil, true, nil
	}
	if err = firstOf(err, res.Err); err != nil {
		if chain == nil { // the writes of a batch are tried again, one by one
			c.explain(err)
		}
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
	if !contends { // its node may have got another number than the plan says
		p.rememberLists()
	}
	stats, err := p.before(firsts, res.Revision, res.Responses[:len(reads)])
	if err != nil {
		return nil, 0, err
	}
	p.replay(ws, results, res.Revision, stats)
	return results, res.Revision, nil
}

// addAll plans writes in their order. If one is refused, the error is a failure.
func (p *plan) addAll(ws []write) (results []done, err error) {
	results = make([]done, len(ws))
	for i := range ws {
		if i%window == 0 {
			if err := p.expect(ws[i:min(i+window, len(ws))]); err != nil {
				return nil, err
			}
		}
		if results[i].path, err = p.add(&ws[i]); err != nil {
			var refused code
			if errors.As(err, &refused) {
				err = failure{i, refused}
			}
			return nil, err
		}
	}
	return results, nil
}

// explain logs the reason for a refusal that comes from a limit, since the client gets only a code.
func (c *conn) explain(err error) {
	if errors.Is(err, mvcc.ErrTooLarge) || errors.Is(err, mvcc.ErrTooManyOps) || errors.Is(err, mvcc.ErrLeaseFull) {
		fix := "send smaller requests"
		if known := new(client.Error); errors.As(err, &known) && known.Fix != "" {
			fix = known.Fix
		}
		c.warn("write is beyond a limit", err, fix)
	}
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
