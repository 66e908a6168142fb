package overlay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
)

const (
	accounts = 400
	balance  = 1000
	// Every eighth account has a photo, so that a backup takes several pages.
	photos = accounts / 8
)

// openBank makes an ordered namespace with accounts, a key with a time to live, a lock and a guard.
func openBank(t *testing.T, n *Node) {
	t.Helper()
	ctx := t.Context()
	if _, err := n.ChangeNamespace(ctx, Namespace{Name: "bank", Class: client.ClassOrdered, Replicas: 2}, "class", "n"); err != nil {
		t.Fatal(err)
	}
	for i := 0; i < accounts; i += 100 {
		var all []Step
		for j := range 100 {
			all = append(all, Step{Do: "put", Key: account(i + j), Value: []byte(strconv.Itoa(balance))})
		}
		for j := 0; j < 100; j += 8 {
			mustPut(t, n, account((i+j)/8*8)+"/photo", string(make([]byte, 16<<10)))
		}
		if r, err := n.Txn(ctx, Txn{Then: all}); err != nil || !r.Succeeded {
			t.Fatal(r, err)
		}
	}
	mustPut(t, n, "bank/session", "x", WithTTL(time.Hour))
	if _, _, err := n.ordered.Lock(ctx, wire.ControlLock{Lock: "bank/door", Lease: 77, TTL: 3600, Do: wire.LockTry}, nil); err != nil {
		t.Fatal(err)
	}
	mustPut(t, n, "bank/vault/gold", "7")
	if err := n.Guard(ctx, "bank/vault/", "bank/key"); err != nil {
		t.Fatal(err)
	}
}

func account(i int) string { return fmt.Sprintf("bank/account/%03d", i) }

// sumOf returns what all accounts have together.
func sumOf(t *testing.T, n *Node) (sum int) {
	t.Helper()
	for i := range accounts {
		rec, err := n.Get(t.Context(), account(i))
		if err != nil {
			t.Fatal(err)
		}
		v, _ := strconv.Atoi(string(rec.Value))
		sum += v
	}
	return sum
}

// move has programs move money between accounts until stop is called.
func move(t *testing.T, nodes []*Node) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	for w, n := range nodes {
		wg.Go(func() {
			for i := w; ctx.Err() == nil; i += 7 {
				from, to := account(i%accounts), account((i*31+1)%accounts)
				a, err1 := n.Get(ctx, from)
				b, err2 := n.Get(ctx, to)
				if from == to || err1 != nil || err2 != nil {
					continue
				}
				x, _ := strconv.Atoi(string(a.Value))
				y, _ := strconv.Atoi(string(b.Value))
				_, err := n.Txn(ctx, Txn{
					If:   []Condition{{Key: from, Version: a.Version}, {Key: to, Version: b.Version}},
					Then: []Step{{Do: "put", Key: from, Value: []byte(strconv.Itoa(x - 1))}, {Do: "put", Key: to, Value: []byte(strconv.Itoa(y + 1))}},
				})
				if err != nil && ctx.Err() == nil {
					t.Errorf("txn: %v", err)
				}
			}
		})
	}
	return func() { cancel(); wg.Wait() }
}

// A backup that is made while transactions go on shows one moment of an ordered namespace: no money is missing. It comes back
// into the ring that it is from, and into a new home, whose revisions go on above the old ones.
func TestOrderedBackup(t *testing.T) { virtual(t, testOrderedBackup) }

