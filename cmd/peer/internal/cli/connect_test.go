package cli

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/sockets"
	"github.com/chorus-net/chorus/overlay/client"
)

// dial goes on once the socket is there, and gives up when the peer has.
func TestDialWaitsForStart(t *testing.T) { bubble.Parallel(t, testDialWaitsForStart) }

func testDialWaitsForStart(t *testing.T) {
	c := &Console{Home: t.TempDir(), Timeout: time.Second}
	home, err := bootstrap.OpenHome(c.Home)
	if err != nil {
		t.Fatal(err)
	}
	defer home.Close()
	short, cancel := context.WithTimeout(t.Context(), 2*startGrace)
	defer cancel()
	dialed := make(chan error, 1)
	go func() {
		cl, err := c.Dial(t.Context())
		if err == nil {
			cl.Close()
		}
		dialed <- err
	}()
	if _, err := c.Dial(short); err == nil || asError(err).Code != client.CodeTimeout {
		t.Errorf("while the peer starts: %v", err)
	}
	socket := filepath.Join(c.Home, client.SocketName)
	l, err := sockets.Mounted(socket).Listen("unix", socket)
	wait.NoError(t, err)
	go func() {
		if conn, err := l.Accept(); err == nil {
			conn.Close()
		}
	}()
	if err := wait.Receive(t, "a connection", dialed); err != nil {
		t.Error(err)
	}
	l.Close()
	home.Close()
	if _, err := c.Dial(t.Context()); err == nil || asError(err).Code != client.CodeNoPeer {
		t.Errorf("after the peer has ended: %v", err)
	}
}
