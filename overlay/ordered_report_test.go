package overlay

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// Reports count the keys of ordered namespaces, and name those that have lost their majority.
func TestOrderedReports(t *testing.T) { virtual(t, testOrderedReports) }

func testOrderedReports(t *testing.T) {
	ctx := t.Context()
	cfg := Config{ReplaceAfter: time.Minute, RepairEvery: time.Second}
	nodes := ringOf(t, 3, cfg)
	first := nodes[0]
	before, err := first.Status(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := first.ChangeNamespace(ctx, Namespace{Name: "bank", Class: client.ClassOrdered}, "class"); err != nil {
		t.Fatal(err)
	}
	const keys = 50
	for i := range keys {
		mustPut(t, first, fmt.Sprint("bank/", i), "x")
	}
	for _, n := range nodes {
		wait.Until(t, "all keys are counted", func() error {
			s, err := n.Status(ctx)
			if err == nil && (s.Keys < before.Keys+keys || s.Unavailable != nil) {
				err = fmt.Errorf("%d keys, and %d before; %+v", s.Keys, before.Keys, s.Unavailable)
			}
			return err
		})
	}
	if _, err := first.WaitWell(ctx, nil); err != nil {
		t.Fatal(err)
	}
	peers, err := first.Peers(ctx)
	for _, p := range peers {
		if err != nil || p.PeerReport == nil || p.Keys < keys || p.Lacking != 0 {
			t.Errorf("%+v, %+v, %v", p, p.PeerReport, err)
		}
	}
	nodes[1].Kill()
	nodes[2].Kill()
	wait.Until(t, "the namespace is named", func() error {
		s, err := first.Status(ctx)
		if err == nil && (s.Unavailable == nil || !slices.Equal(s.Unavailable.Ordered, []string{"bank"}) || s.Unavailable.Keys < keys) {
			err = fmt.Errorf("%+v", s.Unavailable)
		}
		return err
	})
	h, err := first.Health(ctx)
	if err != nil || !slices.ContainsFunc(h.Why, func(why string) bool {
		return strings.Contains(why, `ordered namespace "bank" can be neither read nor written`)
	}) {
		t.Errorf("%q, %v", h.Why, err)
	}
}
