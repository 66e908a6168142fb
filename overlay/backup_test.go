package overlay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/member/backup"
	"github.com/chorus-net/chorus/overlay/internal/member/ring"
	"github.com/chorus-net/chorus/overlay/internal/serve/control"
	"github.com/chorus-net/chorus/store"
)

// backUp returns a backup of a node's ring.
func backUp(t *testing.T, n *Node, o client.BackupOptions) ([]byte, client.BackupSummary) {
	t.Helper()
	var file bytes.Buffer
	sum, err := n.Backup(t.Context(), &file, o)
	if err != nil {
		t.Fatal(err)
	}
	if sum.FileBytes != int64(file.Len()) {
		t.Errorf("the summary says %d of %d bytes", sum.FileBytes, file.Len())
	}
	return file.Bytes(), sum
}

func mustPut(t *testing.T, n *Node, key, value string, opts ...PutOption) {
	t.Helper()
	_, err := n.Put(t.Context(), key, []byte(value), opts...)
	wait.NoError(t, err)
}

// wantValues checks what keys say; an empty value stands for none.
func wantValues(t *testing.T, n *Node, want map[string]string) {
	t.Helper()
	got := make(map[string]string)
	for key := range want {
		rec, err := n.Get(t.Context(), key)
		if err != nil && !errors.Is(err, ErrNotFound) {
			t.Error(err)
		}
		got[key] = string(rec.Value)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("keys (-want +got):\n%s", diff)
	}
}

// TestExportAndGather has both ways of reading a shard yield the same, also where a replica lacks records.
func TestExportAndGather(t *testing.T) { virtual(t, testExportAndGather) }

