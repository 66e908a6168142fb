package overlay

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

func setHistory(t *testing.T, n *Node, ns, history string) {
	t.Helper()
	valueOf(n.ChangeNamespace(t.Context(), Namespace{Name: ns, Class: client.ClassOrdered, History: history}, "class", "history"))(t)
}

// Each namespace keeps as much history as its setting says, and a backup keeps the setting.
func TestHistorySetting(t *testing.T) { virtual(t, testHistorySetting) }

func testHistorySetting(t *testing.T) {
	ctx, n := t.Context(), joinTest(t, nil, Config{Shards: 4})
	n.ordered.Keep.Age = time.Minute
	histories := []string{"auto", "manual", "4m", "20"}
	for _, history := range histories {
		setHistory(t, n, history, history)
	}
	// after writes to each namespace when some time has passed, and returns how far each is compacted then.
	after := func(pause time.Duration, writes int) (compacted [4]int64) {
		time.Sleep(pause)
		for _, ns := range histories {
			for range writes {
				valueOf(n.Put(ctx, ns+"/key", nil))(t)
			}
		}
		time.Sleep(3 * n.ordered.Keep.Every)
		for i, ns := range histories {
			compacted[i] = valueOf(n.ordered.Status(ctx, ns))(t).Compacted
		}
		return compacted
	}
	near := func(got, want [4]int64) bool { // a single revision is not worth a compaction
		return slices.EqualFunc(got[:], want[:], func(got, want int64) bool { return got == want || got == want-1 })
	}
	if got := after(0, 50); !near(got, [4]int64{0, 0, 0, 31}) {
		t.Errorf("at first %q are compacted to %d", histories, got)
	}
	if got := after(2*time.Minute, 5); !near(got, [4]int64{51, 0, 0, 36}) {
		t.Errorf("after two minutes %q are compacted to %d", histories, got)
	}
	if got := after(2*time.Minute, 5); !near(got, [4]int64{56, 0, 51, 41}) {
		t.Errorf("after four minutes %q are compacted to %d", histories, got)
	}
	setHistory(t, n, "manual", "10")
	setHistory(t, n, "auto", "manual")
	if got := after(2*time.Minute, 5); !near(got, [4]int64{56, 56, 56, 46}) {
		t.Errorf("with other settings %q are compacted to %d", histories, got)
	}

	file, _ := backUp(t, n, client.BackupOptions{})
	other := joinTest(t, nil, Config{Shards: 4})
	if _, _, err := other.Restore(ctx, bytes.NewReader(file), client.RestoreOptions{}); err != nil {
		t.Fatal(err)
	}
	if ns := valueOf(other.Namespace(ctx, "4m"))(t); ns.History != "4m" {
		t.Errorf("restored: %+v", ns)
	}
	if _, err := n.SetNamespace(ctx, Namespace{Name: "plain", History: "1h"}); !errors.Is(err, &client.Error{Code: client.CodeWrongClass}) {
		t.Errorf("for plain keys: %v", err)
	}
}

// A history that nobody compacts yields to the quota, and to a full disk.
func TestHistoryYieldsToRoom(t *testing.T) { virtual(t, testHistoryYieldsToRoom) }

func testHistoryYieldsToRoom(t *testing.T) {
	ctx, n := t.Context(), ringWithQuotas(t, 1<<20)[0]
	n.ordered.Keep.Written = 10 << 10
	setHistory(t, n, "app", client.HistoryManual)
	write := func(count int) (kept int64) {
		for range count {
			valueOf(n.Put(ctx, "app/key", make([]byte, 64<<10)))(t)
			time.Sleep(2 * n.ordered.Keep.Every)
		}
		s := valueOf(n.ordered.Status(ctx, "app"))(t)
		return s.Revision - s.Compacted
	}
	if kept := write(10); kept != 11 {
		t.Errorf("%d revisions are kept, though all fit", kept)
	}
	if kept := write(15); kept < 10 || kept > 20 {
		t.Errorf("%d revisions of 64 KiB are kept with a quota of 1 MiB", kept)
	}
	setFree(t, nearlyFull, n)
	time.Sleep(2 * n.ordered.Keep.Every)
	valueOf(n.Delete(ctx, "app/key"))(t)
	wait.For(t, "the history is gone", func() bool {
		s := valueOf(n.ordered.Status(ctx, "app"))(t)
		return s.Compacted == s.Revision
	})
}

// A namespace that begins with a change by a client of etcd keeps its history as etcd does. Others stay as they are.
func TestEtcdKeepsHistory(t *testing.T) { virtual(t, testEtcdKeepsHistory) }

func testEtcdKeepsHistory(t *testing.T) {
	ctx, n := t.Context(), joinTest(t, nil, Config{Shards: 4})
	setHistory(t, n, "new", "")
	setHistory(t, n, "set", "auto")
	setHistory(t, n, "used", "")
	valueOf(n.Put(ctx, "used/key", nil))(t)
	for ns, want := range map[string]string{"new": client.HistoryManual, "set": "auto", "used": ""} {
		c := valueOf(etcdClient(t, serveEtcd(t, n, ns)))(t)
		defer c.Close()
		valueOf(c.Put(ctx, "key", "value"))(t)
		if got := valueOf(n.Namespace(ctx, ns))(t); got.History != want {
			t.Errorf("%+v, want %q", got, want)
		}
	}
}

func TestEtcdProgressInterval(t *testing.T) {
	tier.Real(t) // a watch of etcd's client waits on a global channel, which stops a virtual clock
	t.Parallel()
	n := joinTest(t, nil, Config{Shards: 4})
	setHistory(t, n, "app", "")
	l := clientPort(t)
	defer l.Close()
	if _, err := n.ServeEtcd(l, ClientsConfig{Namespace: "app", ProgressInterval: time.Nanosecond}); err == nil {
		t.Fatal("an interval of 1 ns is taken")
	}
	valueOf(n.ServeEtcd(l, ClientsConfig{Namespace: "app", ProgressInterval: 100 * time.Millisecond}))(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c := valueOf(etcdClient(t, l.Addr().String()))(t)
	defer c.Close()
	if r := <-c.Watch(ctx, "key", clientv3.WithProgressNotify()); !r.IsProgressNotify() {
		t.Errorf("%+v", &r)
	}
}
