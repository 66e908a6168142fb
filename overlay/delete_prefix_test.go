package overlay

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
)

// putEach puts a small value under each key.
func putEach(t *testing.T, n *Node, keys ...string) {
	t.Helper()
	wait.NoError(t, n.mesh.Each(t.Context(), len(keys), func(ctx context.Context, i int) error {
		_, err := n.Put(ctx, keys[i], []byte("v"))
		return err
	}))
}

// All keys under the prefix go, over several pages and on a full disk. Their neighbours, registers and grants stay.
func TestDeletePrefix(t *testing.T) { virtual(t, testDeletePrefix) }

func testDeletePrefix(t *testing.T) {
	n, ctx := joinTest(t, nil, Config{Memory: NewMemory(), Shards: 4}), t.Context()
	own := "@" + n.ID() + "/"
	keys := []string{own + "a", "login", "logs.events/a", "logs2/a", "other/a"}
	for i := range kv.DefaultPage {
		keys = append(keys, fmt.Sprint("logs/", i))
	}
	putEach(t, n, keys...)
	_, errLarge := n.PutStream(ctx, "logs/large", bytes.NewReader(make([]byte, 1<<20)))
	_, errBrief := n.Put(ctx, "logs/brief", nil, WithTTL(time.Hour))
	_, errRegister := n.CompareAndSwap(ctx, "logs/register", 0, []byte("v"))
	_, errGrant := n.Grant(ctx, client.GrantSpec{Peer: n.ID()})
	w, errWatch := n.Watch(ctx, client.WatchSpec{Prefix: "other/"})
	wait.NoError(t, errors.Join(errLarge, errBrief, errRegister, errGrant, errWatch))
	defer func() { _ = w.Close() }()
	setFree(t, nearlyFull, n)

	for _, tt := range []struct {
		spec client.DeletePrefixSpec
		want int64
	}{
		{client.DeletePrefixSpec{Prefix: "logs/", W: All}, kv.DefaultPage + 2},
		{client.DeletePrefixSpec{Prefix: "logs/"}, 0},
		{client.DeletePrefixSpec{Prefix: "logs.events/"}, 1}, // there is no table "logs"
		{client.DeletePrefixSpec{Prefix: "log", AnyNamespace: true}, 2},
		{client.DeletePrefixSpec{Prefix: own}, 1},
		{client.DeletePrefixSpec{Prefix: "other/"}, 1},
	} {
		if deleted, err := n.DeletePrefix(ctx, tt.spec); err != nil || deleted != tt.want {
			t.Errorf("%+v: %d keys, %v; want %d", tt.spec, deleted, err, tt.want)
		}
	}
	if left, err := n.List(ctx, "", "", 0); err != nil || !slices.Equal(left, []string{own + ".writers/" + n.ID()}) {
		t.Errorf("left are %.200q, %v; want the grant", left, err)
	}
	if reg, err := n.ReadRegister(ctx, "logs/register"); err != nil || reg.Version != 1 {
		t.Errorf("the register: %+v, %v", reg, err)
	}
	bounded, cancel := context.WithTimeout(ctx, giveUp)
	defer cancel()
	for seen := false; !seen; {
		e, err := w.Next(bounded)
		wait.NoError(t, err)
		seen = e.Key == "other/a" && e.Kind == "delete"
	}
}

// A prefix that may be a mistake, or that would harm other kinds of state, is refused before any key is deleted.
func TestDeletePrefixRefuses(t *testing.T) { virtual(t, testDeletePrefixRefuses) }

func testDeletePrefixRefuses(t *testing.T) {
	n, ctx := joinTest(t, nil, Config{Memory: NewMemory(), Shards: 4}), t.Context()
	_, err := n.MakeTable(ctx, "clicks")
	wait.NoError(t, err)
	plain := []string{"/a", "cat", "clicks.events/a", "clicks.rows/a", "stream-files/a"}
	putEach(t, n, plain...)
	for _, tt := range []struct {
		prefix string
		wide   bool
		want   client.ErrorCode
	}{
		{"", true, client.CodeUsage},
		{"cat", false, client.CodeUsage},
		{"/", false, client.CodeUsage},
		{"@" + n.ID() + "/.writers/", false, client.CodeUsage},
		{"_ns/", false, client.CodeBadKey},
		{"clicks/", false, client.CodeWrongClass},
		{"c", true, client.CodeWrongClass},
		{"clicks.", true, client.CodeWrongClass},
		{"clicks.events/a", false, client.CodeWrongClass},
		{"clicks.rows/", false, client.CodeWrongClass},
		{"stream-", true, client.CodeWrongClass},
	} {
		if deleted, err := n.DeletePrefix(ctx, client.DeletePrefixSpec{Prefix: tt.prefix, AnyNamespace: tt.wide}); err == nil || client.AsError(err).Code != tt.want || deleted != 0 {
			t.Errorf("%q: %d keys, %v; want code %s", tt.prefix, deleted, err, tt.want)
		}
	}
	_, err = n.DeletePrefix(ctx, client.DeletePrefixSpec{Prefix: "none/", W: "some"})
	wantCode(t, err, client.CodeUsage)
	for _, key := range plain {
		if _, err := n.Get(ctx, key); err != nil {
			t.Errorf("%s: %v", key, err)
		}
	}
}

// A call that fails on the way says why, and how many keys it has deleted.
func TestDeletePrefixTellsHowFar(t *testing.T) { virtual(t, testDeletePrefixTellsHowFar) }

func testDeletePrefixTellsHowFar(t *testing.T) {
	nodes := closedRing(t, 2, gossiping)
	slices.SortFunc(nodes, func(a, b *Node) int { return strings.Compare(a.ID(), b.ID()) })
	first, last := nodes[0], nodes[1]
	// Writes are confirmed by both peers, so the listing finds them wherever the shards are.
	wait.Until(t, "both peers vote", func() error { return onlyVoters(nodes...) })
	for i := range 10 {
		putEach(t, first, fmt.Sprint("@", first.ID(), "/", i))
	}
	putEach(t, last, "@"+last.ID()+"/a")
	deleted, err := first.DeletePrefix(t.Context(), client.DeletePrefixSpec{Prefix: "@", AnyNamespace: true})
	wantCode(t, err, client.CodeNotOwner)
	left, bad := last.List(t.Context(), "@", "", 0)
	if bad != nil || int(deleted)+len(left) != 11 || !strings.Contains(err.Error(), fmt.Sprintf("after %d confirmed", deleted)) {
		t.Errorf("%d keys are deleted and %d left (%v): %v", deleted, len(left), bad, err)
	}
}
