package overlay

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
)

// A backup leaves out the keys of locks and sessions, and none that only looks like one. Leases come back with their IDs.
func TestBackupOfLeases(t *testing.T) { virtual(t, testBackupOfLeases) }

func testBackupOfLeases(t *testing.T) {
	ctx, n := t.Context(), orderedRing(t, 1)[0]
	do := func(c mvcc.Command) {
		t.Helper()
		c.Namespace = "bank"
		wait.NoError(t, valueOf(n.ordered.Do(ctx, c))(t).Err)
	}
	want, leases, omitted := map[string]int64{}, map[int64]bool{}, int64(0)
	put := func(key, value string, lease int64, kept bool) {
		if !leases[lease] {
			do(mvcc.Command{Grant: &mvcc.Lease{ID: lease, TTL: mvcc.MaxTTL}})
		}
		do(mvcc.Command{Txn: &mvcc.Txn{Then: []mvcc.Op{{Put: &mvcc.Put{Key: []byte(key), Value: []byte(value), Lease: lease}}}}})
		if leases[lease] = true; kept {
			want[key] = lease
		} else {
			omitted++
		}
	}
	put("user1", "", 1, true)
	put("day/02", "", 2, true)
	put("ev/4", "", 5, true)
	put("ev/5", "", 5, true)
	put("services/api/a", "10.1.1.1:80", 10, true)
	put("services/db/b", "10.1.1.2:80", 11, true)
	put("config/x", "v", 11, true)
	put("zk/mine", "v", 12, true)
	put("mutex/d", "", 13, false)
	put("other/d", "", 13, false)
	put("zk/s/000000000000000e", "session", 14, false)
	put("beside", "v", 14, true)
	for i := range 80 { // the session's key is not among the first keys of its lease
		put(fmt.Sprintf("zk/n//%08000d", i), "node", 14, false)
	}
	lock := valueOf(n.Lock(ctx, "bank/door", WithTTL(time.Hour)))(t)
	file, sum := backUp(t, n, client.BackupOptions{})
	if sum.Ordered.Leased != omitted+1 {
		t.Errorf("%d keys are left out, want %d", sum.Ordered.Leased, omitted+1)
	}
	wait.NoError(t, lock.Unlock(ctx))
	for id := range leases {
		do(mvcc.Command{Revoke: id})
	}

	_, _, err := n.Restore(ctx, bytes.NewReader(file), client.RestoreOptions{Merge: true})
	wait.NoError(t, err)
	got := map[string]int64{}
	for _, kv := range valueOf(n.ordered.Range(ctx, "bank", wholeNamespace, false))(t).KVs {
		got[string(kv.Key)] = kv.Lease
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("keys and their leases (-want +got):\n%s", diff)
	}
	if l, left, _, err := n.ordered.TimeToLive(ctx, "bank", 1); err != nil || min(l.TTL, left) < mvcc.MaxTTL-3600 {
		t.Errorf("the longest lease has %d of %d s left, %v", left, l.TTL, err)
	}
}
