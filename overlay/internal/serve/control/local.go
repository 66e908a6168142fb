package control

import (
	"context"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/client"
)

// Client returns a client of this peer for its own process. Its calls meet the same rows and handlers as those of the
// control socket, at a member and at a guest. So Node and HTTP can offer a call without code of their own for either.
func (s *Server) Client() *client.Client { return client.New(s.Conn()) }

// Conn returns the connection of Client.
func (s *Server) Conn() client.Conn {
	s.localOnce.Do(func() { s.local = newLocalConn(NewHandlers(s.mesh.Ctx, s)) })
	return s.local
}

// localConn is a connection to handlers in the same process.
type localConn struct {
	done     <-chan struct{}
	handlers map[rpc.Method]rpc.Handler
}

func newLocalConn(d *Handlers) *localConn {
	return &localConn{done: d.closing.Done(), handlers: d.byMethod()}
}

// Call implements client.Conn.
func (c *localConn) Call(ctx context.Context, h rpc.Header, payload []byte) ([]byte, error) {
	return c.handlers[h.Method](ctx, &rpc.Request{Header: h, Payload: payload})
}

// Done implements client.Conn.
func (c *localConn) Done() <-chan struct{} { return c.done }

// Close implements client.Conn. There is nothing to close.
func (*localConn) Close() error { return nil }
