package control

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
)

const (
	// socketWorkers is how many handlers of the control socket run at the same time.
	socketWorkers = 1024
	// socketQueue is how many requests may wait for one of them.
	socketQueue = 4096
)

// SocketServer serves the control socket of a peer: a Unix socket in the home, for the command line and
// other programs of the peer's owner. It owns the goroutine that accepts connections, and the
// connections.
type SocketServer struct {
	Handlers *Handlers
	Registry *rpc.Registry // the methods of Handlers
	Workers  *rpc.Workers

	log    *slog.Logger
	socket *socketListener
	wg     sync.WaitGroup     // the goroutine that accepts
	cancel context.CancelFunc // ends the handlers

	mu    sync.Mutex
	conns map[*rpc.Conn]string // with the name of the program at the other end; nil once closed
}

// Listen serves the control socket of a home, which the caller has locked, until Close or Kill.
func (s *Server) Listen(home string) (err error) {
	s.Socket, err = serveSocket(home, s, s.mesh.Log)
	return err
}

// Close closes the control socket, if there is one.
func (s *Server) Close() error {
	if s.Socket == nil {
		return nil
	}
	return s.Socket.Close()
}

// Kill ends the control socket, if there is one, as the death of the process would.
func (s *Server) Kill() {
	if s.Socket != nil {
		s.Socket.Kill()
	}
}

// serveSocket listens in a home, and starts the goroutine that accepts connections.
func serveSocket(home string, server *Server, log *slog.Logger) (*SocketServer, error) {
	socket, err := listenSocket(home)
	if err != nil {
		return nil, err
	}
	closing, cancel := context.WithCancel(context.Background())
	c := &SocketServer{
		Handlers: NewHandlers(closing, server),
		log:      log,
		socket:   socket,
		Registry: rpc.NewRegistry(),
		Workers:  rpc.NewWorkers(socketWorkers, socketQueue),
		cancel:   cancel,
		conns:    make(map[*rpc.Conn]string),
	}
	c.Handlers.program = func(conn *rpc.Conn) string {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.conns[conn]
	}
	handlers := c.Handlers.byMethod()
	for _, call := range wire.Calls() {
		// The owner may make all calls, whichever role a guest needs for them.
		spec, handle := rpc.Spec{Name: "control." + call.Name, Role: rpc.RoleControl, MaxBytes: call.MaxBytes}, handlers[call.Method]
		c.Registry.Handle(call.Method, spec, func(ctx context.Context, req *rpc.Request) (_ []byte, err error) {
			defer server.mesh.Panics.Catch(spec.Name, &err)
			return handle(ctx, req)
		})
	}
	c.wg.Go(c.accept)
	return c, nil
}

// accept serves connections until the socket is closed.
func (c *SocketServer) accept() {
	for {
		stream, err := c.socket.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			// Most likely the process has no file descriptor left. It gets one when it closes others.
			c.log.Warn("control socket does not accept", "err", err)
			select {
			case <-time.After(100 * time.Millisecond):
			case <-c.Handlers.closing.Done():
				return
			}
			continue
		}
		c.serve(stream)
	}
}

// serve answers the requests of one connection, on goroutines of package rpc.
func (c *SocketServer) serve(stream net.Conn) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.conns == nil {
		_ = stream.Close()
		return
	}
	var conn *rpc.Conn
	conn = rpc.NewConn(stream, rpc.Config{
		// The file's mode lets nobody but the owner connect.
		Admit:    func() (rpc.Role, error) { return rpc.RoleControl, nil },
		Registry: c.Registry,
		Workers:  c.Workers,
		MaxFrame: wire.MaxControl,
		MaxQueue: 2 * wire.MaxControl,
		OnClose: func(error) {
			c.mu.Lock()
			defer c.mu.Unlock()
			delete(c.conns, conn)
		},
	})
	c.conns[conn] = programAt(stream)
}

// Close cancels the handlers, sends their answers, and removes the socket.
func (c *SocketServer) Close() error {
	c.cancel()
	err := c.socket.Close()
	// First no connection comes in any more, then the handlers end. The connections come last, since they
	// send the answers.
	c.wg.Wait()
	c.Workers.Close()
	for _, conn := range c.takeConns() {
		_ = conn.Close() // never fails
	}
	return errors.Join(err, c.socket.Remove())
}

// Kill ends all at once, as the death of the process would. The files of the socket stay.
func (c *SocketServer) Kill() {
	c.cancel()
	_ = c.socket.Close()
	for _, conn := range c.takeConns() {
		conn.Abort()
	}
	c.wg.Wait()
	c.Workers.Close()
}

// takeConns returns the connections, and lets no further ones in.
func (c *SocketServer) takeConns() []*rpc.Conn {
	c.mu.Lock()
	defer c.mu.Unlock()
	var conns []*rpc.Conn
	for conn := range c.conns {
		conns = append(conns, conn)
	}
	c.conns = nil
	return conns
}
