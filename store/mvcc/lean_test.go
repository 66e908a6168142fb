package mvcc

import (
	"bytes"
	"strings"
	"testing"
)

// A lean machine neither copies a long value nor reads the one that it replaces. Those who ask for that one still get it.
func TestLean(t *testing.T) {
	b := newRealBench(t)
	b.m.Lean()
	first, second := strings.Repeat("1", 1000), strings.Repeat("2", 1000)
	b.txn(put("key", first))
	b.save()
	var res Result
	if n := b.reads(func() { res = b.txn(put("key", second)) }); n != 1 || res.Events[0].Prev != nil {
		t.Errorf("%d reads, and the event has %v", n, res.Events[0].Prev)
	}
	entry, batch, aliased := b.log[1], b.m.Unsaved(), false
	for _, c := range batch.Changes {
		aliased = aliased || c.Key[0] == atValue && &c.Value[0] == &entry[bytes.Index(entry, []byte(second))]
	}
	if !aliased {
		t.Error("no change has the bytes of the entry")
	}
	b.disk.write(batch)
	b.m.Saved(batch)
	if events, _, err := b.m.History("ns", res.Revision, 1); err != nil || string(events[0].Prev.Value) != first {
		t.Errorf("history: %v, %v", events, err)
	}
	for _, what := range []string{"a put", "its duplicate"} {
		res = b.do(Command{ID: RequestID{Client: 1, Seq: 1}, Txn: &Txn{Then: []Op{{Put: &Put{Key: []byte("key"), Prev: true}}}}})
		if prev := res.Responses[0].Prev; len(prev) != 1 || string(prev[0].Value) != second {
			t.Errorf("%s returns %v", what, prev)
		}
	}
}
