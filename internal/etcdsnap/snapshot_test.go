package etcdsnap

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	bolt "go.etcd.io/bbolt"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// golden returns what etcdctl has saved of an etcd 3.4.23, after two leases, a user, a role, and these changes:
// put a 1, put a 2, put b 1 --lease 7, put gone 1, del gone, compact 4, put last 1, put a 3, del last.
func golden(t testing.TB) []byte {
	b, err := os.ReadFile("testdata/etcd-3.4.db")
	check(t, err)
	return b
}

// read returns all of a file.
func read(t testing.TB, path string, content []byte) (Summary, []mvcc.Lease, []mvcc.Event, error) {
	t.Helper()
	check(t, os.WriteFile(path, content, 0o600))
	f, err := os.Open(path)
	check(t, err)
	defer f.Close()
	s, err := Open(f)
	if err != nil {
		if !errors.Is(err, &client.Error{Code: client.CodeBadBackup}) || client.AsError(err).Fix == "" {
			t.Fatalf("the error has no code or no fix: %v", err)
		}
		return Summary{}, nil, nil, err
	}
	defer s.Close()
	var events []mvcc.Event
	for e, err := range s.Events() {
		check(t, err)
		events = append(events, e)
	}
	return s.Summary, s.leases, events, nil
}

// write returns a database without its hash.
func write(t testing.TB, revision int64, leases []mvcc.Lease, events ...mvcc.Event) []byte {
	t.Helper()
	folder := t.TempDir()
	w, err := NewWriter(folder, revision)
	check(t, err)
	defer w.Close()
	for _, e := range events {
		check(t, w.Add(e))
	}
	file, err := w.Finish(t.Context(), leases)
	check(t, err)
	if names, _ := os.ReadDir(folder); len(names) > 0 {
		t.Errorf("a kill would leave %v", names)
	}
	b, err := io.ReadAll(file)
	check(t, err)
	return b
}

func hashed(db []byte) []byte {
	sum := sha256.Sum256(db)
	return slices.Concat(db, sum[:])
}

func put(key, value string, create, mod, version, lease int64) mvcc.Event {
	return mvcc.Event{KV: mvcc.KV{Key: []byte(key), Value: []byte(value), Create: create, Mod: mod, Version: version, Lease: lease}}
}

func del(key string, mod int64) mvcc.Event {
	return mvcc.Event{Deleted: true, KV: mvcc.KV{Key: []byte(key), Mod: mod}}
}

func TestReadsEtcd(t *testing.T) {
	file, path := golden(t), filepath.Join(t.TempDir(), "db")
	// The file of a server has no hash, and room to grow.
	for _, content := range [][]byte{file, slices.Concat(file[:len(file)-sha256.Size], make([]byte, 8192))} {
		sum, leases, events, err := read(t, path, content)
		check(t, err)
		want := Summary{Revision: 9, Keys: 2, Bytes: 4, Leases: 2, Hashed: len(content) == len(file)}
		want.LeftOut.History, want.LeftOut.Users, want.LeftOut.Roles = 4, 1, 1
		diff := cmp.Diff(want, sum) + cmp.Diff([]mvcc.Lease{{ID: 7, TTL: 600}, {ID: 8, TTL: 900}}, leases) +
			cmp.Diff([]mvcc.Event{put("b", "1", 4, 4, 1, 7), put("a", "3", 2, 8, 3, 0), del("last", 9)}, events)
		if diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
	}
}

// What was written in the order of keys is read in the order of revisions, also if the last revision has no change.
func TestWriteAndRead(t *testing.T) {
	path := filepath.Join(t.TempDir(), "db")
	var added []mvcc.Event
	for i := range 1500 { // several transactions
		added = append(added, put(fmt.Sprintf("%04d", i), strings.Repeat("v", 1+2*i), 2, int64(2+i*7%500), 3, int64(i%2*7)))
	}
	added = append(added, put("large", strings.Repeat("v", mvcc.MaxValue), 2, 2, 1, 0))
	for revision, added := range map[int64][]mvcc.Event{1: nil, 1 << 41: added[:2], 502: append(added, del("z", 502), del("y", 502))} {
		sum, leases, got, err := read(t, path, hashed(write(t, revision, []mvcc.Lease{{ID: 7, TTL: 60}}, added...)))
		check(t, err)
		want := slices.Clone(added)
		slices.SortStableFunc(want, func(a, b mvcc.Event) int { return int(a.KV.Mod - b.KV.Mod) })
		same := slices.EqualFunc(want, got, func(a, b mvcc.Event) bool {
			equal := bytes.Equal(a.KV.Value, b.KV.Value)
			a.KV.Value, b.KV.Value = nil, nil
			return equal && fmt.Sprint(a) == fmt.Sprint(b)
		})
		if !same || sum.Revision != revision || sum.LeftOut.History != 0 || len(leases) != 1 {
			t.Errorf("revision %d: %+v, with %d of %d changes", revision, sum, len(got), len(want))
		}
	}
	if sum, _, got, err := read(t, path, write(t, 2, nil, put("k", "v", 2, 2, 1, 7))); err != nil || sum.LeftOut.Leases != 1 || got[0].KV.Lease != 0 {
		t.Errorf("a key whose lease is missing: %+v, %+v, %v", sum, got, err)
	}
}

