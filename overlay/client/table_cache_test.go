package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/chorus-net/chorus/internal/tablefmt"
)

// countedTable is a table in memory that counts the events that are read.
type countedTable struct {
	TableSource
	head    tablefmt.Head
	first   int64
	events  [][]byte // from position 1 on
	fetched int
}

func (c *countedTable) add(n, padding int) {
	for range n {
		e := fmt.Appendf(nil, `{"n":%d,"x":"%s"}`, len(c.events), strings.Repeat("x", padding))
		c.events, c.head.Sum, c.head.Next = append(c.events, e), c.head.Sum.With(e), c.head.Next+1
	}
}

func (c *countedTable) TableInfo(_ context.Context, name string) (TableInfo, error) {
	return TableInfo{Name: name, First: c.first, Next: c.head.Next}, nil
}

func (c *countedTable) GetStream(ctx context.Context, _ string, _ ...GetOption) (*Stream, error) {
	value, err := json.Marshal(c.head)
	return NewStream(ctx, Record{Value: value, Size: int64(len(value))}), err
}

func (c *countedTable) ReadTable(_ context.Context, s ReadTableSpec) iter.Seq2[TableEvent, error] {
	return func(yield func(TableEvent, error) bool) {
		for at := s.From; at < c.head.Next; at++ {
			if c.fetched++; !yield(TableEvent{Position: at, Data: c.events[at-1]}, nil) {
				return
			}
		}
	}
}

// cache updates the copy, checks it against the table, and returns its pieces and how many events were fetched.
func (c *countedTable) cache(t *testing.T, folder string) (pieces []string, fetched int) {
	t.Helper()
	c.fetched = 0
	first, pieces, err := CacheEvents(t.Context(), c, "clicks", folder)
	if err != nil || first != c.first {
		t.Fatal(first, err)
	}
	z, _ := zstd.NewReader(nil)
	defer z.Close()
	var got []byte
	for _, file := range pieces {
		packed, err := os.ReadFile(file)
		if err == nil {
			got, err = z.DecodeAll(packed, got)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if want := append(bytes.Join(c.events[c.first-1:], []byte("\n")), '\n'); !bytes.Equal(got, want) {
		t.Fatalf("the copy has %d bytes, and differs from the table's %d", len(got), len(want))
	}
	return pieces, c.fetched
}

func TestCacheEventsFetchesWhatIsMissing(t *testing.T) {
	folder, table := t.TempDir(), &countedTable{head: tablefmt.Head{Format: 1, Next: 1, ID: 7}, first: 1}
	step := func(what string, want int) []string {
		t.Helper()
		pieces, fetched := table.cache(t, folder)
		if fetched != want {
			t.Errorf("%s: %d events were fetched, want %d", what, fetched, want)
		}
		return pieces
	}
	table.add(20, pieceBytes/16)
	step("the first time", 20)
	step("nothing is new", 0)
	restored := *table
	table.add(1, 1)
	pieces := step("one more event", 1)
	if err := os.Remove(pieces[1]); err != nil {
		t.Fatal(err)
	}
	step("a piece was deleted", 4)
	table.first = 15
	step("the first events are gone", 2)

	restored.events, restored.first = slices.Clip(restored.events), 15
	table = &restored
	table.add(2, 2)
	step("a backup was restored, and got other events", 1+8)

	table.head.ID = 0
	before := step("an earlier release has appended", 8)
	if again := step("and nothing since", 8); !slices.Equal(again, before) {
		t.Errorf("the same events are in %v, and were in %v", again, before)
	}
}

// A query after each event leaves few pieces, and fetches each event a few times only.
func TestCacheEventsJoinsSmallPieces(t *testing.T) {
	folder, table := t.TempDir(), &countedTable{head: tablefmt.Head{Format: 1, Next: 1, ID: 7}, first: 1}
	table.add(1000, 1)
	table.cache(t, folder)
	const queries = 3 * smallPieces
	all := 0
	for range queries {
		table.add(1, 1)
		pieces, fetched := table.cache(t, folder)
		if all += fetched; len(pieces) > smallPieces+4 {
			t.Fatalf("%d pieces", len(pieces))
		}
	}
	if all > 4*queries {
		t.Errorf("%d new events were fetched %d times", queries, all)
	}
}
