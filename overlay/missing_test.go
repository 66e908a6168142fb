package overlay_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

// What lacks a majority is refused soon, by an error that names who is missing, however that peer went: in
// virtual time, so that a busy machine changes nothing.
func TestRefusalsNameWhoIsMissing(t *testing.T) {
	t.Parallel()
	for how, end := range map[string]func(*overlaytest.Ring, *overlay.Node){
		"closed": func(_ *overlaytest.Ring, n *overlay.Node) { n.Close() },
		"killed": func(_ *overlaytest.Ring, n *overlay.Node) { n.Kill() },
		"silent": func(r *overlaytest.Ring, n *overlay.Node) { r.Cut(n) },
	} {
		t.Run(how, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				ring := overlaytest.Start(t, 2)
				a, b := ring.Nodes()[0], ring.Nodes()[1]
				if _, err := a.Put(t.Context(), "k", []byte("v")); err != nil {
					t.Fatal(err)
				}
				end(ring, b)
				if how == "silent" {
					ring.Settle() // until the ring has noticed
				}
				for range 20 {
					refused(t, "get", b, func() error { _, err := a.Get(t.Context(), "k"); return err })
					refused(t, "put", b, func() error { _, err := a.Put(t.Context(), "k", nil); return err })
					refused(t, "register", b, func() error { _, err := a.ReadRegister(t.Context(), "k"); return err })
					time.Sleep(time.Second)
				}
			})
		})
	}
}

func refused(t *testing.T, what string, missing *overlay.Node, call func() error) {
	t.Helper()
	began := time.Now()
	err := call()
	if !errors.Is(err, overlay.ErrQuorum) || !strings.Contains(err.Error(), missing.Name()) {
		t.Errorf("%s: %v", what, err)
	}
	if took := time.Since(began); took >= 2*time.Second {
		t.Errorf("%s: refused after %v: %v", what, took, err)
	}
}

// A peer that is restarted while the settings of namespaces have lost their quorum reads and writes the keys that
// have theirs, as does one that runs on.
func TestKeysWithoutTheirSettings(t *testing.T) {
	t.Parallel()
	bubble.Run(t, func(t *testing.T) {
		ring := overlaytest.Start(t, 5, func(_ int, c *overlay.Config) { c.ReplaceAfter = time.Hour })
		nodes := ring.Nodes()
		const spaces, keys = 16, 8
		each := func(do func(key string) error) (failed int) {
			for i := range spaces * keys {
				switch err := do(fmt.Sprintf("space%d/%d", i/keys, i%keys)); {
				case errors.Is(err, overlay.ErrQuorum):
					failed++
				case err != nil:
					t.Fatal(err)
				}
			}
			return failed
		}
		put := func(n *overlay.Node) int {
			return each(func(key string) error { _, err := n.Put(t.Context(), key, []byte("v")); return err })
		}
		get := func(n *overlay.Node) int {
			return each(func(key string) error { _, err := n.Get(t.Context(), key); return err })
		}
		if put(nodes[0])+get(nodes[1]) > 0 {
			t.Fatal("keys of a whole ring are refused")
		}
		nodes[3].Kill()
		nodes[4].Kill()
		nodes[0].Close()
		again := ring.Restart(nodes[0])
		want := get(nodes[1])
		if want == 0 || want == spaces*keys {
			t.Fatalf("%d of %d keys lost their quorum, which tells nothing", want, spaces*keys)
		}
		if reads, writes := get(again), put(again); reads != want || writes != want {
			t.Errorf("%d keys lost their quorum; the peer that was restarted failed to read %d and to write %d", want, reads, writes)
		}
	})
}
