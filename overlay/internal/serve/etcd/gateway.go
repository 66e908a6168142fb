package etcd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	etcdgw "go.etcd.io/etcd/api/v3/etcdserverpb/gw"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	electiongw "go.etcd.io/etcd/server/v3/etcdserver/api/v3election/v3electionpb/gw"
	lockgw "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb/gw"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/encoding/protojson"
)

// gateway serves the API as JSON over HTTP, by calls to the gRPC server in this process. They go over a connection in memory.
type gateway struct {
	http.Handler
	calls *bufconn.Listener // the server's end of that connection
	conn  *grpc.ClientConn
	// requests has the *call of each request under way, by the number that the gateway sends along, see Server.countHTTP.
	requests sync.Map
	numbers  atomic.Uint64
}

// asJSON writes messages as etcd does.
var asJSON = protojson.MarshalOptions{UseProtoNames: true}

// maxBody bounds the body of a request. Its keys and values are in base64, so it is larger than that of a gRPC call.
const maxBody = 2 * maxMessage

func (s *Server) newGateway(ctx context.Context) (*gateway, error) {
	calls := bufconn.Listen(64 << 10)
	conn, err := grpc.NewClient("passthrough:///etcd", grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return calls.DialContext(ctx) }),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
		grpc.WithStaticStreamWindowSize(streamWindow), grpc.WithStaticConnWindowSize(connWindow))
	if err != nil {
		return nil, err
	}
	api := runtime.NewServeMux(runtime.WithMarshalerOption(runtime.MIMEWildcard, &runtime.HTTPBodyMarshaler{Marshaler: &runtime.JSONPb{
		MarshalOptions:   asJSON,
		UnmarshalOptions: protojson.UnmarshalOptions{DiscardUnknown: true},
	}}), runtime.WithMetadata(tellLocalAddr))
	for _, register := range []func(context.Context, *runtime.ServeMux, *grpc.ClientConn) error{
		etcdgw.RegisterKVHandler, etcdgw.RegisterWatchHandler, etcdgw.RegisterLeaseHandler, etcdgw.RegisterClusterHandler,
		etcdgw.RegisterMaintenanceHandler, etcdgw.RegisterAuthHandler, lockgw.RegisterLockHandler, electiongw.RegisterElectionHandler,
	} {
		if err := register(ctx, api, conn); err != nil {
			conn.Close()
			return nil, err
		}
	}
	mux := http.NewServeMux()
	mux.Handle("/v3/", http.MaxBytesHandler(api, maxBody))
	for _, prefix := range []string{"/v3beta/", "/v3alpha/"} { // of etcd before 3.4
		mux.HandleFunc(prefix, func(w http.ResponseWriter, r *http.Request) {
			r = r.Clone(r.Context())
			r.URL.Path, r.URL.RawPath = "/v3/"+strings.TrimPrefix(r.URL.Path, prefix), ""
			mux.ServeHTTP(w, r)
		})
	}
	mux.HandleFunc("GET /metrics", s.metrics)
	s.handleProbes(mux)
	browsers := http.NewCrossOriginProtection()
	return &gateway{calls: calls, conn: conn, Handler: s.guarded(s.countHTTP(s.withGRPC(browsers.Handler(s.named(mux)))))}, nil
}

// remoteAddr is the key of a connection's address in the contexts of its requests.
type remoteAddr struct{}

// guarded rejects all requests of a refused connection, and notes the connections that show the token. The gateway's calls use
// another connection, so guarded adds the token to the requests of a trusted one.
func (s *Server) guarded(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		from := r.Context().Value(remoteAddr{}).(clientAddr).conn
		switch {
		case from.caller.Refusal != nil:
			refuse(w, r, from.caller.Refusal.Error())
			return
		case s.Token == "":
		case from.caller.Trusted:
			r = r.Clone(r.Context())
			r.Header.Del(rpctypes.TokenFieldNameGRPC)
			r.Header.Del(runtime.MetadataHeaderPrefix + rpctypes.TokenFieldNameGRPC)
			r.Header.Set(rpctypes.TokenFieldNameSwagger, s.session())
		case s.showsToken(r):
			from.known()
		}
		next.ServeHTTP(w, r)
	})
}

func (s *Server) showsToken(r *http.Request) bool {
	return s.knows(cmp.Or(r.Header.Get(rpctypes.TokenFieldNameGRPC), r.Header.Get(rpctypes.TokenFieldNameSwagger)))
}

// refuse answers "permission denied" in the protocol of the request.
func refuse(w http.ResponseWriter, r *http.Request, why string) {
	if !isGRPC(r) {
		answer(w, http.StatusForbidden, map[string]any{"code": codes.PermissionDenied, "message": why})
		return
	}
	w.Header().Set("Content-Type", "application/grpc")
	w.Header().Set("Grpc-Status", strconv.Itoa(int(codes.PermissionDenied)))
	w.Header().Set("Grpc-Message", url.PathEscape(why))
}

func isGRPC(r *http.Request) bool {
	return r.ProtoMajor == 2 && strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc")
}

func (g *gateway) Close() {
	g.conn.Close()
	g.calls.Close()
}

// withGRPC serves gRPC to clients that also offered HTTP/1.1 in the TLS handshake, which the mux routes to the HTTP server.
func (s *Server) withGRPC(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if isGRPC(r) {
			s.grpc.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// named guards against DNS rebinding. Without TLS or a token it refuses any host but localhost or an IP address. Otherwise a
// web page could resolve its own name to 127.0.0.1, and call this server as its origin.
//
// Programs in trusted networks do use host names. There it refuses only browsers, which send Origin with each POST.
func (s *Server) named(next http.Handler) http.Handler {
	if s.TLS != nil || s.Token != "" && s.TrustedNetworks == "" {
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, _, err := net.SplitHostPort(r.Host)
		if err != nil {
			host = strings.Trim(r.Host, "[]")
		}
		suspect := s.TrustedNetworks == "" || r.Header.Get("Origin") != ""
		if suspect && host != "localhost" && net.ParseIP(host) == nil {
			http.Error(w, fmt.Sprintf("host %q: use localhost or an IP address, or have the server ask for a token", host), http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}

func answer(w http.ResponseWriter, status int, body any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(body) //nolint:errcheck // the client is gone
}
