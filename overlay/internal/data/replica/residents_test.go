package replica

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"

	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// A namespace that has keys is always named, whether they were written before or after residents has looked at the
// disk, and whatever other keys there are.
func TestResidents(t *testing.T) {
	t.Parallel()
	changes := newChangeLog()
	d, err := disk.Open(t.Context(), "", disk.Options{Engine: disk.Memory, Shards: 4, Logger: slog.New(slog.DiscardHandler), Listener: changes})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	}()
	r := &changes.residents
	random := rand.New(rand.NewPCG(1, 2))
	there := make(map[string]bool)
	put := func(ns, key string) {
		t.Helper()
		rec := recordOf(ns, key, 0)
		shard := store.ShardID(random.IntN(4))
		rec.Position = store.ShardStart(shard, 4)
		if _, err := d.Apply(context.Background(), shard, rec.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
	}
	names := []string{"a", "a.b", "a0", "a-", "b", "ab", "z", "0", "~", "gone"}
	write := func() {
		for i, ns := range names[:9] {
			switch random.IntN(4) {
			case 0:
				put(ns, fmt.Sprint(i))
			case 1:
				put(LargeNamespace, ns+"/key")
			case 2:
				put("", ns+"0") // a key without a namespace, beside those of one
				continue
			default:
				continue
			}
			there[ns] = true
		}
		put(FenceNamespace, "z")
	}
	check := func(when string) {
		t.Helper()
		for _, ns := range names {
			if may := r.may(d, ns); may != there[ns] {
				t.Errorf("%s: %s may have keys: %v, want %v", when, ns, may, there[ns])
			}
		}
	}
	write()
	check("what was on disk")
	write()
	check("what was written since")
	if !r.may(d, "_system") {
		t.Error("a system namespace is ruled out, although nobody remembers those")
	}
	for i := range maxResidents {
		r.add(fmt.Append(nil, "many", i))
	}
	if !r.may(d, "gone") {
		t.Error("a list that is too long rules a namespace out")
	}
}

// After a failed write nobody knows what is on disk, so no namespace is ruled out.
func TestResidentsAfterFailedWrite(t *testing.T) {
	t.Parallel()
	changes := newChangeLog()
	d, err := disk.Open(t.Context(), "", disk.Options{Engine: disk.Memory, Shards: 4, Logger: slog.New(slog.DiscardHandler), Listener: changes})
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := d.Close(); err != nil {
			t.Error(err)
		}
	}()
	if changes.residents.may(d, "a") {
		t.Error("an empty disk has keys")
	}
	changes.Doubt()
	if !changes.residents.may(d, "a") {
		t.Error("a namespace is ruled out after a failed write")
	}
}
