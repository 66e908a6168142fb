package p2p_test

import (
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/p2p"
)

// One address, also this machine itself, may connect so many times a second. Further connections are closed before
// they cost anything, and peers that are connected do not notice.
func TestConnectionRate(t *testing.T) {
	const (
		many  = 1000
		burst = 256
		rate  = 100 // a second
	)
	h, honest := start(t, nil), start(t, func(c *p2p.Config) { c.Listen = nil })
	connect(t, honest, h)
	parts := strings.Split(h.Addrs()[0], "/")
	began := time.Now()
	var served atomic.Int64
	var wg sync.WaitGroup
	for range 10 {
		wg.Go(func() {
			for range many / 10 {
				if greets(net.JoinHostPort(parts[2], parts[4])) {
					served.Add(1)
				}
			}
		})
	}
	wg.Wait()
	most := burst + int64(rate*time.Since(began).Seconds()) + 1
	if n := served.Load(); n > most || n < burst/2 {
		t.Errorf("%d of %d connections are served, want %d to %d", n, many, burst/2, most)
	}
	if err := echo(t, honest, h.ID()); err != nil {
		t.Errorf("who was connected before: %v", err)
	}
	wait.For(t, "others connect again", func() bool {
		_, err := start(t, func(c *p2p.Config) { c.Listen = nil }).Connect(t.Context(), addr(h))
		return err == nil
	})
}

// greets connects, and reports whether libp2p says hello.
func greets(addr string) bool {
	const hello = "\x13/multistream/1.0.0\n"
	c, err := net.Dial("tcp", addr)
	if err != nil {
		return false
	}
	defer c.Close()
	if c.SetDeadline(time.Now().Add(patience)) != nil {
		return false
	}
	if _, err := io.WriteString(c, hello); err != nil {
		return false
	}
	_, err = io.ReadFull(c, make([]byte, len(hello)))
	return err == nil
}
