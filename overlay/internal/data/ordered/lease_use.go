package ordered

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/chorus-net/chorus/internal/backupfmt/contents"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// LeaseUse is what a backup needs to know about a lease.
type LeaseUse struct {
	Ends    time.Time // the latest time at which its keys expire; zero: it has ended
	locks   bool      // all its keys are named as those of locks are
	session bool      // it is a session of ZooKeeper
}

// UseOfLease describes a lease that has keys at a revision. inTree says that some of them begin as those of ZooKeeper do.
func (lg *Logs) UseOfLease(ctx context.Context, ns string, lease, revision int64, inTree bool) (use LeaseUse, err error) {
	if inTree { // the session's key may be beyond the first keys of the lease
		key := fmt.Appendf(nil, "%s%016x", contents.TreeSessions, lease)
		page, err := lg.Range(ctx, ns, mvcc.Range{Key: key, Revision: revision, KeysOnly: true}, false)
		if err != nil {
			return use, clientError("back up", ns, err)
		}
		use.session = len(page.KVs) == 1 && page.KVs[0].Lease == lease
	}
	_, left, keys, err := lg.TimeToLive(service.WithFirstKeys(ctx), ns, lease)
	if errors.Is(err, mvcc.ErrLeaseNotFound) {
		return use, nil
	}
	use.Ends = time.Now().Add(time.Duration(left+1) * time.Second) // left is rounded down
	use.locks = !slices.ContainsFunc(keys, func(key []byte) bool { return !namesLease(key, lease) })
	return use, err
}

// holderName matches the value that client.Client.Lock gives its key.
var holderName = regexp.MustCompile(`^.+, process \d+ at \S*$`)

// Keeps reports whether a backup copies a key of the lease. It leaves out those of locks and sessions, which last only as long as
// their program. A candidate of an election stays, since it looks like a service that has registered its address.
func (u LeaseUse) Keeps(kv *mvcc.KV) bool {
	lock := u.locks && namesLease(kv.Key, kv.Lease) && (len(kv.Value) == 0 || holderName.Match(kv.Value))
	session := u.session && bytes.HasPrefix(kv.Key, []byte(contents.TreePrefix))
	return !u.Ends.IsZero() && !lock && !session
}

// namesLease reports whether a key ends with a slash and the ID of its lease in hex digits, as the keys of locks and of ZooKeeper's
// sessions do. Only the latter have leading zeros.
func namesLease(key []byte, lease int64) bool {
	name, found := bytes.CutSuffix(key, strconv.AppendInt(nil, lease, 16))
	return found && (bytes.HasSuffix(name, []byte("/")) ||
		bytes.HasPrefix(name, []byte(contents.TreePrefix)) && bytes.HasSuffix(bytes.TrimRight(name, "0"), []byte("/")))
}