func testOrderedBackup(t *testing.T) {
	withDelay(t, time.Millisecond) // or no compaction would become due
	ctx := t.Context()
	nodes := ringWith(t, 3, func(int) Config { return Config{Home: t.TempDir()} })
	first := nodes[0]
	for _, n := range nodes { // compaction is always at the heels of the writers
		n.ordered.Keep.Revisions, n.ordered.Keep.Every = 10, time.Millisecond
	}
	openBank(t, first)
	stop := move(t, nodes)
	var files [][]byte
	for _, n := range nodes {
		file, sum := backUp(t, n, client.BackupOptions{})
		files = append(files, file)
		if o := sum.Ordered; o.Namespaces != 1 || o.Keys != accounts+photos+2 || o.Leased != 1 || o.Revisions["bank"] < 6 || sum.Keys != 0 {
			t.Errorf("the backup has %+v", sum.BackupTotals)
		}
		if told, err := client.CheckBackup(ctx, bytes.NewReader(file), client.RestoreOptions{}); err != nil || told.Ordered.Keys != sum.Ordered.Keys || told.Ordered.Leased != 1 {
			t.Errorf("the file has %+v, %v", told.Ordered, err)
		}
	}
	stop()

	// Into the same ring: what is there is newer, and stays.
	changed, err := first.Put(ctx, account(0), []byte("changed"))
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{account(1), account(2)} {
		if _, err := first.Delete(ctx, key); err != nil {
			t.Fatal(err)
		}
	}
	_, done, err := nodes[1].Restore(ctx, bytes.NewReader(files[0]), client.RestoreOptions{Merge: true})
	if err != nil || done.Keys+done.Kept != accounts+photos+2 || done.Kept < 1 || done.Guarded != 0 {
		t.Errorf("restored %+v, %v", done, err)
	}
	if rec, err := nodes[2].Get(ctx, account(0)); err != nil || rec.Version != changed.Version {
		t.Errorf("a newer key: %+v, %v", rec, err)
	}
	for _, key := range []string{account(1), account(2)} {
		if _, err := nodes[2].Get(ctx, key); err != nil {
			t.Errorf("a key that was deleted since: %v", err)
		}
	}

	// Into a new home, and a new ring.
	last, _ := strconv.ParseInt(changed.Version, 10, 64)
	for i, file := range files {
		home := t.TempDir()
		_, done, err := RestoreHome(ctx, bytes.NewReader(file), RestoreSpec{Home: home, NewRing: "again"})
		if err != nil || done.Keys != accounts+photos+2 {
			t.Fatalf("restored %+v, %v", done, err)
		}
		again, err := Join(ctx, listening(t, Config{Home: home}))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { again.Close() })
		if ns, err := again.Namespace(ctx, "bank"); err != nil || ns.Class != client.ClassOrdered || ns.Replicas != 2 {
			t.Errorf("%+v, %v", ns, err)
		}
		if sum := sumOf(t, again); sum != accounts*balance {
			t.Errorf("backup %d has %d, not %d", i, sum, accounts*balance)
		}
		if _, err := again.Get(ctx, "bank/door/4d"); !errors.Is(err, ErrNotFound) {
			t.Errorf("the key of a lock: %v", err)
		}
		if _, err := again.Put(ctx, "bank/vault/gold", []byte("0")); !errors.Is(err, client.ErrTokenLost) {
			t.Errorf("a put without the guard's lock: %v", err)
		}
		r, err := again.Put(ctx, account(0), []byte("1"))
		if v, _ := strconv.ParseInt(r.Version, 10, 64); err != nil || v <= last {
			t.Errorf("version %s follows %d, %v", r.Version, last, err)
		}
	}
}

// A ring is made anew from a backup, and then the old peer turns up, which has written since. Its ordered namespaces give way: two
// histories cannot become one.
func TestOrderedBackupOutlivesOldPeer(t *testing.T) { virtual(t, testOrderedBackupOutlivesOldPeer) }

