package backup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/blob"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/data/repair/repairtest"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
	"github.com/chorus-net/chorus/store"
)

// openSnapshots returns the part of a peer that is alone in its ring, and votes in all shards.
func openSnapshots(t *testing.T) *Backups {
	t.Helper()
	local := repairtest.Open(t)
	keys := kv.New(local.Mesh, local.Replica, local.Repair)
	if err := keys.Open(); err != nil {
		t.Fatal(err)
	}
	return New(local.Mesh, local.Replica, local.Repair, keys, ordered.New(local.Mesh, local.Replica, local.Repair, keys), blob.New(local.Mesh, local.Replica, keys, blob.ChunkTimes{}), func(string, bool) {})
}

// record returns a record that was written a minute ago.
func record(key, value string) store.Record {
	return store.Record{
		Key: key, Position: store.Route("", key), Value: []byte(value),
		Version: store.Version{Clock: store.ClockAt(time.Now().Add(-time.Minute)), Writer: 1},
	}
}

// apply puts records on the disk of a peer, and returns the shard of the last one.
func apply(t *testing.T, bk *Backups, records ...store.Record) (id store.ShardID) {
	t.Helper()
	for _, r := range records {
		id = store.Shard(r.Position, bk.mesh.Ring.Shards)
		if _, err := bk.replica.Disk.Apply(t.Context(), id, r.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
	}
	return id
}

// inShard returns n keys that belong to a shard, in order.
func inShard(id store.ShardID, shards, n int) (keys []string) {
	for i := 0; len(keys) < n; i++ {
		if k := fmt.Sprintf("k%06d", i); store.Shard(store.Route("", k), shards) == id {
			keys = append(keys, k)
		}
	}
	return keys
}

// keysOf returns the keys of the records in a page.
func keysOf(t *testing.T, page wire.ExportReply) (keys []string) {
	t.Helper()
	for raw, err := range backupfmt.Items(page.Records) {
		if err != nil {
			t.Fatal(err)
		}
		v, err := store.OpenRecord(raw)
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, store.JoinKey(string(v.Namespace()), string(v.Key())))
	}
	return keys
}

// all reads a shard to its end, page by page, and returns the number of pages and the keys in them.
func all(t *testing.T, ask func(after string) (wire.ExportReply, error)) (pages int, keys []string) {
	t.Helper()
	for after := ""; ; {
		page, err := ask(after)
		if err != nil {
			t.Fatal(err)
		}
		pages++
		keys = append(keys, keysOf(t, page)...)
		if !page.More {
			return pages, keys
		}
		if page.After <= after {
			t.Fatalf("a page after %q reaches to %q", after, page.After)
		}
		after = page.After
	}
}

// A shard of several pages is copied whole, by either way: live keys once and in order, and nothing that was
// deleted, has expired, or is a chunk, which comes with its value.
func TestCopyShard(t *testing.T) {
	bk, id := openSnapshots(t), store.ShardID(3)
	keys := inShard(id, bk.mesh.Ring.Shards, 8)
	var records []store.Record
	for _, k := range keys {
		records = append(records, record(k, strings.Repeat("v", exportBytes/4)))
	}
	records[6].Tombstone, records[6].Value = true, nil
	records[7].Expires = time.Now().Add(-time.Second).UnixMilli()
	apply(t, bk, records...)
	chunk := record("", "part of a value")
	for i := 0; store.Shard(chunk.Position, bk.mesh.Ring.Shards) != id; i++ {
		chunk.Namespace, chunk.Key = replica.ChunkNamespace, fmt.Sprintf("%064x", i)
		chunk.Position = store.Route(chunk.Namespace, chunk.Key)
	}
	apply(t, bk, chunk)

	c := bk.replica.Shards.Config(id)
	pages, got := all(t, func(after string) (wire.ExportReply, error) {
		return bk.AskExport(t.Context(), bk.mesh.Self, id, replica.CallOptions{Config: c}, wire.ExportRequest{After: after})
	})
	if diff := cmp.Diff(keys[:6], got); diff != "" || pages < 2 {
		t.Errorf("%d pages of one voter (-want +got):\n%s", pages, diff)
	}
	_, got = all(t, func(after string) (wire.ExportReply, error) { return bk.GatherPage(t.Context(), id, "", after) })
	if diff := cmp.Diff(keys[:6], got); diff != "" {
		t.Errorf("gathered from a quorum (-want +got):\n%s", diff)
	}
	for key, want := range map[string][]string{keys[2]: {keys[2]}, keys[6]: nil, "no such key": nil} {
		page, err := bk.GatherKey(t.Context(), id, key)
		if err != nil || page.More || !cmp.Equal(keysOf(t, page), want) {
			t.Errorf("the record of %q alone: %q, %v", key, keysOf(t, page), err)
		}
	}
}