func testExportAndGather(t *testing.T) {
	nodes := ringOf(t, 3, Config{Shards: 4})
	first := nodes[0]
	wait.Until(t, "three replicas", func() error { return alike(nodes, 3) })
	for i := range 50 {
		mustPut(t, first, fmt.Sprintf("key/%02d", i), "value")
	}
	mustPut(t, first, "short", "lived", WithTTL(time.Millisecond))
	wait.Until(t, "it has expired", func() error {
		if _, err := first.Get(t.Context(), "short"); !errors.Is(err, ErrNotFound) {
			return fmt.Errorf("get: %w", err)
		}
		return nil
	})
	if _, err := first.Delete(t.Context(), "key/07"); err != nil {
		t.Fatal(err)
	}
	// Two replicas have what the third one missed.
	rec := store.Record{Key: "missed", Position: store.Route("", "missed"), Version: store.Version{Clock: store.ClockAt(time.Now()), Writer: 1}}
	shard := store.Shard(rec.Position, 4)
	for _, n := range nodes[1:] {
		if _, err := n.replica.Disk.Apply(t.Context(), shard, rec.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
	}
	read := func(page func(id store.ShardID, after string) (wire.ExportReply, error)) (keys []string) {
		for id := range store.ShardID(4) {
			for after, more := "", true; more; {
				r, err := page(id, after)
				if err != nil {
					t.Fatal(err)
				}
				for raw, err := range backupfmt.Items(r.Records) {
					if err != nil {
						t.Fatal(err)
					}
					v, err := store.OpenRecord(raw)
					if err != nil {
						t.Fatal(err)
					}
					keys = append(keys, string(v.Namespace())+"/"+string(v.Key()))
				}
				after, more = r.After, r.More
			}
		}
		slices.Sort(keys)
		return keys
	}
	gathered := read(func(id store.ShardID, after string) (wire.ExportReply, error) {
		return first.backup.GatherPage(t.Context(), id, "", after)
	})
	if len(gathered) != 50 || !slices.Contains(gathered, "/missed") || slices.Contains(gathered, "key/07") {
		t.Errorf("gathered %q", gathered)
	}
	for _, n := range nodes { // the first one lacks a record, and is asked here and from elsewhere
		exported := read(func(id store.ShardID, after string) (wire.ExportReply, error) {
			c := first.replica.Shards.Config(id)
			return n.backup.AskExport(t.Context(), first.mesh.Self, id, replica.CallOptions{Config: c, Push: true}, wire.ExportRequest{After: after})
		})
		if diff := cmp.Diff(gathered, exported); diff != "" {
			t.Errorf("gathered and exported for %s differ (-gathered +exported):\n%s", n.ID(), diff)
		}
	}
}

// TestRestoreMerge brings a backup back into the ring that it is from, which has gone on.
func TestRestoreMerge(t *testing.T) { virtual(t, testRestoreMerge) }

func testRestoreMerge(t *testing.T) {
	n := joinTest(t, nil, Config{ReclaimAfter: 300 * time.Millisecond})
	ctx := t.Context()
	own := "@" + n.ID() + "/mine"
	for _, key := range []string{"same", "changed", "deleted", "other/x", own} {
		mustPut(t, n, key, "old")
	}
	large := bytes.Repeat([]byte("chunk"), 200_000)
	if _, err := n.PutStream(ctx, "film", bytes.NewReader(large)); err != nil {
		t.Fatal(err)
	}
	if _, err := n.CompareAndSwap(ctx, "leader", 0, []byte("ada")); err != nil {
		t.Fatal(err)
	}
	file, sum := backUp(t, n, client.BackupOptions{})
	if sum.Keys != 6 || sum.Large != 1 || sum.Registers != 1 {
		t.Errorf("the backup has %+v", sum.BackupTotals)
	}
	mustPut(t, n, "changed", "new")
	for _, key := range []string{"deleted", own, "film", "other/x"} {
		if _, err := n.Delete(ctx, key); err != nil {
			t.Fatal(err)
		}
	}
	wait.Until(t, "the deleted keys are forgotten", func() error { // and versions as old as theirs are refused
		if _, tombstones := records(n); tombstones != 0 {
			return fmt.Errorf("%d tombstones", tombstones)
		}
		return nil
	})
	_, _, err := n.Restore(ctx, bytes.NewReader(file), client.RestoreOptions{})
	wantCode(t, err, client.CodeRingInUse)

	_, done, err := n.Restore(ctx, bytes.NewReader(file), client.RestoreOptions{Merge: true, Prefix: "o"})
	if want := (client.Restored{Keys: 1}); err != nil || done != want {
		t.Errorf("restored %+v of a prefix, %v; want %+v", done, err, want)
	}
	wantValues(t, n, map[string]string{"other/x": "old", "deleted": "", "changed": "new"})
	_, done, err = n.Restore(ctx, bytes.NewReader(file), client.RestoreOptions{Merge: true})
	if err != nil {
		t.Fatal(err)
	}
	if want := (client.Restored{Keys: 4, Kept: 3}); done != want { // one of those kept is the register
		t.Errorf("restored %+v, want %+v", done, want)
	}
	wantValues(t, n, map[string]string{"same": "old", "changed": "new", "deleted": "old", "other/x": "old", own: "old"})
	if got, err := getAll(t, n, "film"); err != nil || !bytes.Equal(got, large) {
		t.Errorf("the large value came back as %d bytes, %v", len(got), err)
	}
}

// TestRestoreHalfWritten has one replica hold a record already, as after a call that broke off: a quorum gets it.
func TestRestoreHalfWritten(t *testing.T) { virtual(t, testRestoreHalfWritten) }

func testRestoreHalfWritten(t *testing.T) {
	nodes := ringOf(t, 3, Config{Shards: 4})
	first := nodes[0]
	wait.Until(t, "three replicas", func() error { return alike(nodes, 3) })
	rec := store.Record{Key: "k", Position: store.Route("", "k"), Version: store.Version{Clock: store.ClockAt(time.Now()), Writer: 1}}
	shard := store.Shard(rec.Position, 4)
	if _, err := first.replica.Disk.Apply(t.Context(), shard, rec.AppendTo(nil)); err != nil {
		t.Fatal(err)
	}
	r := backup.Restoring{N: first.backup}
	if err := r.Write(t.Context(), rec); err != nil {
		t.Fatal(err)
	}
	if want := (client.Restored{Keys: 1}); r.Done != want {
		t.Errorf("restored %+v, want %+v", r.Done, want)
	}
	holders := 0
	for _, n := range nodes {
		if v, _, err := n.replica.Disk.Get(shard, "", "k"); err == nil && v.Version == rec.Version {
			holders++
		}
	}
	if holders < 2 {
		t.Errorf("%d of 3 replicas have the record", holders)
	}
}

// TestRestoreExpired hands in a record that has expired since it was copied.
func TestRestoreExpired(t *testing.T) { virtual(t, testRestoreExpired) }

func testRestoreExpired(t *testing.T) {
	n := joinTest(t, nil, Config{})
	rec := store.Record{
		Key: "k", Position: store.Route("", "k"), Expires: time.Now().Add(-time.Second).UnixMilli(),
		Version: store.Version{Clock: store.ClockAt(time.Now().Add(-time.Minute)), Writer: 1},
	}
	block := backupfmt.AppendItem(backupfmt.AppendShardNumber(nil, 0), rec.AppendTo(nil))
	done, _, err := control.NewHandlers(t.Context(), n.control).RestoreBlock(t.Context(), wire.ControlRestoreBlock{Kind: uint8(backupfmt.KindRecords)}, block)
	if want := (client.Restored{Expired: 1}); err != nil || done != want {
		t.Errorf("restored %+v, %v; want %+v", done, err, want)
	}
}

// TestBackupTakesAMember has a guest try.
func TestBackupTakesAMember(t *testing.T) { virtual(t, testBackupTakesAMember) }

func testBackupTakesAMember(t *testing.T) {
	g := asGuest(t, closedRing(t, 1, nil)[0], "read", nil)
	_, err := g.Backup(t.Context(), new(bytes.Buffer), client.BackupOptions{})
	wantCode(t, err, client.CodeRefused)
}

// TestRestoreHomes makes homes of a closed ring's backup.
func TestRestoreHomes(t *testing.T) { virtual(t, testRestoreHomes) }

func testRestoreHomes(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	n, err := Join(t.Context(), listening(t, Config{Home: t.TempDir(), Name: "ada", Create: true, Shards: 16}))
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	own := "@" + n.ID() + "/mine"
	mustPut(t, n, "key", "value")
	mustPut(t, n, own, "signed")
	file, sum := backUp(t, n, client.BackupOptions{Passphrase: []byte("secret")})
	if !sum.RingKey || !sum.Encrypted {
		t.Errorf("the backup is %+v", sum)
	}
	o := client.RestoreOptions{Passphrase: func() ([]byte, error) { return []byte("secret"), nil }}
	restored := func(spec RestoreSpec) (*Node, client.Restored) {
		t.Helper()
		spec.Home, spec.RestoreOptions = t.TempDir(), o
		_, done, err := RestoreHome(t.Context(), bytes.NewReader(file), spec)
		if err != nil {
			t.Fatal(err)
		}
		r, err := Join(t.Context(), listening(t, Config{Home: spec.Home}))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { r.Close() })
		return r, done
	}
	_, _, err = RestoreHome(t.Context(), bytes.NewReader(file), RestoreSpec{RestoreOptions: o, Home: t.TempDir()})
	wantCode(t, err, client.CodeRingInUse)

	other, done := restored(RestoreSpec{NewRing: "other"})
	wantValues(t, other, map[string]string{"key": "value", own: ""})
	if other.mesh.Ring.ID == n.mesh.Ring.ID || other.mesh.Ring.Name != "other" || done.Refused != 1 {
		t.Errorf("the new ring is %+v; restored %+v", other.mesh.Ring, done)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}

	again, _ := restored(RestoreSpec{})
	wantValues(t, again, map[string]string{"key": "value", own: "signed"})
	if again.mesh.Ring.ID != n.mesh.Ring.ID || again.ID() == n.ID() || !again.access.Gate.HasRingKey() {
		t.Errorf("peer %s is in ring %+v", again.ID(), again.mesh.Ring)
	}
	friend, err := inClosed(t, again, func(*Config) {})
	if err != nil {
		t.Fatal(err)
	}
	wantValues(t, friend, map[string]string{"key": "value"})
	for _, peer := range []*Node{friend, again} {
		if err := peer.Close(); err != nil {
			t.Fatal(err)
		}
	}

	self, _ := restored(RestoreSpec{Identity: true})
	if self.ID() != n.ID() {
		t.Errorf("the peer is %s, not %s", self.ID(), n.ID())
	}
	mustPut(t, self, own, "signed again")
}

