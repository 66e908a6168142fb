package zookeeper

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/internal/panics"
	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/overlay/internal/serve/members"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// Config says what a Server serves, and to whom.
type Config struct {
	Service   service.Service
	Namespace string
	Cluster   members.Cluster  // nil: members.Alone
	TLS       *tls.Config      // nil: connections are not encrypted
	Log       *slog.Logger     // nil: none
	Panics    *panics.Reporter // nil: they are not caught
	// Token, ClientCAs and TrustedNetworks say who is served, see package port.
	Token           string
	ClientCAs       *x509.CertPool
	TrustedNetworks string
	// SuperToken is the password of clients to which no access list applies; empty: there is none.
	SuperToken string
	// Older returns the names of the ring's peers whose release knows no access lists. nil: there are none.
	Older func() []string
	// Advertised says that the operator has set this peer's address for clients. See Server.config.
	Advertised bool
	// Ranges reads the first ranges of a list at a revision, at least one, in one call. mvcc.ErrNewer means that it cannot now.
	// Without it, each range takes a call of Service.
	Ranges func(ctx context.Context, ns string, revision int64, list []mvcc.Range) ([]mvcc.RangeResult, error)
	Budget *port.Budget // the memory for large requests and answers; nil: one of its own

	sweepEvery time.Duration // how often expired nodes are looked for; 0: sweepEvery
}

// maxConns bounds the connections of a server.
const maxConns = 10_000

// Server serves one namespace on one listener. Its methods may be called from any goroutine.
type Server struct {
	Config
	listener net.Listener
	guard    *port.Guard
	feed     *feed
	ctx      context.Context //nolint:containedctx // ends with Close
	stop     context.CancelFunc
	running  sync.WaitGroup // all goroutines of the server

	conns     atomic.Int64
	strangers service.Strangers
	traffic   traffic
	hints     hints
}

// Serve serves c.Namespace on l until Close, which closes l too. It refuses a listener beyond loopback that port.NewGuard refuses.
func Serve(l net.Listener, c Config) (*Server, error) {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	if c.Budget == nil {
		c.Budget = port.NewBudget(port.PeerLimits())
	}
	if c.Cluster == nil {
		c.Cluster = members.Alone{Member: members.Member{TLS: c.TLS != nil}}
	}
	if c.sweepEvery == 0 {
		c.sweepEvery = sweepEvery
	}
	if c.SuperToken != "" && (len(c.SuperToken) < port.MinToken || c.SuperToken == c.Token) {
		return nil, fmt.Errorf("super token for ZooKeeper clients must have %d bytes or more, and differ from the token", port.MinToken)
	}
	guard, err := port.NewGuard(l.Addr(), port.Config{Protocol: "zookeeper", TLS: c.TLS, ClientCAs: c.ClientCAs, Token: c.Token, TrustedNetworks: c.TrustedNetworks, Log: c.Log})
	if err != nil {
		return nil, err
	}
	if c.TLS != nil {
		l = tls.NewListener(l, guard.TLS())
	}
	s := &Server{Config: c, listener: l, guard: guard}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.feed = newFeed(s)
	s.running.Go(s.accept)
	s.running.Go(s.sweep)
	s.running.Go(s.followConfig)
	return s, nil
}

// Done is closed when the server ends.
func (s *Server) Done() <-chan struct{} { return s.ctx.Done() }

// Close ends all connections, and waits for them. Their sessions go on until they time out.
func (s *Server) Close() error {
	s.stop()
	err := s.listener.Close()
	s.running.Wait()
	return err
}

func (s *Server) accept() {
	pause := 5 * time.Millisecond
	for {
		conn, err := s.listener.Accept()
		if temporary, ok := err.(interface{ Temporary() bool }); ok && temporary.Temporary() {
			if !sleep(s.ctx, pause) { // too many open files: some will be closed
				return
			}
			pause = min(2*pause, time.Second)
			continue
		}
		if err != nil {
			if !errors.Is(err, net.ErrClosed) {
				s.Log.Error("serving ZooKeeper clients ended", "err", err)
			}
			return
		}
		pause = 5 * time.Millisecond
		if s.conns.Add(1) > maxConns {
			s.conns.Add(-1)
			conn.Close()
			continue
		}
		known := s.strangers.Add(conn)
		s.running.Go(func() {
			defer s.conns.Add(-1)
			defer known()
			err := s.serve(conn, known)
			s.Log.Debug("connection of a ZooKeeper client ended", "client", conn.RemoteAddr(), "err", err)
		})
	}
}

// warn logs what the protocol cannot tell the client. Any goroutine may call it.
func (c *conn) warn(message string, err error, fix string) {
	c.server.guard.Warn(message, c.net.RemoteAddr(), err.Error(), fix)
}

// sleep waits for d, and reports false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
