package ordered

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store/mvcc"
)

// leaderWait is how long Leader waits for a change before it returns the same holder.
const leaderWait = 30 * time.Second

// waiters returns the range over the keys of a lock's holder and waiters, limited to the oldest key. The keys follow etcd's
// recipe, see package mvcc.
func waiters(lock []byte) mvcc.Range {
	return mvcc.Range{Key: append(bytes.Clone(lock), '/'), End: append(bytes.Clone(lock), '/'+1), Sort: mvcc.SortCreate, Limit: 1}
}

// Lock performs one step of acquiring, renewing or releasing a lock. Package client drives the steps.
func (lg *Logs) Lock(ctx context.Context, in wire.ControlLock, value []byte) (now wire.ControlLocked, holder []byte, err error) {
	ns, lock, err := split(in.Lock)
	if err != nil {
		return now, nil, err
	}
	if in.Lease <= 0 {
		return now, nil, mesh.Usage("lock %q: a lease has a number above 0, not %d", in.Lock, in.Lease)
	}
	key := []byte(lock + "/" + strconv.FormatInt(in.Lease, 16))
	switch in.Do {
	case wire.LockEnter, wire.LockTry:
		now, holder, err = lg.enter(ctx, ns, []byte(lock), key, value, &in)
	case wire.LockWait:
		now.Revision = in.Revision
		now.Held, err = lg.turn(ctx, ns, key, in.Revision)
	case wire.LockRenew:
		now.Revision = in.Revision
		err = lg.renewLock(ctx, ns, key, &in)
	case wire.LockLeave:
		var r mvcc.Result
		r, err = lg.Do(ctx, mvcc.Command{Namespace: ns, Revoke: in.Lease})
		err = errors.Join(err, r.Err)
	default:
		err = mesh.Usage("lock %q: %.20q is no step", in.Lock, in.Do)
	}
	switch {
	case errors.Is(err, mvcc.ErrLeaseNotFound):
		err = mvcc.ErrTokenLost
	case errors.Is(err, mvcc.ErrGuarded): // with the code of a lost token, the caller would try for ever
		err = &client.Error{
			Code: client.CodeBadKey, Message: fmt.Sprintf("lock %q: its name lies among the keys that another lock guards", in.Lock),
			Fix: "name it outside the guarded prefix, which peer ns guard " + ns + " shows",
		}
	}
	return now, holder, clientError("lock", in.Lock, err)
}

// enter adds a candidate to a lock's queue and reads the holder, in one transaction. With LockTry it adds the candidate only if
// the queue is empty. If the call is a retry after a lost reply, the candidate's lease exists already. It then keeps its place,
// and enter only reads.
func (lg *Logs) enter(ctx context.Context, ns string, lock, key, value []byte, in *wire.ControlLock) (now wire.ControlLocked, holder []byte, err error) {
	first := waiters(lock)
	free := mvcc.Compare{Key: key, Target: mvcc.TargetCreate}
	if in.Do == wire.LockTry {
		free.Key, free.End = first.Key, first.End
	}
	t := mvcc.Txn{
		If:     []mvcc.Compare{free},
		Leases: []mvcc.Lease{{ID: in.Lease, TTL: in.TTL}},
		Then:   []mvcc.Op{{Put: &mvcc.Put{Key: key, Value: value, Lease: in.Lease}}, {Range: &first}},
		Else:   []mvcc.Op{{Range: &mvcc.Range{Key: key, KeysOnly: true}}, {Range: &first}},
	}
	r, err := lg.Do(ctx, mvcc.Command{Namespace: ns, Txn: &t})
	if errors.Is(r.Err, mvcc.ErrLeaseExists) {
		if _, err := lg.Renew(ctx, ns, in.Lease); err != nil { // the caller counts its time to live from this call
			return now, nil, err
		}
		r, err = lg.Do(ctx, mvcc.Command{Namespace: ns, Txn: &mvcc.Txn{Then: t.Else}})
		r.Succeeded = false
		if len(r.Responses) == 2 && len(r.Responses[0].Range.KVs) == 0 {
			return now, nil, mvcc.ErrTokenLost // somebody has deleted its key
		}
	}
	if err = errors.Join(err, r.Err); err != nil {
		return now, nil, err
	}
	if len(r.Responses) != 2 || r.Responses[1].Range == nil || len(r.Responses[1].Range.KVs) != 1 {
		return now, nil, errors.New("malformed answer about a lock")
	}
	leader := r.Responses[1].Range.KVs[0]
	if err := checkHolder(ns, string(lock), &leader); err != nil {
		return now, nil, err
	}
	if r.Succeeded {
		now.Revision = r.Revision
	} else if own := r.Responses[0].Range; own != nil && len(own.KVs) == 1 {
		now.Revision = own.KVs[0].Create
	}
	now.Held = now.Revision == leader.Create
	return now, leader.Value, nil
}

// checkHolder returns an error if the oldest key under the name of a lock is an ordinary key that never ends. It would hold the lock
// for ever. A client of etcd may take a lock without a lease, and its key is then named 0.
func checkHolder(ns, lock string, oldest *mvcc.KV) error {
	if oldest.Lease != 0 || string(oldest.Key) == lock+"/0" {
		return nil
	}
	return &client.Error{
		Code:    client.CodeBadKey,
		Message: fmt.Sprintf("lock %q: the key %.200q lies under its name, where a lock keeps its holder and waiters", ns+"/"+lock, ns+"/"+string(oldest.Key)),
		Fix:     "give the lock a name that no keys have as their folder, such as " + ns + "/locks/NAME",
	}
}

