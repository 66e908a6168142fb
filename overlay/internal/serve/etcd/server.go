package etcd

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log/slog"
	"math"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"golang.org/x/net/netutil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"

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
	// Ring and Peer are IDs. With the namespace they make the IDs of the cluster and the member that clients see.
	Ring, Peer string
	Name       string      // of the member, for people; empty: Peer
	TLS        *tls.Config // nil: connections are not encrypted
	// Token, ClientCAs and TrustedNetworks say who is served, see package port.
	Token           string
	ClientCAs       *x509.CertPool
	TrustedNetworks string
	Budget          *port.Budget     // the memory for large requests and answers; nil: one of its own
	Cluster         members.Cluster  // nil: members.Alone
	Log             *slog.Logger     // nil: none
	Panics          *panics.Reporter // nil: they are not caught

	Exporter Exporter      // nil: snapshots are refused
	Hasher   Hasher        // nil: hashes are refused
	Notices  time.Duration // the interval of progress notifications; 0: noticeEvery
	// Began, if set, is called once if a client of this server makes the first change of the namespace, before it is answered.
	Began func(context.Context) error

	snapshotStall time.Duration // 0: the constant of this name
}

// Server serves one namespace on one listener. Its methods may be called from any goroutine.
type Server struct {
	Config
	cluster, member uint64       // IDs that responses show
	revision        atomic.Int64 // the highest that any response had, see recent

	snapshots snapshots
	began     sync.Once // of Config.Began

	counts  callCounts
	feed    *feed
	grpc    *grpc.Server
	http    *http.Server
	gateway *gateway
	mux     *listenerMux
	stop    context.CancelFunc
	running sync.WaitGroup // the servers, and the goroutines of watches
	end     sync.Once      // of Close
	endErr  error
}

// beganTimeout bounds Config.Began.
const beganTimeout = 5 * time.Second

// maxConns bounds the connections of a server. More clients wait until others have gone.
const maxConns = 10_000

// callWorkers is how many goroutines are kept for calls, since a new one has to grow its stack several times. Each stream holds one,
// and an API server of Kubernetes has about a hundred. Further calls get new goroutines.
const callWorkers = 256

// Limits are etcd's defaults.
const (
	maxMessage    = mvcc.MaxCommand + 512<<10
	minPing       = 5 * time.Second // clients that ping more often are disconnected
	pingIdle      = 2 * time.Hour
	pingTimeout   = 20 * time.Second
	maxStreams    = 1 << 16 // of one connection, each with a call under way
	headerTimeout = time.Minute
)

// Serve serves c.Namespace on l until Close, which closes l too. It refuses a listener beyond loopback that port.NewGuard refuses.
func Serve(l net.Listener, c Config) (*Server, error) {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	guard, err := port.NewGuard(l.Addr(), port.Config{Protocol: "etcd", TLS: c.TLS, ClientCAs: c.ClientCAs, Token: c.Token, TrustedNetworks: c.TrustedNetworks, Log: c.Log})
	if err != nil {
		return nil, err
	}
	if c.Budget == nil {
		c.Budget = port.NewBudget(port.PeerLimits())
	}
	if c.Name == "" {
		c.Name = c.Peer
	}
	c.Notices, c.snapshotStall = cmp.Or(c.Notices, noticeEvery), cmp.Or(c.snapshotStall, snapshotStall)
	member := members.ID(c.Ring, c.Namespace, c.Peer)
	if c.Cluster == nil {
		c.Cluster = members.Alone{Member: members.Member{ID: member, Name: c.Name, TLS: c.TLS != nil}}
	}
	ctx, stop := context.WithCancel(context.Background())
	s := &Server{Config: c, cluster: members.ID(c.Ring, c.Namespace), member: member, stop: stop}
	s.feed = newFeed(ctx, s)
	s.snapshots.making = make(chan struct{}, 1)
	s.register()
	s.mux = newListenerMux(netutil.LimitListener(l, maxConns), guard)
	gateway, err := s.newGateway(ctx)
	if err != nil {
		stop()
		s.grpc.Stop()
		return nil, errors.Join(err, l.Close())
	}
	s.gateway = gateway
	s.http = &http.Server{
		Handler: c.Panics.Handler("etcd", s.gateway), ReadHeaderTimeout: headerTimeout, IdleTimeout: pingIdle, MaxHeaderBytes: 64 << 10,
		HTTP2:    &http.HTTP2Config{MaxConcurrentStreams: connWindow / streamWindow / 2, MaxReceiveBufferPerStream: streamWindow, MaxReceiveBufferPerConnection: connWindow},
		ErrorLog: slog.NewLogLogger(c.Log.Handler(), slog.LevelDebug),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, remoteAddr{}, c.RemoteAddr())
		},
	}
	s.run("grpc", func() error { return s.grpc.Serve(s.mux.grpc) })
	s.run("json", func() error { return s.grpc.Serve(s.gateway.calls) })
	s.run("http", func() error { return s.http.Serve(s.mux.http) })
	s.run("listener", s.mux.serve)
	return s, nil
}