// TestReturningPeerHandsBack restores a ring and then starts the old peer, which wrote after the backup. The shards have one
// voter each. So the old peer has no seat in any, and goes by its old configurations until somebody tells it. What it holds has to
// come back nevertheless.
func TestReturningPeerHandsBack(t *testing.T) { virtual(t, testReturningPeerHandsBack) }

func testReturningPeerHandsBack(t *testing.T) {
	const keys = 100
	cfg := listening(t, Config{Home: t.TempDir(), Create: true, Open: true, Shards: 16, Replicas: 1})
	old, err := Join(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	mustPut(t, old, "changed", "before")
	mustPut(t, old, "deleted", "before")
	if _, err := old.CompareAndSwap(t.Context(), "register", 0, []byte("before")); err != nil {
		t.Fatal(err)
	}
	file, _ := backUp(t, old, client.BackupOptions{})
	want := map[string]string{"changed": "after", "deleted": ""}
	for i := range keys {
		want[fmt.Sprintf("new/%d", i)] = "after"
	}
	for key, value := range want {
		if value != "" {
			mustPut(t, old, key, value)
		}
	}
	if _, err := old.Delete(t.Context(), "deleted"); err != nil {
		t.Fatal(err)
	}
	if _, err := old.CompareAndSwap(t.Context(), "register", 1, []byte("after")); err != nil {
		t.Fatal(err)
	}
	if err := old.Close(); err != nil {
		t.Fatal(err)
	}

	home := t.TempDir()
	if _, _, err := RestoreHome(t.Context(), bytes.NewReader(file), RestoreSpec{Home: home}); err != nil {
		t.Fatal(err)
	}
	n, err := Join(t.Context(), listening(t, Config{Home: home}))
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	wantValues(t, n, map[string]string{"changed": "before", "deleted": "before", "new/0": ""})

	cfg.Create, cfg.Open = false, false
	if old, err = Join(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	defer old.Close()
	n.mesh.Host.AddPeer(old.mesh.Self.Peer, old.mesh.Host.Addrs())
	n.ring.Healer.Try(t.Context(), []chord.PeerID{old.mesh.Self.Peer}, ring.ByMemory)
	for _, at := range []*Node{n, old} {
		wait.Until(t, "all that was written after the backup", func() error {
			for key, value := range want {
				if rec, err := at.Get(t.Context(), key); string(rec.Value) != value || err != nil && !errors.Is(err, ErrNotFound) {
					return fmt.Errorf("%s is %q, %w", key, rec.Value, err)
				}
			}
			return nil
		})
		if reg, err := at.ReadRegister(t.Context(), "register"); err != nil || reg.Version != 2 || string(reg.Value) != "after" {
			t.Errorf("register %+v, %v", reg, err)
		}
	}
	for id := range n.replica.Shards.All() {
		if c := n.replica.Shards.Config(id); len(c.Voters) != 1 || c.Voters[0] != n.mesh.Self {
			t.Errorf("shard %d has voters %v: the old peer has a seat, so that this shows nothing", id, c.Voters)
		}
	}
}

// TestRestoreRefuses hands in files that are no whole backups: nothing is left of a home then.
func TestRestoreRefuses(t *testing.T) { virtual(t, testRestoreRefuses) }

func testRestoreRefuses(t *testing.T) {
	n := joinTest(t, nil, Config{})
	mustPut(t, n, "key", "value")
	file, _ := backUp(t, n, client.BackupOptions{})
	harmed := slices.Clone(file)
	harmed[len(file)/2]++
	home := t.TempDir()
	for name, bad := range map[string][]byte{"cut": file[:len(file)-1], "damaged": harmed, "another file": []byte("hello"), "empty": nil} {
		_, _, err := RestoreHome(t.Context(), bytes.NewReader(bad), RestoreSpec{Home: home, NewRing: "x"})
		if e := client.AsError(err); e == nil || e.Code != client.CodeBadBackup {
			t.Errorf("%s, for a new home: %v", name, err)
		}
		_, _, err = n.Restore(t.Context(), bytes.NewReader(bad), client.RestoreOptions{Merge: true})
		if e := client.AsError(err); e == nil || e.Code != client.CodeBadBackup {
			t.Errorf("%s, for a ring: %v", name, err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	_, _, err := RestoreHome(ctx, bytes.NewReader(file), RestoreSpec{Home: home, NewRing: "x", RestoreOptions: client.RestoreOptions{
		Progress: func(client.BackupProgress) { cancel() },
	}})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("a restore that is interrupted: %v", err)
	}
	if _, _, err := RestoreHome(t.Context(), bytes.NewReader(file), RestoreSpec{Home: home, NewRing: "x"}); err != nil {
		t.Errorf("the home cannot be used after that: %v", err)
	}
	if _, _, err := RestoreHome(t.Context(), bytes.NewReader(file), RestoreSpec{Home: home, NewRing: "x"}); err == nil {
		t.Error("a home was made over one that belongs to a ring")
	}
}

// TestRestoredJobGoesOn backs up a durable job that is half done, and restores it after its ring is gone.
func TestRestoredJobGoesOn(t *testing.T) { virtual(t, testRestoredJobGoesOn) }

func testRestoredJobGoesOn(t *testing.T) {
	const tasks = 8
	var bound, runs atomic.Int64
	bound.Store(tasks / 2)
	cfg := listening(t, Config{
		Home: t.TempDir(), Create: true, Open: true, Shards: 16,
		Workers: tasks, Funcs: []AnyFunc{answering(&bound, &runs)}, ReplaceAfter: time.Second,
	})
	n, err := Join(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	id, err := n.Submit(t.Context(), JobSpec{Code: Code{Func: "answer"}, Inputs: numbered(tasks), Durable: true})
	if err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "half of the results", func() error {
		if job, err := n.Job(t.Context(), id); err != nil || job.Done < tasks/2 {
			return fmt.Errorf("%d done, %w", job.Done, err)
		}
		return nil
	})
	file, _ := backUp(t, n, client.BackupOptions{})
	n.Kill()
	cfg.Home, cfg.Create, cfg.Open = t.TempDir(), false, false
	_, done, err := RestoreHome(t.Context(), bytes.NewReader(file), RestoreSpec{Home: cfg.Home})
	if err != nil || done.Jobs != 1 {
		t.Fatalf("restored %+v, %v", done, err)
	}
	bound.Store(tasks)
	again, err := Join(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	ctx, cancel := context.WithTimeout(t.Context(), giveUp)
	defer cancel()
	job, err := again.Wait(ctx, id)
	if err == nil {
		err = complete(job, tasks)
	}
	if err != nil {
		t.Error(err)
	}
}
