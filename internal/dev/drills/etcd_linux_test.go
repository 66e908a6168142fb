package drills

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"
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
			return wrongf("%s was not created after the item before it", kv.Key)
		}
		values = append(values, string(kv.Value))
	}
	return hasAll(values, n)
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
		if err == nil && (len(resp.Kvs) != 1 || !bytes.Equal(resp.Kvs[0].Value, largeEtcdValue(i))) {
			return wrongf("item %d is lost, or has bytes that are not its own", i)
		}
		return err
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
		return wrongf("member %d at %s lists %v", resp.Header.MemberId, at.etcdAddr, resp.Members)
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
		return wrongf("a snapshot of %d bytes does not end with its checksum", len(file))
	}
	if len(last.Kvs) > 0 && !bytes.Contains(file, last.Kvs[0].Key) {
		return wrongf("a snapshot lacks the key %s", last.Kvs[0].Key)
	}
	return nil
}