// run runs serve in the background, and logs an error if it ends before Close.
func (s *Server) run(what string, serve func() error) {
	s.running.Go(func() {
		err := serve()
		if err != nil && !errors.Is(err, net.ErrClosed) && !errors.Is(err, http.ErrServerClosed) && !errors.Is(err, grpc.ErrServerStopped) {
			s.Log.Error("serving etcd clients ended", "part", what, "err", err)
		}
	})
}

// register makes the gRPC server with all services of etcd.
func (s *Server) register() {
	s.grpc = grpc.NewServer(
		grpc.MaxRecvMsgSize(maxMessage), grpc.MaxSendMsgSize(math.MaxInt32), grpc.MaxConcurrentStreams(maxStreams),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: minPing}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: pingIdle, Timeout: pingTimeout}),
		grpc.WaitForHandlers(true), grpc.UnaryInterceptor(s.checkCall), grpc.ChainStreamInterceptor(s.checkStream, s.countStream),
		grpc.ForceServerCodecV2(newCodec()), grpc.StaticStreamWindowSize(streamWindow), grpc.StaticConnWindowSize(connWindow),
		grpc.NumStreamWorkers(callWorkers),
	)
	pb.RegisterKVServer(counting{s}, kvServer{Server: s})
	pb.RegisterWatchServer(s.grpc, watchServer{Server: s})
	pb.RegisterLeaseServer(counting{s}, leaseServer{Server: s})
	pb.RegisterClusterServer(s.grpc, clusterServer{Server: s})
	pb.RegisterMaintenanceServer(s.grpc, maintenanceServer{Server: s})
	pb.RegisterAuthServer(s.grpc, authServer{Server: s})
	v3lockpb.RegisterLockServer(s.grpc, lockServer{Server: s})
	v3electionpb.RegisterElectionServer(s.grpc, electionServer{Server: s})
	grpc_health_v1.RegisterHealthServer(s.grpc, health.NewServer())
}

// Close ends all connections and calls, and waits for them. It may be called repeatedly.
func (s *Server) Close() error {
	s.end.Do(func() {
		s.stop()
		s.endErr = s.mux.Close()
		s.gateway.Close()
		s.http.Close()
		s.grpc.Stop()
		s.running.Wait()
		s.feed.wait()
	})
	return s.endErr
}

// Done returns a channel that is closed when the server begins to end.
func (s *Server) Done() <-chan struct{} { return s.feed.ctx.Done() }

// header is that of a response which shows the namespace at a revision. Its term is always 1, and only Status tells the log's.
// Peers learn of a term at different times, and a client may take one that shows a lower term than another for outdated.
func (s *Server) header(revision int64) *pb.ResponseHeader {
	return &pb.ResponseHeader{ClusterId: s.cluster, MemberId: s.member, Revision: revision, RaftTerm: 1}
}

// changed records the revision that a command has returned.
func (s *Server) changed(ctx context.Context, revision int64) {
	if s.saw(revision); revision != 2 || s.Began == nil {
		return
	}
	s.began.Do(func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), beganTimeout)
		defer cancel()
		if err := s.Began(ctx); err != nil {
			s.Log.Warn("a new namespace for etcd keeps only a short history; peer ns set --history manual changes that", "namespace", s.Namespace, "err", err)
		}
	})
}

// saw records a revision that a client has seen.
func (s *Server) saw(revision int64) {
	for {
		old := s.revision.Load()
		if revision <= old || s.revision.CompareAndSwap(old, revision) {
			return
		}
	}
}

// recent returns a revision at least as new as any that this server's clients have seen. It asks another peer only the first
// time.
func (s *Server) recent(ctx context.Context) (int64, error) {
	if revision := s.revision.Load(); revision > 0 {
		return revision, nil
	}
	status, err := s.current(ctx)
	return status.Revision, err
}

// current returns the present status of the namespace. The error is a gRPC status.
func (s *Server) current(ctx context.Context) (mvcc.Status, error) {
	status, err := s.Service.Status(ctx, s.Namespace)
	if err == nil {
		s.saw(status.Revision)
	}
	return status, reply(err)
}
