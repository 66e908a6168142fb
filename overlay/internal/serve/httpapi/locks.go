package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

const (
	defaultLockTTL = 15 * time.Second
	maxLockTTL     = 24 * time.Hour
	maxLockValue   = 64 << 10
)

// The peer keeps nothing for a holder, and renews nothing for it. So a holder that vanishes loses the lock after its time to
// live, and one whose peer fails goes on at another peer.
func lockRoutes() map[string]route {
	return map[string]route{
		"GET /v1/locks":           {roleRead, []string{"namespace", "after"}, listLocks},
		"GET /v1/locks/{lock}":    {roleRead, []string{"seen", "wait"}, getLock},
		"POST /v1/locks/{lock}":   {roleMember, []string{"ttl", "wait"}, postLock},
		"PUT /v1/locks/{lock}":    {roleMember, []string{"lease"}, renewLock},
		"DELETE /v1/locks/{lock}": {roleMember, []string{"lease"}, deleteLock},
	}
}

// postLock takes a lock, or wins an election. The body is the value that others see while the caller holds it.
func postLock(w http.ResponseWriter, r request) error {
	ttl, bad := r.duration("ttl", maxLockTTL)
	wait, err := r.duration("wait", maxWait)
	if err := cmp.Or(bad, err); err != nil {
		return err
	}
	value, err := r.readAll(maxLockValue, "lock")
	if err != nil {
		return err
	}
	ttl = (cmp.Or(ttl, defaultLockTTL) + time.Second - 1).Truncate(time.Second)
	lock, err := r.api.peer.TryElect(r.Context(), r.key, value, client.WithTTL(ttl))
	if errors.Is(err, client.ErrConflict) {
		err = &statusError{http.StatusConflict, &client.Error{Code: client.CodeConflict, Message: err.Error(), Fix: "try again, and wait for it with the parameter wait, such as wait=30s"}}
		if wait > 0 {
			lock, err = r.awaitLock(value, ttl, wait, err)
		}
	}
	if err != nil {
		return err
	}
	lease := lock.Detach()
	if time.Until(lock.Until()) < ttl*9/10 { // the caller counts the time to live from the answer
		err = r.api.peer.RenewLease(r.Context(), lease)
	}
	if err = cmp.Or(err, r.Context().Err()); err != nil {
		_ = r.api.peer.ReleaseLease(context.WithoutCancel(r.Context()), lease) // otherwise it expires
		return err
	}
	return writeJSON(w, http.StatusOK, map[string]any{
		"lock": r.key, "token": lease.Token.String(), "lease": fmt.Sprintf("%x-%x", lease.ID, lease.Token.Revision), "ttl_s": int64(ttl / time.Second),
	})
}

// awaitLock waits in the queue of a lock. It returns the error held if the time passes first.
func (r request) awaitLock(value []byte, ttl, wait time.Duration, held error) (*client.Lock, error) {
	end, err := r.by.waiters.take()
	if err != nil {
		return nil, err
	}
	defer end()
	ctx, cancel := context.WithTimeout(r.Context(), wait)
	defer cancel()
	lock, err := r.api.peer.Elect(ctx, r.key, value, client.WithTTL(ttl))
	if errors.Is(err, context.DeadlineExceeded) {
		err = held
	}
	return lock, err
}

func renewLock(w http.ResponseWriter, r request) error {
	lease, err := r.lease()
	if err != nil {
		return err
	}
	return noContent(w, r.api.peer.RenewLease(r.Context(), lease))
}

func deleteLock(w http.ResponseWriter, r request) error {
	lease, err := r.lease()
	if err == nil { // a renewal checks that the lease is of this lock, which a release does not
		err = r.api.peer.RenewLease(r.Context(), lease)
	}
	if err != nil {
		return err
	}
	return noContent(w, r.api.peer.ReleaseLease(r.Context(), lease))
}

func (r request) lease() (client.Lease, error) {
	l, text := client.Lease{Token: client.Token{Lock: r.key}}, r.query.Get("lease")
	if _, err := fmt.Sscanf(text, "%x-%x", &l.ID, &l.Token.Revision); err != nil {
		return l, usage("send lease of the answer that gave you the lock", "lease: %.40q", text)
	}
	return l, nil
}

// holderDoc tells who holds a lock.
type holderDoc struct {
	Lock     string `json:"lock"`
	Held     bool   `json:"held"`
	Revision int64  `json:"revision"` // of the holder's token; 0 if there is none
	Value    []byte `json:"value,omitempty"`
}

// getLock answers with the holder of a lock. With wait, the answer comes once the holder's revision is no longer the one seen.
func getLock(w http.ResponseWriter, r request) error {
	seen, bad := parseNumber("seen", r.query.Get("seen"))
	wait, err := r.duration("wait", maxWait)
	if err := cmp.Or(bad, err); err != nil {
		return err
	}
	if wait > 0 {
		end, err := r.by.waiters.take()
		if err != nil {
			return err
		}
		defer end()
	}
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	var doc *holderDoc
	for l, err := range r.api.peer.Leaders(ctx, r.key) {
		if err != nil && (doc == nil || ctx.Err() == nil) {
			return err
		} else if err != nil {
			break // the time has passed
		}
		if doc == nil && wait > 0 {
			defer time.AfterFunc(wait, cancel).Stop()
		}
		doc = &holderDoc{r.key, l.Token.Revision != 0, l.Token.Revision, l.Value}
		if wait == 0 || doc.Revision != seen {
			break
		}
	}
	return writeJSON(w, http.StatusOK, doc)
}

// listLocks answers with a page of the locks that are held in a namespace, and their waiters.
func listLocks(w http.ResponseWriter, r request) error {
	ns := r.query.Get("namespace")
	if ns == "" {
		return usage("name one: /v1/locks?namespace=bank", "locks: the request names no namespace")
	}
	after, err := strconv.ParseUint(cmp.Or(r.query.Get("after"), "0"), 16, 64)
	if err != nil {
		return usage("send next of the page before, unchanged", "after: %.40q", r.query.Get("after"))
	}
	page, err := r.api.peer.Locks(r.Context(), ns, after)
	type queueDoc struct {
		holderDoc
		Left    int64    `json:"left_s"`
		Waiting int64    `json:"waiting"`
		Waiters [][]byte `json:"waiters"`
	}
	locks := make([]queueDoc, len(page.Locks))
	for i, q := range page.Locks {
		locks[i] = queueDoc{holderDoc{q.Holder.Token.Lock, true, q.Holder.Token.Revision, q.Holder.Value}, int64(q.Left / time.Second), q.Waiting, [][]byte{}}
		for _, waiter := range q.Waiters {
			locks[i].Waiters = append(locks[i].Waiters, orEmpty(waiter.Value))
		}
	}
	doc := map[string]any{"locks": locks}
	if page.Next != 0 {
		doc["next"] = strconv.FormatUint(page.Next, 16) // JavaScript would round the number
	}
	return respond(w, doc, err)
}
