package table

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
)

// laid returns a table of which each batch was appended at another time, in seconds from now, as the clock of its appender said.
func laid(t *testing.T, size int, times ...int) (*memory, *Tables) {
	t.Helper()
	m := &memory{keys: make(map[string]client.Record)}
	c := peer(t, &mortal{m, -1})
	if _, err := c.Make(t.Context(), "t"); err != nil {
		t.Fatal(err)
	}
	head := tablefmt.Head{Format: tablefmt.HeadFormat, Next: 1}
	r := rand.New(rand.NewPCG(1, 1))
	for _, at := range times {
		text := make([]byte, size)
		for i := range text {
			text[i] = byte('a' + r.IntN(26))
		}
		value := tablefmt.PackBatch(1, [][]byte{fmt.Appendf(nil, `{"x":"%s"}`, text)})
		b := tablefmt.Batch{Last: head.Next, Count: 1, Size: int64(len(value)), At: time.Now().Unix() + int64(at)}
		b.SetKey("t")
		m.put(b.Key, value)
		head.Next, head.Bytes = b.Next(), head.Bytes+b.Size
	}
	m.put("t"+tablefmt.HeadKey, putHead("t", head).Value)
	return m, c
}

// Appenders with wrong clocks keep neither what came after them, nor have it deleted.
func TestTableWrongDates(t *testing.T) {
	t.Parallel()
	const day, year = 24 * 3600, 365 * 24 * 3600
	ahead := make([]int, batchPage+20)
	for i := range ahead {
		ahead[i] = year
	}
	for name, c := range map[string]struct {
		times []int
		first int64 // that is kept for a day
	}{
		"ahead, and then old ones":   {[]int{-3 * day, year, -2 * day, -60, year, -30}, 4},
		"ahead, and then young ones": {[]int{-3 * day, year, -60, -29 * year, -30}, 2},
		"ahead alone":                {[]int{year, year}, 1},
		"many ahead":                 {append(ahead, -2*day, -60), batchPage + 22},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				_, cl := laid(t, 10, c.times...)
				info, err := cl.Keep(t.Context(), "t", client.TableKeep{Age: day * time.Second})
				if err != nil || info.First != c.first {
					t.Errorf("%+v, %v, want the first at %d", info, err, c.first)
				}
			})
		})
	}
	synctest.Test(t, func(t *testing.T) {
		m, c := laid(t, 10, append(ahead, -60)...)
		if err := c.mergeTable(t.Context(), "t"); err != nil {
			t.Fatal(err)
		}
		if inside, _, _, _ := m.tableSize("t"); inside > 2 {
			t.Errorf("%d batches of %d were not merged", inside, len(ahead)+1)
		}
	})
}

// A program dies after it has copied a batch out of the log, and before the log knows. The copy goes with the batch.
func TestTableCopyIsDeleted(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, c := laid(t, 300<<10, -60, -60, -60, -60)
		for range 3 {
			kept, _, err := c.tableKept(t.Context(), "t")
			if err != nil {
				t.Fatal(err)
			}
			list, err := c.batches(t.Context(), "t", max(kept.Moved, kept.First))
			if err != nil {
				t.Fatal(err)
			}
			if _, err := c.keys.Put(t.Context(), list[0].Moved("t"), m.keys[list[0].Key].Value); err != nil { // as moveBatch does
				t.Fatal(err)
			}
			info, err := c.Info(t.Context(), "t")
			if err != nil {
				t.Fatal(err)
			}
			if _, err := c.Keep(t.Context(), "t", client.TableKeep{Size: info.Bytes - 1}); err != nil {
				t.Fatal(err)
			}
			if inside, _, _, stray := m.tableSize("t"); len(stray) > 0 || inside != len(list)-1 {
				t.Fatalf("%d batches of %d, and %v is left", inside, len(list), stray)
			}
		}
	})
}

// Readers learn that events are lost, and where to go on.
func TestTableLostBatch(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, c := laid(t, 300<<10, -60, -60, -60)
		if err := c.mergeTable(t.Context(), "t"); err != nil {
			t.Fatal(err)
		}
		list, err := c.batches(t.Context(), "t", 0)
		if err != nil || string(m.keys[list[1].Key].Value) != string(tablefmt.MovedValue) {
			t.Fatalf("%+v were not moved, %v", list, err)
		}
		delete(m.keys, list[1].Moved("t"))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for _, follow := range []bool{false, true} {
			n := 0
			for _, err := range c.Read(ctx, client.ReadTableSpec{Table: "t", Follow: follow}) {
				if n++; n == 2 && (!errors.Is(err, &client.Error{Code: client.CodeValueDamaged}) || !strings.Contains(client.AsError(err).Fix, "--from 3")) || n == 1 && err != nil {
					t.Errorf("event %d: %v", n, err)
				}
			}
			if n != 2 {
				t.Errorf("%d events", n)
			}
		}
	})
}

