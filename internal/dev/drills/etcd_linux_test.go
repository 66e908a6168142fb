package drills

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

	"github.com/chorus-net/chorus/internal/acked"
)

func putEtcd(ctx context.Context, at caller, n int) error {
	_, err := at.etcd.Put(ctx, &etcdserverpb.PutRequest{Key: []byte("items/" + name(n)), Value: []byte(name(n))})
	return err
}

// checkEtcd also checks that the items are in the order of their creation.
func checkEtcd(ctx context.Context, at caller, n int) error {
	resp, err := at.etcd.Range(ctx, &etcdserverpb.RangeRequest{Key: []byte("items/"), RangeEnd: []byte("items0")})
	if err != nil {
		return err
	}
	var values []string
	for i, kv := range resp.Kvs {
		if i > 0 && kv.CreateRevision <= resp.Kvs[i-1].CreateRevision {
			return acked.Wrongf("%s was not created after the item before it", kv.Key)
		}
		values = append(values, string(kv.Value))
	}
	return acked.Sequence(values, n, at.begun())
}

// objects is how many keys the updates replace in turn.
const objects = 8

func objectKey(n int) []byte { return fmt.Append(nil, "objects/", n%objects) }

// objectValue returns the value of item n, of 2 to 8 KiB. It begins with the item's name.
func objectValue(n int) []byte { return append([]byte(name(n)), noise(n, 2<<10+n*997%(6<<10))...) }

// readObject returns the item that the key of item n has at a revision, and the revision of its update. Both are 0 if there is none.
func readObject(ctx context.Context, at caller, n int, revision int64) (item int, mod int64, err error) {
	resp, err := at.etcd.Range(ctx, &etcdserverpb.RangeRequest{Key: objectKey(n), Revision: revision})
	if err != nil || len(resp.Kvs) == 0 {
		return 0, 0, err
	}
	kv := resp.Kvs[0]
	if item, _ = strconv.Atoi(string(kv.Value[:min(len(kv.Value), len(name(0)))])); item%objects != n%objects || !bytes.Equal(kv.Value, objectValue(item)) {
		return 0, 0, acked.Wrongf("%s has %d bytes that are not its own", kv.Key, len(kv.Value))
	}
	return item, kv.ModRevision, nil
}

// updateObject compares a revision and replaces a value, as Kubernetes does. Now and then it compacts the first quarter of the
// revisions. A backup begins anew if its revision is compacted, so with a shorter history a slow one would never end.
func updateObject(ctx context.Context, at caller, n int) error {
	item, mod, err := readObject(ctx, at, n, 0)
	if err != nil || item >= n {
		return err
	}
	resp, err := at.etcd.Txn(ctx, &etcdserverpb.TxnRequest{
		Compare: []*etcdserverpb.Compare{{Key: objectKey(n), Target: etcdserverpb.Compare_MOD, TargetUnion: &etcdserverpb.Compare_ModRevision{ModRevision: mod}}},
		Success: []*etcdserverpb.RequestOp{{Request: &etcdserverpb.RequestOp_RequestPut{RequestPut: &etcdserverpb.PutRequest{Key: objectKey(n), Value: objectValue(n)}}}},
	})
	switch {
	case err != nil:
		return err
	case !resp.Succeeded:
		return errors.New("an earlier call has taken effect meanwhile")
	case n%10 == 0:
		if _, err = at.etcd.Compact(ctx, &etcdserverpb.CompactionRequest{Revision: resp.Header.Revision / 4}); errors.Is(err, rpctypes.ErrGRPCCompacted) {
			return nil // a restore counts the earlier revisions as compacted
		}
	}
	return err
}

// checkObjects checks the last update of each key, and the value that it has replaced, unless that is compacted.
func checkObjects(ctx context.Context, at caller, n int) error {
	for i := max(n-objects+1, 1); i <= n; i++ {
		item, mod, err := readObject(ctx, at, i, 0)
		if err != nil {
			return err
		}
		if err := acked.Number(item, i, at.begun()); err != nil {
			return err
		}
		before, _, err := readObject(ctx, at, i, mod-1)
		if err == nil && before != 0 && before != item-objects { // a restore brings back no earlier values
			return acked.Wrongf("item %d has replaced item %d", item, before)
		} else if err != nil && !errors.Is(err, rpctypes.ErrGRPCCompacted) {
			return err
		}
	}
	return nil
}

// largeEtcdValue returns the value of item n. That of a costly item is just below etcd's limit for a request.
func largeEtcdValue(n int) []byte {
	if costly(n) {
		return noise(n, 1535<<10)
	}
	return noise(n, 16)
}

func putLargeEtcd(ctx context.Context, at caller, n int) error {
	_, err := at.etcd.Put(ctx, &etcdserverpb.PutRequest{Key: []byte("large/" + name(n)), Value: largeEtcdValue(n)})
	return err
}

func checkLargeEtcd(ctx context.Context, at caller, n int) error {
	return each(n, func(i int) error {
		resp, err := at.etcd.Range(ctx, &etcdserverpb.RangeRequest{Key: []byte("large/" + name(i))})
		if err != nil {
			return err
		}
		if len(resp.Kvs) != 1 {
			return acked.Number(len(resp.Kvs), 1, 1)
		}
		return acked.Value(resp.Kvs[0].Value, nil, largeEtcdValue(i))
	})
}

// listMembers checks that the list has the server that answers, at its address, and no server twice. The others may be coming or going.
func listMembers(ctx context.Context, at caller, _ int) error {
	resp, err := at.cluster.MemberList(ctx, &etcdserverpb.MemberListRequest{})
	if err != nil {
		return err
	}
	urls := map[uint64][]string{}
	for _, m := range resp.Members {
		urls[m.ID] = m.ClientURLs
	}
	if len(urls) != len(resp.Members) || !slices.Contains(urls[resp.Header.MemberId], "https://"+at.etcdAddr) {
		return acked.Wrongf("member %d at %s lists %v", resp.Header.MemberId, at.etcdAddr, resp.Members)
	}
	return nil
}

// saveSnapshot takes a snapshot for each costly item. It has to match its checksum, and to have the last key that was written before it.
func saveSnapshot(ctx context.Context, at caller, n int) error {
	if !costly(n) {
		return nil
	}
	last, err := at.etcd.Range(ctx, &etcdserverpb.RangeRequest{
		Key: []byte("items/"), RangeEnd: []byte("items0"), SortOrder: etcdserverpb.RangeRequest_DESCEND, Limit: 1,
	})
	if err != nil {
		return err
	}
	// A peer that takes the leader for lost would send its own replica, which may lack that key.
	ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.MetadataRequireLeaderKey, rpctypes.MetadataHasLeader)
	stream, err := at.maintenance.Snapshot(ctx, &etcdserverpb.SnapshotRequest{})
	var file []byte
	for err == nil {
		var part *etcdserverpb.SnapshotResponse
		part, err = stream.Recv()
		file = append(file, part.GetBlob()...)
	}
	if !errors.Is(err, io.EOF) {
		return err
	}
	if sum := sha256.Sum256(file[:max(len(file)-sha256.Size, 0)]); !bytes.HasSuffix(file, sum[:]) {
		return acked.Wrongf("a snapshot of %d bytes does not end with its checksum", len(file))
	}
	if len(last.Kvs) > 0 && !bytes.Contains(file, last.Kvs[0].Key) {
		return acked.Wrongf("a snapshot lacks the key %s", last.Kvs[0].Key)
	}
	return nil
}
