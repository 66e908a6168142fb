package main

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/net/netutil"

	"github.com/chorus-net/chorus/internal/probe"
	"github.com/chorus-net/chorus/overlay/client"
)

// probeServer answers /livez and /readyz at an address of their own, where callers of the API cannot crowd them out. It answers
// while the peer starts, too: a peer that reads a large disk or waits for its ring must not be taken for dead. A nil server
// serves nothing.
type probeServer struct {
	server *http.Server
	addr   net.Addr
	joined atomic.Pointer[http.Handler] // nil while the peer starts
}

// serveProbes begins to answer probes at addr. It returns nil if addr is "".
func serveProbes(addr string) (*probeServer, error) {
	if addr == "" {
		return nil, nil
	}
	host, number, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("--probes %q: %v", addr, err), Fix: "peer run --probes 0.0.0.0:4781"}
	}
	if host == "" {
		host = "127.0.0.1"
	}
	l, err := net.Listen("tcp", net.JoinHostPort(host, number))
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, &client.Error{Code: client.CodePortInUse, Message: fmt.Sprintf("--probes: %v", err), Fix: "take another port, or stop the other program"}
	case err != nil:
		return nil, &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("--probes: %v", err)}
	}
	p := &probeServer{addr: l.Addr()}
	p.server = &http.Server{Handler: p, ReadTimeout: 2 * time.Second, WriteTimeout: 10 * time.Second, MaxHeaderBytes: 16 << 10}
	go p.server.Serve(netutil.LimitListener(l, maxHTTPConns)) //nolint:errcheck // it ends with close
	return p, nil
}

// ServeHTTP implements http.Handler.
func (p *probeServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if h := p.joined.Load(); h != nil {
		(*h).ServeHTTP(w, r)
		return
	}
	probe.Starting(w, r)
}

// handOver has the handler of a peer that has joined answer from now on. It returns notes for people.
func (p *probeServer) handOver(h http.Handler) []string {
	if p == nil {
		return nil
	}
	p.joined.Store(&h)
	return []string{fmt.Sprintf("probes: http://%s%s and %s", p.addr, probe.Live, probe.Ready)}
}

func (p *probeServer) close() {
	if p != nil {
		p.server.Close()
	}
}