func testOrderedBackupOutlivesOldPeer(t *testing.T) {
	ctx := t.Context()
	cfg := listening(t, Config{Home: t.TempDir(), Create: true, Open: true, Shards: 16, SeatAfter: time.Nanosecond, RepairEvery: time.Second})
	old, err := Join(ctx, cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	if _, err := old.ChangeNamespace(ctx, Namespace{Name: "bank", Class: client.ClassOrdered}, "class"); err != nil {
		t.Fatal(err)
	}
	mustPut(t, old, "bank/a", "before")
	file, _ := backUp(t, old, client.BackupOptions{})
	for range 10 {
		mustPut(t, old, "bank/a", "after")
	}
	last, err := old.Get(ctx, "bank/a")
	if err != nil {
		t.Fatal(err)
	}
	if err := old.Close(); err != nil {
		t.Fatal(err)
	}
	home := t.TempDir()
	if _, _, err := RestoreHome(ctx, bytes.NewReader(file), RestoreSpec{Home: home}); err != nil {
		t.Fatal(err)
	}
	n, err := Join(ctx, listening(t, Config{Home: home, SeatAfter: cfg.SeatAfter, RepairEvery: cfg.RepairEvery}))
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	wantValues(t, n, map[string]string{"bank/a": "before"})
	if s, err := n.Status(ctx); err != nil || s.ForcedShards != 0 {
		t.Errorf("a restore counts as force in %d shards, %v", s.ForcedShards, err)
	}
	cfg.Create, cfg.Open, cfg.Peers = false, false, n.Addrs()
	if old, err = Join(ctx, cfg); err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	wait.Until(t, "the old peer has a seat, and all is well", func() error {
		h, err := old.Health(ctx)
		if err == nil && (!h.Well || h.Peers != 2) {
			err = fmt.Errorf("%+v", h)
		}
		return err
	})
	for _, at := range []*Node{old, n} {
		wantValues(t, at, map[string]string{"bank/a": "before"})
		r, err := at.Put(ctx, "bank/a", []byte("before"))
		was, _ := strconv.ParseInt(last.Version, 10, 64)
		if is, _ := strconv.ParseInt(r.Version, 10, 64); err != nil || is <= was {
			t.Errorf("version %s follows %s, %v", r.Version, last.Version, err)
		}
	}
}

// A key whose value is as large as it can be comes back both ways, although a restore has more to say about it.
func TestOrderedBackupOfLargeValues(t *testing.T) { virtual(t, testOrderedBackupOfLargeValues) }

func testOrderedBackupOfLargeValues(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	ctx := t.Context()
	nodes := ringOf(t, 3, Config{})
	first := nodes[0]
	if _, err := first.ChangeNamespace(ctx, Namespace{Name: "bank", Class: client.ClassOrdered}, "class"); err != nil {
		t.Fatal(err)
	}
	put := func(size int) error {
		r, err := first.ordered.Do(ctx, mvcc.Command{Namespace: "bank", Txn: &mvcc.Txn{Then: []mvcc.Op{{Put: &mvcc.Put{Key: []byte("large"), Value: make([]byte, size)}}}}})
		return errors.Join(err, r.Err)
	}
	const size = mvcc.MaxValue
	if err := put(size); err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		file, _ := backUp(t, n, client.BackupOptions{})
		if _, err := n.Delete(ctx, "bank/large"); err != nil {
			t.Fatal(err)
		}
		if _, done, err := n.Restore(ctx, bytes.NewReader(file), client.RestoreOptions{Merge: true}); err != nil || done.Keys != 1 {
			t.Fatalf("restored %+v, %v", done, err)
		}
		if rec, err := n.Get(ctx, "bank/large"); err != nil || len(rec.Value) != size {
			t.Errorf("%d bytes, %v", len(rec.Value), err)
		}
		if _, done, err := RestoreHome(ctx, bytes.NewReader(file), RestoreSpec{Home: t.TempDir(), NewRing: "again"}); err != nil || done.Keys != 1 {
			t.Errorf("restored %+v, %v", done, err)
		}
	}
}

// A namespace that is ordered in the backup, and has plain keys in the ring, is refused by name. All others come back with --prefix.
func TestOrderedBackupMeetsPlainKeys(t *testing.T) { virtual(t, testOrderedBackupMeetsPlainKeys) }

func testOrderedBackupMeetsPlainKeys(t *testing.T) {
	ctx := t.Context()
	from, to := joinTest(t, nil, Config{}), joinTest(t, nil, Config{})
	for _, name := range []string{"bank", "shop"} {
		if _, err := from.ChangeNamespace(ctx, Namespace{Name: name, Class: client.ClassOrdered}, "class"); err != nil {
			t.Fatal(err)
		}
		mustPut(t, from, name+"/a", "ordered")
	}
	mustPut(t, to, "bank/b", "plain")
	file, _ := backUp(t, from, client.BackupOptions{})
	_, _, err := to.Restore(ctx, bytes.NewReader(file), client.RestoreOptions{Merge: true})
	wantCode(t, err, client.CodeWrongClass)
	if _, done, err := to.Restore(ctx, bytes.NewReader(file), client.RestoreOptions{Merge: true, Prefix: "shop/"}); err != nil || done.Keys != 1 {
		t.Errorf("restored %+v, %v", done, err)
	}
	wantValues(t, to, map[string]string{"bank/b": "plain", "shop/a": "ordered"})
	if ns, err := to.Namespace(ctx, "shop"); err != nil || ns.Class != client.ClassOrdered {
		t.Errorf("%+v, %v", ns, err)
	}
	before, err := from.Get(ctx, "shop/a")
	if err != nil {
		t.Fatal(err)
	}
	after, err := to.Get(ctx, "shop/a")
	was, _ := strconv.ParseInt(before.Version, 10, 64)
	if is, _ := strconv.ParseInt(after.Version, 10, 64); err != nil || is <= was {
		t.Errorf("version %s comes after %s, %v", after.Version, before.Version, err)
	}
}
