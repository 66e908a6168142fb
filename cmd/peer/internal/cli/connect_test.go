package cli

import (
	"context"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// dial goes on once the socket is there, and gives up when the peer has.
func TestDialWaitsForStart(t *testing.T) {
	t.Parallel()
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
	l, err := net.Listen("unix", filepath.Join(c.Home, client.SocketName))
	if err != nil {
		t.Skip("no socket in the folder for temporary files:", err)
	}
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
