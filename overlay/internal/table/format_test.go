package table

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// Golden keys and values: tables that exist must stay readable.
func TestTableFormat(t *testing.T) {
	events := [][]byte{[]byte(`{"a":1}`), []byte(`{"a":2}`)}
	const plain = "01000000000000002a02" + "7b2261223a317d0a" + "7b2261223a327d0a"
	if got := hex.EncodeToString(packBatch(42, events)); got != plain {
		t.Errorf("a batch is written as %s, want %s", got, plain)
	}
	many := bytes.Split(bytes.Repeat([]byte(`{"a":1},`), 20), []byte(","))[:20]
	const packed = "02000000000000002a14" + "a0011c7b2261223a317d0a1108150088"
	for text, want := range map[string][][]byte{plain: events, packed: many} {
		value, err := hex.DecodeString(text)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := parseBatch(value); err != nil || fmt.Sprintf("%s", got) != fmt.Sprintf("%s", want) || markOf(value) != 42 {
			t.Errorf("%s is read as %s, %v", text, got, err)
		}
	}

	b := batch{last: 1234, count: 34, size: 99, at: 1700000000}
	b.name("clicks")
	const key = "clicks/e/0000000000000001234-34-99-1700000000"
	if again, err := parseBatchKey("clicks", b.key); err != nil || b.key != key || again != b {
		t.Errorf("key %s is read as %+v, %v", b.key, again, err)
	}
	if from, behind := batchesFrom("clicks", 1234), batchesFrom("clicks", 1235); from >= key || behind <= key {
		t.Errorf("%s is not between %s and %s", key, from, behind)
	}
	b.merged = true
	b.name("clicks")
	if again, err := parseBatchKey("clicks", b.key); err != nil || b.key != key+"-m" || again != b || b.moved("clicks") != "clicks.events/0000000000000001234-34-99-1700000000-m" {
		t.Errorf("key %s is read as %+v, %v", b.key, again, err)
	}
	const head = `{"format":1,"next":9,"bytes":70,"weight":3}`
	if h, err := parseHead("clicks", []byte(head)); err != nil || string(h.put("clicks").Value) != head {
		t.Errorf("the head is written as %s, %v", h.put("clicks").Value, err)
	}
	for _, bad := range []string{"", "{}", "7", strings.Replace(head, `"format":1`, `"format":2`, 1)} {
		if _, err := parseHead("clicks", []byte(bad)); err == nil {
			t.Errorf("the head %q is accepted", bad)
		}
	}
	const kept = `{"first":3,"gone":50,"full":7,"moved":5,"age":60,"size":1000}`
	if k, err := parseKept("clicks", []byte(kept)); err != nil || string(k.put("clicks").Value) != kept {
		t.Errorf("what is kept is written as %s, %v", k.put("clicks").Value, err)
	}
	const slot = `[{"name":"a","number":7,"first":1,"next":3}]`
	if s, err := parseSenders([]byte(slot)); err != nil || string(s.put("x").Value) != slot {
		t.Errorf("senders are written as %s, %v", s.put("x").Value, err)
	}
}

// Of the senders that share a key, the one that was quiet for longest is forgotten.
func TestTableSenders(t *testing.T) {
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
		var list []batch
		written, appended, full := int64(0), int64(0), 0
		for range 3000 {
			b := batch{size: 1 + r.Int64N(most)}
			appended += b.size
			for list = append(list, b); len(list) > 0; {
				page := list[:min(len(list), batchPage)]
				part, whole := mergeable(page)
				if len(part) == 0 {
					break
				}
				sum := batch{}
				for _, one := range part {
					sum.size += one.size
				}
				if written += sum.size; len(part) > 1 && sum.size > fullBatch {
					t.Fatalf("a batch of %d bytes", sum.size)
				}
				if whole { // those are the first ones
					list, full = list[len(part):], full+1
					continue
				}
				at := len(page) - len(part)
				list = slices.Concat(list[:at], []batch{sum}, list[len(page):])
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

func FuzzBatch(f *testing.F) {
	f.Add(packBatch(1, [][]byte{[]byte("{}")}))
	f.Add(packBatch(1, bytes.Split(bytes.Repeat([]byte("{} "), 99), []byte(" "))[:99]))
	f.Add([]byte("\x02\x00\x00\x00\x00\x00\x00\x00\x00\x01\xff\xff\xff\xff\x7f"))
	f.Fuzz(func(t *testing.T, value []byte) {
		events, err := parseBatch(value)
		if err != nil {
			return
		}
		again, err := parseBatch(packBatch(markOf(value), events))
		if err != nil || len(again) != len(events) || !bytes.Equal(bytes.Join(again, []byte("\n")), bytes.Join(events, []byte("\n"))) {
			t.Errorf("%q becomes %q, %v", events, again, err)
		}
	})
}