func TestBadFiles(t *testing.T) {
	file, path := golden(t), filepath.Join(t.TempDir(), "db")
	changed := func(b []byte, at int, to ...byte) []byte {
		b = slices.Clone(b)
		copy(b[at:], to)
		return b
	}
	var zipped bytes.Buffer
	z := gzip.NewWriter(&zipped)
	z.Write(file)
	check(t, z.Close())
	other, err := bolt.Open(path, 0o600, &bolt.Options{NoSync: true})
	check(t, err)
	foreign, err := os.ReadFile(path)
	check(t, err)
	if _, _, _, err := read(t, path, foreign); err == nil || !strings.Contains(err.Error(), "is running") {
		t.Errorf("a file in use: %v", err)
	}
	check(t, other.Close())

	var many []mvcc.Event
	for i := range int64(200) {
		many = append(many, put(fmt.Sprint(i), strings.Repeat("v", 100), 2+i, 2+i, 1, 0))
	}
	tree, page := write(t, 201, nil, many...), os.Getpagesize()
	branch := 0
	for binary.NativeEndian.Uint16(tree[branch*page+8:]) != branchPage {
		branch++
	}
	circle := changed(tree, branch*page+pageHeader+8, binary.NativeEndian.AppendUint64(nil, uint64(branch))...)

	long := strings.Repeat("k", mvcc.MaxKey+1)
	for _, c := range []struct {
		content []byte
		want    string
	}{
		{nil, "is empty"},
		{[]byte("hello"), "no snapshot of etcd"},
		{zipped.Bytes(), "compressed with gzip"},
		{[]byte("\x08\x96\x01\x12\x90\x02\n\x80\x02" + `{"Root":{"Path":"/","CreatedIndex":0}}`), "format of etcd 2"},
		{foreign, "not that of an etcd"},
		{file[:100], "cut short"},
		{file[:4096], "cut short"},
		{file[:3*4096+sha256.Size], "cut short"},
		{file[:len(file)-4096], "cut short"},
		{file[:len(file)-1], "cut short"},
		{slices.Concat(file, []byte("\n")), "bytes added"},
		{changed(file, len(file)-1, ^file[len(file)-1]), "SHA-256"},
		{changed(file, bytes.LastIndex(file, []byte("last")), 'm'), "SHA-256"},
		{circle, "damaged: page"},
		{hashed(circle), "damaged: page"},
		{write(t, 2, nil, put("k", "v", 3, 2, 1, 0)), "damaged: a change of revision 2"},
		{write(t, 2, nil, put(long, "v", 2, 2, 1, 0)), `key of 8193 bytes that begins with "kkk`},
		{write(t, 2, nil, put("k", strings.Repeat("v", mvcc.MaxValue+1), 2, 2, 1, 0)), `1572865 bytes under the key "k"`},
		{write(t, 1, []mvcc.Lease{{ID: -5, TTL: 60}}), "lease -5"},
	} {
		if _, _, _, err := read(t, path, c.content); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("a file of %d bytes: %v, want %q", len(c.content), err, c.want)
		}
	}
	if _, _, got, err := read(t, path, write(t, 3, nil, put(long, "v", 2, 2, 1, 0), del(long, 3))); err != nil || len(got) > 0 {
		t.Errorf("after a key that is too long was deleted: %d changes, %v", len(got), err)
	}
}

// Whichever byte of a file without a hash is wrong, Open returns.
func TestDamageInside(t *testing.T) {
	file, path := golden(t), filepath.Join(t.TempDir(), "db")
	file = file[:len(file)-sha256.Size]
	refused := 0
	for at := 2 * 4096; at < len(file); at++ {
		if at%4096 > 200 || testing.Short() && at%16 != 8 {
			continue // the headers and elements of pages are at their beginning
		}
		file[at] ^= 1 << (at % 7)
		if _, _, _, err := read(t, path, file); err != nil {
			refused++
		}
		file[at] ^= 1 << (at % 7)
	}
	if refused == 0 {
		t.Error("no damage was noticed")
	}
}

func FuzzOpen(f *testing.F) {
	file := golden(f)
	f.Add(file[:len(file)-sha256.Size])
	f.Fuzz(func(t *testing.T, content []byte) { read(t, filepath.Join(t.TempDir(), "db"), content) })
}
