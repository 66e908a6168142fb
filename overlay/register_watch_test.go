package overlay

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// Listing shows the registers that have a value, page by page, and nothing else.
func TestRegistersAreListed(t *testing.T) { virtual(t, testRegistersAreListed) }

func testRegistersAreListed(t *testing.T) {
	nodes := ringOf(t, 3, Config{})
	ctx := t.Context()
	var want []string
	for i := range 70 {
		key := fmt.Sprintf("locks/%02d", i)
		if _, err := nodes[i%3].SetRegister(ctx, key, 0, []byte(key)); err != nil {
			t.Fatal(err)
		}
		if i%5 != 0 {
			want = append(want, key)
		} else if err := nodes[i%3].DeleteRegister(ctx, key, AnyVersion); err != nil {
			t.Fatal(err)
		}
	}
	for _, key := range []string{"lock", "other/1"} {
		if _, err := nodes[0].SetRegister(ctx, key, 0, nil); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := nodes[0].Put(ctx, "locks/plain", nil); err != nil {
		t.Fatal(err)
	}
	list := func(prefix string, limit int) (keys []string) {
		t.Helper()
		for after := ""; ; after = keys[len(keys)-1] {
			page, err := nodes[1].Registers(ctx, prefix, after, limit)
			if err != nil {
				t.Fatal(err)
			}
			if len(page) == 0 {
				return keys
			}
			for _, reg := range page {
				if reg.Version != 1 || strings.HasPrefix(reg.Key, "locks/") && string(reg.Value) != reg.Key {
					t.Errorf("listed as %+v", reg)
				}
				keys = append(keys, reg.Key)
			}
		}
	}
	if got := list("locks/", 25); strings.Join(got, " ") != strings.Join(want, " ") {
		t.Errorf("listed %q, want %q", got, want)
	}
	if got := list("", 0); len(got) != len(want)+2 || got[0] != "lock" {
		t.Errorf("all: %q", got)
	}
	large := bytes.Repeat([]byte("v"), store.MaxRegister)
	for i := range 12 {
		if _, err := nodes[0].SetRegister(ctx, fmt.Sprintf("wide/%02d", i), 0, large); err != nil {
			t.Fatal(err)
		}
	}
	if page, err := nodes[0].Registers(ctx, "wide/", "", 0); err != nil || len(page) != 12 {
		t.Errorf("large ones: %d, %v", len(page), err)
	}
}

// A watch of registers tells the newest state of each, deletions and expiry included, while
// voters come and go; one of keys tells nothing of them.
func TestWatchRegisters(t *testing.T) {
	if testing.Short() {
		t.Skip("takes ten seconds or more under the race detector")
	}
	virtual(t, testWatchRegisters)
}

func testWatchRegisters(t *testing.T) {
	cfg := Config{RepairEvery: time.Hour, ReplaceAfter: time.Second}
	nodes := ringOf(t, 3, cfg)
	ctx := t.Context()
	set := func(key, value string, opts ...PutOption) {
		t.Helper()
		if _, err := nodes[0].Update(ctx, key, func([]byte, bool) ([]byte, error) { return []byte(value), nil }, opts...); err != nil {
			t.Fatal(err)
		}
	}
	for _, key := range []string{"w/there", "w/gone", "other"} {
		set(key, "before")
	}
	if err := nodes[0].DeleteRegister(ctx, "w/gone", AnyVersion); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Second) // a watch would show the delete if its voter got that late
	watch := func(spec client.WatchSpec) *Watch {
		t.Helper()
		w, err := nodes[1].Watch(ctx, spec)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = w.Close() })
		return w
	}
	keys := watch(client.WatchSpec{})
	w := watch(client.WatchSpec{Prefix: "w/", Registers: true, Existing: true})
	next := func(want string) {
		t.Helper()
		ctx, cancel := context.WithTimeout(ctx, giveUp)
		defer cancel()
		for {
			e, err := w.Next(ctx)
			if err != nil {
				t.Fatalf("waiting for %s: %v", want, err)
			}
			got := e.Kind + " " + e.Key
			if e.Register != nil && e.Kind == client.EventPut {
				got += " " + string(e.Register.Value)
			}
			if got == want {
				return
			}
			if e.Kind != client.EventResync { // what was told may show again
				t.Logf("%s, before %s", got, want)
			}
			if strings.Contains(got, "gone") && !strings.Contains(want, "gone") {
				t.Errorf("told of what was never there: %s", got)
			}
		}
	}
	next("put w/there before")
	set("w/there", "one")
	next("put w/there one")
	set("w/short", "lives", WithTTL(300*time.Millisecond))
	next("put w/short lives")
	next("delete w/short")
	if err := nodes[2].DeleteRegister(ctx, "w/there", AnyVersion); err != nil {
		t.Fatal(err)
	}
	next("delete w/there")
	nodes = append(nodes, joinTest(t, nodes[0], cfg), joinTest(t, nodes[0], cfg))
	for i := range 20 {
		key := fmt.Sprintf("w/%d", i)
		set(key, "moved")
		next("put " + key + " moved")
	}
	if _, err := nodes[0].Put(ctx, "plain", nil); err != nil {
		t.Fatal(err)
	}
	e, err := keys.Next(ctx)
	for err == nil && e.Kind == client.EventResync { // shards have moved
		e, err = keys.Next(ctx)
	}
	if err != nil || e.Key != "plain" {
		t.Errorf("a watch of keys tells %+v, %v", e, err)
	}
	if err := w.Close(); err != nil {
		t.Error(err)
	}
	if _, err := w.Next(ctx); codeOf(err) != "stopping" {
		t.Errorf("closed, it says %v", err)
	}
}