// slow is a way to a memory whose first transaction is held up while something else happens.
type slow struct {
	mortal
	meanwhile func()
}

func (s *slow) Txn(ctx context.Context, t client.Txn) (client.TxnResult, error) {
	if f := s.meanwhile; f != nil {
		s.meanwhile = nil
		f()
	}
	return s.mortal.Txn(ctx, t)
}

// Who compacts a table that is deleted meanwhile, and made again, leaves the new one alone.
func TestTableMadeAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, c := laid(t, 10, make([]int, 2*minMerge)...)
		time.Sleep(time.Minute)
		one := client.AppendSpec{Table: "t", Events: [][]byte{[]byte("{}")}}
		err := peer(t, &slow{mortal{m, -1}, func() {
			if err := c.Drop(t.Context(), "t"); err != nil {
				t.Error(err)
			}
			if r, err := c.Append(t.Context(), one); err != nil || r.First != 1 {
				t.Errorf("%+v, %v", r, err)
			}
		}}).mergeTable(t.Context(), "t")
		time.Sleep(time.Minute) // the append compacts the new table, too
		if list := m.list("t/e/", "", 100); err != nil || len(list) != 1 {
			t.Errorf("the new table has %v, %v", list, err)
		}
	})
}

// Who deletes what a table is not to keep leaves the batches alone that another table of that name has moved out of its log.
func TestTableMadeAgainKeepsCopies(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		m, c := laid(t, 300<<10, -60, -60, -60)
		if err := c.mergeTable(t.Context(), "t"); err != nil {
			t.Fatal(err)
		}
		list, err := c.batches(t.Context(), "t", 0)
		if err != nil {
			t.Fatal(err)
		}
		_, before, _, _ := m.tableSize("t")
		if err := c.deleteBatches(t.Context(), "t", list, "that of the other table", list[0].Next()); err != nil {
			t.Fatal(err)
		}
		if _, after, _, _ := m.tableSize("t"); before == 0 || after != before || len(m.list("t"+tablefmt.MovedKey, "", 100)) != before {
			t.Errorf("of %d batches outside of the log %v are left", before, m.list("t"+tablefmt.MovedKey, "", 100))
		}
	})
}

// List are deleted while programs append, compact and die. Whatever is there afterwards is a whole table, and in the end nothing is.
func TestTableDropped(t *testing.T) {
	t.Parallel()
	for seed := range tier.Size[uint64](1, 4) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) { dropTable(t, rand.New(rand.NewPCG(seed, 3))) })
		})
	}
}

func dropTable(t *testing.T, r *rand.Rand) {
	ctx := t.Context()
	m := &memory{keys: make(map[string]client.Record)}
	for range 8 {
		for by := range 3 {
			c, r := peer(t, &mortal{m, 5 + r.IntN(400)}), rand.New(rand.NewPCG(r.Uint64(), 1))
			go func() {
				for n := uint64(1); n < 60; n++ {
					size := 10 << r.IntN(15)
					event := fmt.Appendf(nil, `{"x":"%s"}`, strings.Repeat("x", size))
					if _, err := c.Append(ctx, client.AppendSpec{Table: "t", Sender: fmt.Sprint(by, r.Uint64()), Number: n, Events: [][]byte{event}}); err != nil {
						return
					}
					if c.trimTable(ctx, "t") == nil {
						_ = c.mergeTable(ctx, "t")
					}
					time.Sleep(time.Duration(r.IntN(1000)) * time.Millisecond)
				}
			}()
		}
		for range 3 {
			c, pause := peer(t, &mortal{m, r.IntN(300)}), time.Duration(r.IntN(60))*time.Second
			go func() {
				time.Sleep(pause)
				_ = c.Drop(ctx, "t")
			}()
		}
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		c := peer(t, &mortal{m, -1})
		info, err := c.Make(ctx, "t")
		if err != nil {
			t.Fatal(err)
		}
		next := info.First
		for e, err := range c.Read(ctx, client.ReadTableSpec{Table: "t"}) {
			if err != nil || e.Position != next {
				t.Fatalf("event %d is at %d, %v", next, e.Position, err)
			}
			next++
		}
		if _, _, size, _ := m.tableSize("t"); next != info.Next || size != info.Bytes {
			t.Fatalf("%d events of %d bytes, and %+v", next-info.First, size, info)
		}
	}
	c := peer(t, &mortal{m, -1})
	if err := c.Drop(ctx, "t"); err != nil {
		t.Fatal(err)
	}
	for key := range m.keys {
		t.Errorf("%s is left", key)
	}
	if err := c.Drop(ctx, "t"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("a table that is not there: %v", err)
	}
}