// A peer that asks for another incarnation of this voter is referred to the present configuration.
func TestServeExport(t *testing.T) {
	bk := openSnapshots(t)
	id := apply(t, bk, record("k", "v"))
	ask := func(incarnation uint64) wire.ExportReply {
		t.Helper()
		q := wire.ExportRequest{Target: store.Target{Incarnation: incarnation}}
		req := &rpc.Request{Header: rpc.Header{Shard: uint32(id), Epoch: bk.replica.Shards.Config(id).Epoch}, Payload: wire.AppendExportRequest(nil, &q)}
		b, err := bk.ServeExport(t.Context(), req)
		if err != nil {
			t.Fatal(err)
		}
		r, err := wire.ParseExportReply(b)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	if r := ask(bk.mesh.Self.Incarnation); r.Status != store.StatusOK || !cmp.Equal(keysOf(t, r), []string{"k"}) {
		t.Errorf("status %v, keys %q", r.Status, keysOf(t, r))
	}
	if r := ask(bk.mesh.Self.Incarnation + 1); r.Status == store.StatusOK || len(r.Records) > 0 {
		t.Errorf("as another incarnation: %+v", r)
	}
}

// A voter whose quorum does not answer cannot tell that it has everything.
func TestExportNeedsQuorum(t *testing.T) {
	bk := openSnapshots(t)
	id := apply(t, bk, record("k", "v"))
	config := store.Config{Epoch: 9, Voters: []store.Voter{bk.mesh.Self, {Peer: "gone", Incarnation: 1}}}
	if err := bk.makeWhole(t.Context(), id, bk.replica.Shards.Config(id)); err != nil {
		t.Errorf("the only voter: %v", err)
	}
	bk.mesh.Group.Close() // so that nobody is asked
	if err := bk.makeWhole(t.Context(), id, config); !errors.Is(err, errPartial) {
		t.Errorf("one of two voters: %v", err)
	}
}

// A page of another peer is refused whole if one of its records cannot be there.
func TestCheckExport(t *testing.T) {
	bk, rec := openSnapshots(t), record("k", "v")
	id := store.Shard(rec.Position, bk.mesh.Ring.Shards)
	good := backupfmt.AppendItem(nil, rec.AppendTo(nil))
	if err := bk.checkExport(id, wire.ExportReply{Records: good}); err != nil {
		t.Error(err)
	}
	for name, c := range map[string]struct {
		id      store.ShardID
		records []byte
	}{
		"of another shard": {(id + 1) % 16, good},
		"cut short":        {id, good[:len(good)-1]},
		"damaged":          {id, append(slices.Clone(good[:len(good)-1]), good[len(good)-1]+1)},
	} {
		if err := bk.checkExport(c.id, wire.ExportReply{Records: c.records}); !errors.Is(err, store.ErrBadPeer) {
			t.Errorf("a record %s: %v", name, err)
		}
	}
}

// A restored record comes back after a delete, and never replaces what was written since the backup.
func TestRestoreRecords(t *testing.T) {
	bk, ctx := openSnapshots(t), t.Context()
	keys := bk.kv
	old := map[string]store.Record{"new": record("new", "old"), "deleted": record("deleted", "old"), "changed": record("changed", "old")}
	apply(t, bk, old["deleted"], old["changed"])
	if _, err := keys.Delete(ctx, "deleted"); err != nil {
		t.Fatal(err)
	}
	if _, err := keys.Put(ctx, "changed", []byte("since")); err != nil {
		t.Fatal(err)
	}
	r := Restoring{N: bk}
	for _, k := range []string{"new", "deleted", "changed"} {
		r.Records = append(r.Records, encodedView(ptr(old[k])))
	}
	if err := r.WriteAll(ctx); err != nil {
		t.Fatal(err)
	}
	if want := (client.Restored{Keys: 2, Kept: 1}); r.Done != want {
		t.Errorf("restored %+v, want %+v", r.Done, want)
	}
	for k, want := range map[string]string{"new": "old", "deleted": "old", "changed": "since"} {
		if rec, err := keys.Get(ctx, k); err != nil || string(rec.Value) != want {
			t.Errorf("%s is %q, %v; want %q", k, rec.Value, err, want)
		}
	}
	if rec, _ := keys.Get(ctx, "new"); rec.Version != old["new"].Version.String() {
		t.Errorf("a record that the ring lacked has version %s, not the one of the backup", rec.Version)
	}
}

func ptr[T any](v T) *T { return &v }

// A register is restored where it has no value, and stays as it is elsewhere.
func TestRestoreRegister(t *testing.T) {
	from, to := openSnapshots(t), openSnapshots(t)
	if _, _, err := from.kv.ChangeRegister(t.Context(), "set", "leader", store.Change{Value: []byte("ada")}, false); err != nil {
		t.Fatal(err)
	}
	full := store.RegisterNamespace + "/leader"
	id := store.Shard(store.Route(store.RegisterNamespace, "leader"), from.mesh.Ring.Shards)
	page, err := from.GatherKey(t.Context(), id, full)
	if err != nil || !cmp.Equal(keysOf(t, page), []string{full}) {
		t.Fatalf("the backup has %q, %v", keysOf(t, page), err)
	}
	for raw := range backupfmt.Items(page.Records) {
		v, err := store.OpenRecord(raw)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range []client.Restored{{Registers: 1}, {Kept: 1}} {
			r := Restoring{N: to}
			if err := r.Register(t.Context(), v); err != nil || r.Done != want {
				t.Errorf("restored %+v, %v; want %+v", r.Done, err, want)
			}
		}
	}
}

// What goes into a new home depends on whether it stays in its ring, and on the prefix.
func TestWanted(t *testing.T) {
	owned := store.NamespaceOf(store.PublicKey{1})
	for _, c := range []struct {
		ns, key       string
		same, renewed bool // in the same ring, in a new one
		prefixed      bool // in the same ring, with the prefix "photos/"
	}{
		{"", "k", true, true, false},
		{"photos", "7", true, true, true},
		{owned, "k", true, false, false}, // signed for the old ring
		{store.RegisterNamespace, "photos/leader", true, true, true},
		{store.RegisterNamespace, durable.Namespace + "/1", true, false, false}, // a job must not go on in two rings
		{durable.Namespace, "1/spec", true, false, false},
		{job.CodeSpace, "module", true, false, false},
		{"_ns", "photos", true, true, true}, // settings
	} {
		for name, want := range map[string]struct {
			spec HomeSpec
			want bool
		}{
			"the same ring": {HomeSpec{}, c.same},
			"a new ring":    {HomeSpec{NewRing: "other"}, c.renewed},
			"a prefix":      {HomeSpec{RestoreOptions: client.RestoreOptions{Prefix: "photos/"}}, c.prefixed},
		} {
			h := homeRestore{spec: want.spec}
			if got := h.wanted(c.ns, c.key); got != want.want {
				t.Errorf("%s: %s/%s is wanted: %v, want %v", name, c.ns, c.key, got, want.want)
			}
		}
	}
}

// writeBackup returns a backup of an open ring with 4 shards, of which it has the given number, and one key.
func writeBackup(t *testing.T, shards int) []byte {
	t.Helper()
	ring, err := bootstrap.NewRing("old", pass.Key{}, 4, 3, 8, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	about, err := ring.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	var file bytes.Buffer
	w, err := backupfmt.NewWriter(&file, nil)
	if err != nil {
		t.Fatal(err)
	}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	info, err := json.Marshal(client.BackupInfo{Ring: ring.Name, RingID: ring.ID.String(), Open: true, Shards: 4})
	must(err)
	must(w.Block(backupfmt.KindInfo, info))
	must(w.Block(backupfmt.KindFile, backupfmt.AppendFile(nil, bootstrap.RingFile, about)))
	for id := range shards {
		c := store.Config{Epoch: 7, Voters: []store.Voter{{Peer: "old", Incarnation: 1}}}
		must(w.Block(backupfmt.KindShard, c.AppendTo(backupfmt.AppendShardNumber(nil, uint16(id)))))
	}
	rec := record("k", "value")
	must(w.Block(backupfmt.KindRecords, backupfmt.AppendItem(backupfmt.AppendShardNumber(nil, uint16(store.Shard(rec.Position, 4))), rec.AppendTo(nil))))
	totals, err := json.Marshal(client.BackupTotals{Keys: 1, Bytes: int64(len(rec.Value))})
	must(err)
	must(w.Close(totals))
	return file.Bytes()
}

// A home is made of a whole backup, or not at all.
func TestRestoreHome(t *testing.T) {
	dir := t.TempDir()
	spec := HomeSpec{Home: dir, NewRing: "new"}
	if _, _, err := RestoreHome(t.Context(), bytes.NewReader(writeBackup(t, 3)), spec); !errors.Is(err, backupfmt.ErrDamaged) {
		t.Errorf("a backup that lacks a shard: %v", err)
	}
	_, done, err := RestoreHome(t.Context(), bytes.NewReader(writeBackup(t, 4)), spec)
	if err != nil || done.Keys != 1 {
		t.Fatalf("restored %+v, %v", done, err)
	}
	home, err := bootstrap.OpenHome(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer home.Close()
	if ring, err := home.Ring(); err != nil || ring.Name != "new" || ring.Shards != 4 {
		t.Errorf("the home is of ring %+v, %v", ring, err)
	}
}

// Shards that share a call come in the order of the request, until the answer is full. The last page may have a sequel.
func TestCopySeveralShards(t *testing.T) {
	bk := openSnapshots(t)
	few, many := inShard(1, bk.mesh.Ring.Shards, 2), inShard(3, bk.mesh.Ring.Shards, 6)
	for _, k := range few {
		apply(t, bk, record(k, "v"))
	}
	for _, k := range many {
		apply(t, bk, record(k, strings.Repeat("v", exportBytes/4)))
	}
	unknown := bk.kv.ShardsOfBank(1)[0]
	pages, from := bk.FirstPages(t.Context(), wire.ExportsRequest{Shards: []store.ShardID{1, unknown, 2, 3, 4}})
	if len(pages) != 4 || from != bk.mesh.Self.Peer {
		t.Fatalf("%d pages from %q", len(pages), from)
	}
	for i, want := range []struct {
		keys        []string
		epoch, more bool
	}{{few, true, false}, {nil, false, false}, {nil, true, false}, {many[:4], true, true}} {
		p := pages[i]
		if diff := cmp.Diff(want.keys, keysOf(t, p)); diff != "" || (p.Config.Epoch > 0) != want.epoch || p.More != want.more || p.More && p.After != many[3] {
			t.Errorf("page %d: epoch %d, more %t after %q (-want +got):\n%s", i, p.Config.Epoch, p.More, p.After, diff)
		}
	}
}
