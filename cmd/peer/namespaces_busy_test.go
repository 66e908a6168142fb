package main

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

var busyNamespaces = flag.Int("namespaces", 0, "how many ordered namespaces TestBusyNamespaces writes to, such as 1000; 0: it is skipped")

// Many ordered namespaces take several times as many bytes as their peer has memory. It stays near its target, also after a kill, and
// has all values.
func TestBusyNamespaces(t *testing.T) {
	tier.Real(t)
	if *busyNamespaces == 0 {
		t.Skip("takes a minute: -namespaces 1000 runs it, on Linux")
	}
	const target, callers, keys, rounds = 128 << 20, 32, 20, 80
	p := proctest.Start(t, 1, proctest.Config{Flags: []string{"--memory", strconv.Itoa(target)}}).Peers[0]
	value := func(ns, round int) []byte {
		b := make([]byte, 2<<10+(ns+round*997)%(6<<10))
		rand.NewChaCha8([32]byte{byte(ns), byte(ns >> 8), byte(round)}).Read(b)
		return b
	}
	key := func(ns, round int) string { return fmt.Sprint("ns", ns, "/", round%keys) }
	// each calls do for all namespaces in each of some rounds, and logs the peer's memory meanwhile. That leaves out mapped files.
	each := func(what string, from, to int, do func(ctx context.Context, c *client.Client, ns, round int) error) {
		c, err := client.Dial(t.Context(), p.Home)
		wait.NoError(t, err)
		defer c.Close()
		began, most := time.Now(), 0
		for round := from; round < to && !t.Failed(); round++ {
			var all sync.WaitGroup
			for first := range callers {
				all.Go(func() {
					for ns := first; ns < *busyNamespaces && !t.Failed(); ns += callers {
						ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
						if err := do(ctx, c, ns, round); err != nil {
							t.Errorf("%s %s: %v", what, key(ns, round), err)
						}
						cancel()
					}
				})
			}
			all.Wait()
			status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Cmd.Process.Pid))
			wait.NoError(t, err)
			kib, _ := strconv.Atoi(string(regexp.MustCompile(`RssAnon:\s*(\d+)`).FindSubmatch(status)[1]))
			most = max(most, kib<<10)
		}
		if t.Logf("%s: %v, at most %d MiB", what, time.Since(began).Round(time.Second), most>>20); most > 2*target {
			t.Errorf("%s: the peer has more than twice its target", what)
		}
	}
	each("create", 0, 1, func(ctx context.Context, c *client.Client, ns, _ int) error {
		_, err := c.ChangeNamespace(ctx, client.Namespace{Name: fmt.Sprint("ns", ns), Class: client.ClassOrdered}, "class")
		return err
	})
	each("write", 0, rounds, func(ctx context.Context, c *client.Client, ns, round int) error {
		_, err := c.Put(ctx, key(ns, round), value(ns, round))
		return err
	})
	p.Kill()
	wait.NoError(t, p.Start())
	each("read after a kill", rounds-keys, rounds, func(ctx context.Context, c *client.Client, ns, round int) error {
		r, err := c.Get(ctx, key(ns, round))
		if err == nil && !bytes.Equal(r.Value, value(ns, round)) {
			err = fmt.Errorf("%d bytes that are not its last value", len(r.Value))
		}
		return err
	})
}
