package ordered

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/mvcc"
)

// maxReruns bounds how often Do runs a transaction that changes nothing.
const maxReruns = 3

// commandRest is about how many bytes a usual command has beside the keys and values that it puts.
const commandRest = 192

// Do implements service.Service. It first sends a command in the format that all releases know, unless that cannot work.
func (lg *Logs) Do(ctx context.Context, c mvcc.Command) (mvcc.Result, error) {
	large := c
	large.Large = true
	refusal := c.Check()
	if refusal != nil {
		if err := large.Check(); err != nil {
			return mvcc.Result{Err: err}, nil
		}
	}
	id, err := lg.kv.OrderedShard(ctx, c.Namespace)
	if err != nil {
		return mvcc.Result{}, err
	}
	for try := 1; ; try++ {
		r := mvcc.Result{Err: refusal}
		if refusal == nil && !c.Large {
			r, err = lg.doAt(ctx, id, c.Namespace, c)
		}
		if err == nil && (c.Large || needsLarge(r.Err)) {
			r, err = lg.doLarge(ctx, id, large, cmp.Or(r.Err, mvcc.ErrTooLarge))
		}
		if err == nil {
			err = lg.complete(ctx, &c, &r)
		}
		// A transaction that has changed nothing may run again if a compaction has taken its answer.
		if try == maxReruns || !errors.Is(err, mvcc.ErrCompacted) {
			return r, err
		}
		err = nil
	}
}

// doAt runs a command at a shard. ns only appears in errors, since not every command belongs to a namespace.
func (lg *Logs) doAt(ctx context.Context, id store.ShardID, ns string, c mvcc.Command) (mvcc.Result, error) {
	for again := true; ; again = false {
		end := lg.number(id, &c.ID)
		command := c.AppendTo(make([]byte, 0, growth(&c, nil)+commandRest))
		if len(command) > maxCommand(&c) {
			end(0)
			return mvcc.Result{Err: mvcc.ErrTooLarge}, nil
		}
		body, refused, err := lg.askLong(ctx, "change", ns, id, wire.LogRequest{Op: wire.LogDo, Body: command}, workOf(&c, len(command)))
		r := mvcc.Result{Err: refused}
		if err == nil && refused == nil {
			r, err = mvcc.DecodeResult(body)
		}
		end(r.Index)
		// The shard remembers a bounded number of sessions. A session without an earlier answer cannot have been forgotten, so
		// it retries once, with the index of this answer as proof.
		if again && c.ID.Known == 0 && errors.Is(r.Err, mvcc.ErrClientForgotten) {
			continue
		}
		if errors.Is(r.Err, mvcc.ErrNoSpace) {
			r.Err = lg.noRoom(ctx, id, &c)
		}
		return r, err
	}
}

// number gives a command its mvcc.RequestID. When the caller stops retrying, it calls end with the index of the answer, or with
// 0 if there was none.
func (lg *Logs) number(id store.ShardID, to *mvcc.RequestID) (end func(index uint64)) {
	lg.mu.Lock()
	defer lg.mu.Unlock()
	// The shard remembers a bounded number of answers for each session. A session whose oldest open command is that far behind
	// takes no new ones, so another session is used.
	list := lg.sessions[id]
	i := slices.IndexFunc(list, func(s *session) bool { return len(s.open) == 0 || s.seq-s.open[0] < mvcc.MaxRequests-1 })
	if i < 0 {
		i, list = len(list), append(list, newSession())
		lg.sessions[id] = list
	}
	s := list[i]
	for _, other := range list {
		s.known = max(s.known, other.known)
	}
	s.seq++
	seq := s.seq
	s.open = append(s.open, seq)
	*to = mvcc.RequestID{Client: s.client, Seq: seq, Done: s.open[0], Known: s.known}
	return func(index uint64) {
		lg.mu.Lock()
		defer lg.mu.Unlock()
		s.known = max(s.known, index)
		if i, ok := slices.BinarySearch(s.open, seq); ok {
			s.open = slices.Delete(s.open, i, i+1)
		}
	}
}
