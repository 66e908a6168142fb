package tablefmt

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// Golden keys and values: tables that exist must stay readable.
func TestTableFormat(t *testing.T) {
	events := [][]byte{[]byte(`{"a":1}`), []byte(`{"a":2}`)}
	const plain = "01000000000000002a02" + "7b2261223a317d0a" + "7b2261223a327d0a"
	if got := hex.EncodeToString(PackBatch(42, events)); got != plain {
		t.Errorf("a batch is written as %s, want %s", got, plain)
	}
	many := bytes.Split(bytes.Repeat([]byte(`{"a":1},`), 20), []byte(","))[:20]
	const packed = "02000000000000002a14" + "a0011c7b2261223a317d0a1108150088"
	for text, want := range map[string][][]byte{plain: events, packed: many} {
		value, err := hex.DecodeString(text)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := ParseBatch(value); err != nil || fmt.Sprintf("%s", got) != fmt.Sprintf("%s", want) || MarkOf(value) != 42 {
			t.Errorf("%s is read as %s, %v", text, got, err)
		}
	}

	b := Batch{Last: 1234, Count: 34, Size: 99, At: 1700000000}
	b.SetKey("clicks")
	const key = "clicks/e/0000000000000001234-34-99-1700000000"
	if again, ok := ParseBatchKey("clicks", b.Key); !ok || b.Key != key || again != b {
		t.Errorf("key %s is read as %+v, %v", b.Key, again, ok)
	}
	if from, behind := BatchesFrom("clicks", 1234), BatchesFrom("clicks", 1235); from >= key || behind <= key {
		t.Errorf("%s is not between %s and %s", key, from, behind)
	}
	b.Merged = true
	b.SetKey("clicks")
	if again, ok := ParseBatchKey("clicks", b.Key); !ok || b.Key != key+"-m" || again != b || b.Moved("clicks") != "clicks.events/0000000000000001234-34-99-1700000000-m" {
		t.Errorf("key %s is read as %+v, %v", b.Key, again, ok)
	}
	for _, stray := range []string{"clicks/e/", "clicks/e/note", "clicks/e/1234-34-99-1700000000", key + "-", "clicks/e/0000000000000000001-2-9-9"} {
		if _, ok := ParseBatchKey("clicks", stray); ok {
			t.Errorf("%s is taken for the key of a batch", stray)
		}
	}
	text := func(v any) string {
		b, err := json.Marshal(v)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	const head = `{"format":1,"next":9,"bytes":70,"weight":3}`
	if h, err := ParseHead([]byte(head)); err != nil || text(h) != head {
		t.Errorf("the head is written as %s, %v", text(h), err)
	}
	for _, bad := range []string{"", "{}", "7", strings.Replace(head, `"format":1`, `"format":2`, 1)} {
		if _, err := ParseHead([]byte(bad)); err == nil {
			t.Errorf("the head %q is accepted", bad)
		}
	}
	const kept = `{"first":3,"gone":50,"full":7,"moved":5,"age":60,"size":1000}`
	if k, err := ParseKept([]byte(kept)); err != nil || text(k) != kept {
		t.Errorf("what is kept is written as %s, %v", text(k), err)
	}
}

func FuzzBatch(f *testing.F) {
	f.Add(PackBatch(1, [][]byte{[]byte("{}")}))
	f.Add(PackBatch(1, bytes.Split(bytes.Repeat([]byte("{} "), 99), []byte(" "))[:99]))
	f.Add([]byte("\x02\x00\x00\x00\x00\x00\x00\x00\x00\x01\xff\xff\xff\xff\x7f"))
	f.Fuzz(func(t *testing.T, value []byte) {
		events, err := ParseBatch(value)
		if err != nil {
			return
		}
		again, err := ParseBatch(PackBatch(MarkOf(value), events))
		if err != nil || len(again) != len(events) || !bytes.Equal(bytes.Join(again, []byte("\n")), bytes.Join(events, []byte("\n"))) {
			t.Errorf("%q becomes %q, %v", events, again, err)
		}
	})
}
