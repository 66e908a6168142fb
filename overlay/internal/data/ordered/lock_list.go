package ordered

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/backupfmt/contents"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// The bounds of a page of locks.
const (
	pageLeases  = 512
	pageLocks   = 64
	leasesAtAGo = 32 // leases that are read at the same time
	pageWaiters = 20 // of each lock
	valueBytes  = 256
)

// Locks does the work of Client.Locks. A namespace keeps no list of its locks. But each holder and waiter has a lease, and a key
// that is named after it. So the leases lead to the locks, however many other keys there are.
func (lg *Logs) Locks(ctx context.Context, ns string, after uint64) (client.LockPage, error) {
	page := client.LockPage{Locks: []client.LockQueue{}}
	leases, err := lg.Leases(ctx, ns)
	if err != nil {
		return page, clientError("locks of", ns, err)
	}
	leases = slices.DeleteFunc(leases, func(id int64) bool { return uint64(id) <= after })
	slices.SortFunc(leases, func(a, b int64) int { return cmp.Compare(uint64(a), uint64(b)) })
	var mu sync.Mutex
	seen := make(map[string]bool)
	for read := 0; read < len(leases); read += leasesAtAGo {
		if read >= pageLeases || len(page.Locks) >= pageLocks {
			page.Next = uint64(leases[read-1])
			break
		}
		some := leases[read:min(read+leasesAtAGo, len(leases))]
		err := lg.mesh.Each(ctx, len(some), func(ctx context.Context, i int) error {
			names, err := lg.locksOf(ctx, ns, some[i])
			for _, name := range names {
				mu.Lock()
				known := seen[name]
				seen[name] = true
				mu.Unlock()
				if known {
					continue
				}
				q, err := lg.queue(ctx, ns, name)
				if err != nil {
					return err
				}
				if q.Holder.Token.Revision != 0 { // otherwise it was released meanwhile
					mu.Lock()
					page.Locks = append(page.Locks, q)
					mu.Unlock()
				}
			}
			return err
		})
		if err != nil {
			return page, clientError("locks of", ns, err)
		}
	}
	slices.SortFunc(page.Locks, func(a, b client.LockQueue) int { return strings.Compare(a.Holder.Token.Lock, b.Holder.Token.Lock) })
	return page, nil
}

// locksOf returns the locks that the owner of a lease holds or waits for.
func (lg *Logs) locksOf(ctx context.Context, ns string, lease int64) (names []string, err error) {
	_, _, keys, err := lg.TimeToLive(service.WithFirstKeys(ctx), ns, lease)
	if errors.Is(err, mvcc.ErrLeaseNotFound) {
		return nil, nil
	}
	for _, key := range keys {
		if namesLease(key, lease) && !bytes.HasPrefix(key, []byte(contents.TreePrefix)) {
			names = append(names, string(key[:bytes.LastIndexByte(key, '/')]))
		}
	}
	return names, err
}

// queue returns the holder of a lock, and its first waiters.
func (lg *Logs) queue(ctx context.Context, ns, name string) (q client.LockQueue, err error) {
	r := waiters([]byte(name))
	r.Limit = 1 + pageWaiters
	page, err := lg.Range(ctx, ns, r, false)
	if err != nil || len(page.KVs) == 0 {
		return q, err
	}
	all := make([]client.Leader, len(page.KVs))
	for i, kv := range page.KVs {
		all[i] = client.Leader{Value: kv.Value[:min(len(kv.Value), valueBytes)], Token: client.Token{Lock: ns + "/" + name, Revision: kv.Create}}
	}
	q = client.LockQueue{Holder: all[0], Waiters: all[1:], Waiting: page.Count - 1}
	if lease := page.KVs[0].Lease; lease != 0 {
		_, left, _, err := lg.TimeToLive(service.WithFirstKeys(ctx), ns, lease)
		if err != nil && !errors.Is(err, mvcc.ErrLeaseNotFound) {
			return q, err
		}
		q.Left = time.Duration(left) * time.Second
	}
	return q, nil
}
