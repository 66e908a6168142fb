package overlay

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// filesBelow returns the contents of the files below a folder, by their paths.
func filesBelow(t *testing.T, dir string) map[string]string {
	files := make(map[string]string)
	wait.NoError(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			files[path] = string(valueOf(os.ReadFile(path))(t))
		}
		return err
	}))
	return files
}

// A ring that has lost its data gets back what is intact in a folder, and keeps all that it has changed or deleted since.
func TestSalvage(t *testing.T) { virtual(t, testSalvage) }

func testSalvage(t *testing.T) {
	if testing.Short() {
		t.Skip("copies a data folder several times")
	}
	ctx, home := t.Context(), t.TempDir()
	old := joinTest(t, nil, Config{Home: home, Shards: 1})
	makeOrdered(t, old, "app")
	for _, key := range []string{"k/lost", "k/changed", "k/deleted", "k/damaged", "k/gone", "app/a", "app/b", "app/z"} {
		valueOf(old.Put(ctx, key, markedValue(key)))(t)
	}
	large := bytes.Repeat([]byte("0123456"), 100_000)
	valueOf(old.PutStream(ctx, "k/large", bytes.NewReader(large)))(t)
	valueOf(old.PutStream(ctx, "k/broken", bytes.NewReader(append(markedValue("k/broken"), large...))))(t)
	for i, key := range []string{"count", "count", "lock"} {
		valueOf(old.SetRegister(ctx, key, uint64(i%2), []byte("old")))(t)
	}
	lost := valueOf(old.Get(ctx, "k/lost"))(t)

	n := joinTest(t, nil, Config{Shards: 1, ReclaimAfter: time.Minute})
	valueOf(n.Put(ctx, "k/gone", []byte("stale")))(t)
	time.Sleep(time.Second)
	valueOf(old.Delete(ctx, "k/gone"))(t)
	valueOf(n.Put(ctx, "k/changed", []byte("new")))(t)
	valueOf(n.Delete(ctx, "k/deleted"))(t)
	for version := range uint64(3) {
		valueOf(n.SetRegister(ctx, "lock", version, []byte("new")))(t)
	}
	wait.NoError(t, n.DeleteRegister(ctx, "lock", 3))
	old.Kill() // so the state of the ordered namespace is behind its log
	wait.NoError(t, old.Close())

	cl, folder := n.control.Client(), filepath.Join(home, bootstrap.DataDir)
	if _, err := Salvage(ctx, cl, folder, client.SalvageOptions{}); !errors.Is(err, &client.Error{Code: client.CodeWrongRing}) {
		t.Errorf("a folder of another ring: %v", err)
	}
	wait.NoError(t, os.Remove(filepath.Join(home, bootstrap.RingFile)))
	for _, key := range []string{"k/damaged", "k/broken"} {
		flipMarked(t, folder, key)
	}
	before := filesBelow(t, folder)

	got := valueOf(Salvage(ctx, cl, folder, client.SalvageOptions{}))(t)
	slices.Sort(got.Unreadable.Names)
	want := client.Salvaged{
		Keys: 2, Deletes: 1, Registers: 1, Chunks: 5, Settings: 1, Kept: 3, Ordered: []string{"app"},
		Incomplete: client.NameList{Count: 1, Names: []string{"k/broken"}},
		Unreadable: client.NameList{Count: 2, Names: []string{"a chunk of a large value in shard 0", `key "k/damaged"`}},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
	if r := valueOf(n.Get(ctx, "k/lost"))(t); r.Version != lost.Version || !bytes.Equal(r.Value, lost.Value) {
		t.Errorf("k/lost has version %s, and had %s", r.Version, lost.Version)
	}
	var read bytes.Buffer
	if valueOf(read.ReadFrom(valueOf(n.GetStream(ctx, "k/large"))(t)))(t); !bytes.Equal(read.Bytes(), large) {
		t.Error("k/large differs")
	}
	keys := valueOf(n.List(ctx, "k/", "", 10))(t)
	registers := valueOf(n.Registers(ctx, "", "", 10))(t)
	if r := valueOf(n.Get(ctx, "k/changed"))(t); string(r.Value) != "new" || strings.Join(keys, " ") != "k/changed k/large k/lost" ||
		len(registers) != 1 || registers[0].Version != 2 {
		t.Errorf("the ring has %q, %+v and %.10q", keys, registers, r.Value)
	}

	// When the ring has forgotten the delete, the key comes back only on demand.
	wait.Within(10*time.Minute).For(t, "the deletes are forgotten", func() bool { return n.replica.Disk.Counts(store.ShardID(0)).Tombstones == 0 })
	if got = valueOf(Salvage(ctx, cl, folder, client.SalvageOptions{}))(t); got.Keys+got.Deletes+got.Chunks > 0 || fmt.Sprint(got.Unsure) != "{2 [k/broken k/deleted]}" {
		t.Errorf("after the horizon: %+v", got)
	}
	if got = valueOf(Salvage(ctx, cl, folder, client.SalvageOptions{Undelete: true, Prefix: "k/del"}))(t); got.Keys != 1 || got.Kept != 0 {
		t.Errorf("with Undelete: %+v", got)
	}
	valueOf(n.Get(ctx, "k/deleted"))(t)

	var file bytes.Buffer
	sum, unreadable, err := SalvageBackup(ctx, &file, folder, client.BackupOptions{})
	if err != nil || sum.Ordered.Keys != 3 || !slices.Equal(sum.Damaged, []string{"k/broken"}) || unreadable.Count != 2 {
		t.Fatalf("a backup: %+v, %+v, %v", sum, unreadable, err)
	}
	_, _, err = n.Restore(ctx, bytes.NewReader(file.Bytes()), client.RestoreOptions{Merge: true, Prefix: "app/"})
	wait.NoError(t, err)
	if r := valueOf(n.Get(ctx, "app/z"))(t); !bytes.Equal(r.Value, markedValue("app/z")) {
		t.Errorf("app/z is %.20q", r.Value)
	}
	if !cmp.Equal(before, filesBelow(t, folder)) {
		t.Error("the folder has changed")
	}
}

// A damaged value of an ordered namespace costs a salvage only its key.
func TestSalvageOrdered(t *testing.T) { virtual(t, testSalvageOrdered) }

func testSalvageOrdered(t *testing.T) {
	ctx, home := t.Context(), t.TempDir()
	n := joinTest(t, nil, Config{Home: home, Shards: 1})
	makeOrdered(t, n, "app")
	for _, key := range []string{"app/a", "app/damaged", "app/z"} {
		valueOf(n.Put(ctx, key, markedValue(key)))(t)
	}
	time.Sleep(time.Minute) // the state is saved meanwhile
	wait.NoError(t, n.Close())
	folder := filepath.Join(home, bootstrap.DataDir)
	flipMarked(t, folder, "app/damaged")
	wait.NoError(t, os.WriteFile(filepath.Join(folder, "FORMAT"), []byte("garbled"), 0o600))
	wait.NoError(t, os.Remove(filepath.Join(folder, "SPARE"))) // as earlier releases have left it
	var file bytes.Buffer
	sum, unreadable, err := SalvageBackup(ctx, &file, folder, client.BackupOptions{})
	if err != nil || sum.Ordered.Keys != 2 || !slices.Contains(unreadable.Names, `key "app/damaged"`) {
		t.Fatalf("%+v, %+v, %v", sum, unreadable, err)
	}
	_, done, err := RestoreHome(ctx, bytes.NewReader(file.Bytes()), RestoreSpec{Home: t.TempDir(), NewRing: "saved"})
	if err != nil || done.Keys != 2 {
		t.Errorf("a new home: %+v, %v", done, err)
	}
}
