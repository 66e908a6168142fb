package kv

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

// Scans of all shards at once and of one shard at a time yield the same keys, whatever ends their pages.
// In virtual time no page ends because the machine is slow.
func TestBothWaysToScanAgree(t *testing.T) { synctest.Test(t, testBothWaysToScanAgree) }

func testBothWaysToScanAgree(t *testing.T) {
	kv := openStore(t)
	var want []string
	for i := range 900 {
		rec := store.Record{Namespace: []string{"A", "_hidden", "z"}[i%3], Key: fmt.Sprintf("%03d%s", i, strings.Repeat("k", i)), Tombstone: i%7 == 0}
		rec.Position = store.Route(rec.Namespace, rec.Key)
		if _, err := kv.Write(t.Context(), "", rec, store.LevelQuorum); err != nil {
			t.Fatal(err)
		}
		if i%3 != 1 {
			want = append(want, store.JoinKey(rec.Namespace, rec.Key))
		}
	}
	slices.Sort(want)
	ids := kv.ShardsOfBank(0)
	for name, scan := range map[string]func(wire.KeyRange) keyPage{
		"at once": func(in wire.KeyRange) keyPage {
			p, rest := kv.scanPeers(t.Context(), ids, store.LevelQuorum, in)
			if len(rest) > 0 {
				t.Fatalf("shards %d are left", rest)
			}
			return p
		},
		"one by one": func(in wire.KeyRange) (all keyPage) {
			for _, id := range ids {
				p, err := kv.scanVisible(t.Context(), id, store.LevelQuorum, in)
				if err != nil {
					t.Fatal(err)
				}
				all.join(p)
			}
			return all
		},
	} {
		// The pages end by the bound for a shard, by what the caller wants, and by their bytes.
		for _, in := range []wire.KeyRange{{Page: 3}, {Page: store.MaxPage, Want: 1}, {Page: store.MaxPage}} {
			var got []string
			pages := 0
			in.Hide = "_"
			for more := true; more; pages++ {
				p := scan(in)
				p.merge()
				for _, k := range p.keys {
					got = append(got, k.Entry.Key)
				}
				in.After, more = p.upto, p.upto != ""
			}
			if diff := cmp.Diff(want, got); diff != "" || name == "at once" && pages < 2 {
				t.Errorf("%s, %d of each shard, %d wanted: %d pages (-want +got):\n%s", name, in.Page, in.Want, pages, diff)
			}
		}
	}
}
