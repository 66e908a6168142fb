package disk

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/store"
)

// A scrub passes each value once, in bounded steps, and names the damaged ones of all spaces. It does not believe the cache.
func TestScrub(t *testing.T) {
	t.Parallel()
	eachEngine(t, func(t *testing.T, h *home) {
		s := h.open()
		const records, limit = 100, 4 << 10
		for i := range records {
			shard, b := record(fmt.Sprint("k/", i), 1, strings.Repeat("v", i*i/4))
			h.apply(s, shard, b)
		}
		wait.NoError(t, s.PutMeta(t.Context(), "name", []byte("value")))
		scrub := func() (all Scrubbed) {
			for steps := 1; ; steps++ {
				step, err := s.Scrub(all.Next, limit)
				if err != nil || step.Cost > 2*limit || steps > records {
					t.Fatalf("step %d: %+v, %v", steps, step, err)
				}
				all.Next, all.Values, all.Bytes = step.Next, all.Values+step.Values, all.Bytes+step.Bytes
				all.Damaged, all.Own = append(all.Damaged, step.Damaged...), append(all.Own, step.Own...)
				if step.Next == "" {
					return all
				}
			}
		}
		all := scrub()
		if extra := all.Bytes - s.Totals().Bytes; all.Values <= records || all.Values > records+5 || extra < 0 || extra > 1000 || len(all.Damaged)+len(all.Own) > 0 {
			t.Fatalf("an intact store of %d bytes: %+v", s.Totals().Bytes, all)
		}

		shard := shardFor("k/7")
		h.want(s, "k/7", strings.Repeat("v", 12)) // now it is in the cache
		r := newRequest(putBatch, 0, "", nil)
		for _, key := range []string{recordKey(shard, "k", "7"), promiseKey(3, store.RegisterNamespace, "lock"), plainKey(5, []byte("h")), metaKey("name")} {
			r.batch = append(r.batch, op{key: key, value: []byte("no checksum")})
		}
		ticket, err := s.enqueue(r)
		wait.NoError(t, err)
		_, err = ticket.Wait(t.Context())
		wait.NoError(t, err)
		want := []Doubt{DoubtOf(5, Values, "h"), DoubtOf(3, Promises, store.RegisterNamespace+"/lock"), DoubtOf(shard, Records, "k/7")}
		all = scrub()
		if diff := cmp.Diff(want, all.Damaged); diff != "" || !slices.Equal(all.Own, []string{metaKey("name")}) {
			t.Fatalf("own values %q, and (-want +got):\n%s", all.Own, diff)
		}
		if _, _, err := s.Get(shard, "k", "7"); err == nil {
			t.Error("the cache hides the damaged record")
		}

		_, b := record("k/7", 1, "good")
		h.apply(s, shard, b)
		for i, d := range want {
			if damaged, err := s.IsDamaged(d); err != nil || damaged != (i < 2) || s.Replaced() != 1 {
				t.Errorf("%+v: damaged %v, %v; %d replaced", d, damaged, err, s.Replaced())
			}
		}
	})
}
