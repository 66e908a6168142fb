package compare

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// mirror has etcdctl make-mirror copy the keys with a prefix from one server to another, and then their changes.
func mirror(ctx context.Context, t *testing.T, etcdctl, prefix, from, to string) {
	source, target := connect(t, from), connect(t, to)
	put := func(key string) {
		t.Helper()
		if _, err := source.Put(ctx, prefix+key, "of "+key); err != nil {
			t.Fatal(err)
		}
	}
	all := func(c *clientv3.Client) (list []string) {
		t.Helper()
		r, err := c.Get(ctx, prefix, clientv3.WithPrefix())
		if err != nil {
			t.Fatal(err)
		}
		for _, kv := range r.Kvs {
			list = append(list, fmt.Sprintf("%s=%s", kv.Key, kv.Value))
		}
		return list
	}
	awaitEqual := func() {
		t.Helper()
		for want := all(source); !slices.Equal(all(target), want); { // Get fails when ctx ends
			time.Sleep(20 * time.Millisecond)
		}
	}
	for i := range 50 {
		put(fmt.Sprint(i))
	}
	cmd := exec.Command(etcdctl, "--endpoints", from, "make-mirror", "--prefix", prefix, to)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()
	awaitEqual()
	put("later")
	if _, err := source.Delete(ctx, prefix+"1", clientv3.WithPrefix()); err != nil {
		t.Fatal(err)
	}
	awaitEqual()
}
