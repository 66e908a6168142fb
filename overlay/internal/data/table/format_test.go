package table

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/chorus-net/chorus/internal/tablefmt"
)

// Of the senders that share a key, the one that was quiet for longest is forgotten.
func TestTableSenders(t *testing.T) {
	const slot = `[{"name":"a","number":7,"first":1,"next":3}]`
	if s, err := parseSenders([]byte(slot)); err != nil || string(s.put("x").Value) != slot {
		t.Errorf("senders are written as %s, %v", s.put("x").Value, err)
	}
	var s senders
	for i := range slotSenders {
		s = s.with(sender{Name: fmt.Sprint(i), Number: 1})
	}
	s = s.with(sender{Name: "0", Number: 2}).with(sender{Name: "new", Number: 5})
	if len(s) != slotSenders || s.find("0").Number != 2 || s.find("new").Number != 5 || s.find("1").Number != 0 || s.find("2").Number != 1 {
		t.Errorf("%+v", s)
	}
}

// However batches come, merging ends, leaves few of them, and writes each a few times only.
func TestMergeable(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for _, most := range []int64{100, 5_000, 100_000, 300_000} {
		var list []tablefmt.Batch
		written, appended, full := int64(0), int64(0), 0
		for range 3000 {
			b := tablefmt.Batch{Size: 1 + r.Int64N(most)}
			appended += b.Size
			for list = append(list, b); len(list) > 0; {
				page := list[:min(len(list), batchPage)]
				part, whole := mergeable(page)
				if len(part) == 0 {
					break
				}
				sum := tablefmt.Batch{}
				for _, one := range part {
					sum.Size += one.Size
				}
				if written += sum.Size; len(part) > 1 && sum.Size > fullBatch {
					t.Fatalf("a batch of %d bytes", sum.Size)
				}
				if whole { // those are the first ones
					list, full = list[len(part):], full+1
					continue
				}
				at := len(page) - len(part)
				list = slices.Concat(list[:at], []tablefmt.Batch{sum}, list[len(page):])
			}
			if len(list) > 3*minMerge {
				t.Fatalf("%d batches are left", len(list))
			}
		}
		if written > 8*appended || int64(full) > 4*appended/fullBatch+1 {
			t.Errorf("of %d bytes in batches of %d, %d were written, and %d full batches", appended, most, written, full)
		}
	}
}