// renewLock renews the lease of a holder or waiter, and checks that its key still exists.
func (lg *Logs) renewLock(ctx context.Context, ns string, key []byte, in *wire.ControlLock) error {
	if _, err := lg.Renew(ctx, ns, in.Lease); err != nil {
		return err
	}
	own, err := lg.Range(ctx, ns, mvcc.Range{Key: key, KeysOnly: true}, false)
	if err == nil && (len(own.KVs) == 0 || own.KVs[0].Create != in.Revision) {
		err = mvcc.ErrTokenLost // somebody has deleted it
	}
	return err
}

// Leader returns the leader of an election, or the holder of a lock. If in.Seen is its version, Leader waits up to leaderWait
// for a change.
func (lg *Logs) Leader(ctx context.Context, in wire.ControlLeader) (now wire.ControlLed, value []byte, err error) {
	ns, lock, err := split(in.Lock)
	if err != nil {
		return now, nil, err
	}
	poll, cancel := context.WithTimeout(ctx, leaderWait)
	defer cancel()
	for {
		page, err := lg.Range(ctx, ns, waiters([]byte(lock)), false)
		if err != nil {
			return now, nil, clientError("election", in.Lock, err)
		}
		now, value = wire.ControlLed{}, nil
		if len(page.KVs) > 0 {
			if err := checkHolder(ns, lock, &page.KVs[0]); err != nil {
				return now, nil, err
			}
			now.Revision, now.Version, value = page.KVs[0].Create, page.KVs[0].Mod, page.KVs[0].Value
		}
		if in.Seen == nil || *in.Seen != now.Version {
			return now, value, nil
		}
		if err := lg.waitersChanged(poll, ns, lock+"/", page.Revision+1); err != nil {
			if poll.Err() != nil {
				err = ctx.Err()
			}
			return now, value, clientError("election", in.Lock, err)
		}
	}
}

// waitersChanged blocks until a key under prefix changes, at revision from or later. It also returns if from is compacted.
func (lg *Logs) waitersChanged(ctx context.Context, ns, prefix string, from int64) error {
	w := &Watch{logs: lg, ns: ns, prefix: prefix, news: make(chan struct{}, 1)}
	if err := w.begin(ctx, from); err != nil {
		return err
	}
	defer w.Close()
	for len(w.events) == 0 {
		if err := w.more(ctx); err != nil {
			if errors.Is(err, mvcc.ErrCompacted) {
				return nil // the caller reads the keys as they are
			}
			return err
		}
	}
	return nil
}

// Guard makes a lock protect the keys under a prefix of its namespace. An empty lock removes the guard.
func (lg *Logs) Guard(ctx context.Context, in wire.ControlGuard) error {
	ns, prefix, found := strings.Cut(in.Prefix, "/")
	if !found || ns == "" {
		return mesh.Usage("guard %q: want NS/PREFIX", in.Prefix)
	}
	g := mvcc.Guard{Prefix: []byte(prefix)}
	if in.Lock != "" {
		of, lock, err := split(in.Lock)
		if err != nil {
			return err
		}
		if of != ns {
			return mesh.Usage("guard %q: the lock %q is in another namespace", in.Prefix, in.Lock)
		}
		if strings.HasPrefix(prefix, lock+"/") {
			return &client.Error{
				Code: client.CodeUsage, Fix: "give the lock another name, such as " + ns + "/locks/NAME",
				Message: fmt.Sprintf("guard %q: the lock %q keeps its holder and waiters under its own name, so it cannot guard keys there", in.Prefix, in.Lock),
			}
		}
		g.Lock = []byte(lock)
	}
	r, err := lg.Do(ctx, mvcc.Command{Namespace: ns, Guard: &g})
	return clientError("guard", in.Prefix, errors.Join(err, r.Err))
}

// GuardList returns all guards of a namespace.
func (lg *Logs) GuardList(ctx context.Context, ns string) ([]wire.ControlGuard, error) {
	list := []wire.ControlGuard{}
	for after, more := []byte(nil), true; more; {
		page, rest, err := lg.Guards(ctx, ns, after)
		if err != nil {
			return nil, clientError("guards of", ns, err)
		}
		for _, g := range page {
			list = append(list, wire.ControlGuard{Prefix: ns + "/" + string(g.Prefix), Lock: ns + "/" + string(g.Lock)})
			after = g.Prefix
		}
		more = rest && len(after) > 0
	}
	return list, nil
}

// tokenOf converts a fencing token for a change in namespace ns. The zero token gives nil.
func tokenOf(t client.Token, ns string) (*mvcc.Token, error) {
	if t == (client.Token{}) {
		return nil, nil //nolint:nilnil // most changes have none
	}
	of, lock, err := split(t.Lock)
	if err != nil {
		return nil, fmt.Errorf("token: %w", err)
	}
	if of != ns {
		return nil, mesh.Usage("the token is of lock %q, and that is not in the namespace %q", t.Lock, ns)
	}
	return &mvcc.Token{Lock: []byte(lock), Revision: t.Revision}, nil
}
