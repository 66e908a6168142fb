package etcd

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/chorus-net/chorus/internal/panics"
)

// errNoUsers answers the calls that manage users and roles.
var errNoUsers = status.Error(codes.FailedPrecondition, rpctypes.ErrNotCapable.Error()+
	": there are no users and roles; let clients in with --etcd-token, --etcd-client-ca or --etcd-trusted-networks")

// free are the calls that need no token.
var free = map[string]bool{
	pb.Auth_Authenticate_FullMethodName:        true,
	grpc_health_v1.Health_Check_FullMethodName: true,
	grpc_health_v1.Health_Watch_FullMethodName: true,
	pb.Auth_AuthStatus_FullMethodName:          true,
}

func (s *Server) checkCall(ctx context.Context, r any, info *grpc.UnaryServerInfo, call grpc.UnaryHandler) (response any, err error) {
	err = s.handle(ctx, "unary", info.FullMethod, func(ctx context.Context) (err error) {
		response, err = call(ctx, r)
		return err
	})
	return response, err
}

func (s *Server) checkStream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, call grpc.StreamHandler) error {
	return s.handle(stream.Context(), kindOf(info), info.FullMethod, func(ctx context.Context) error {
		return call(server, ledStream{stream, ctx})
	})
}

// handle does what all calls and streams have in common.
func (s *Server) handle(ctx context.Context, kind, method string, serve func(context.Context) error) error {
	end := s.counts.begin(kind, method)
	err := s.admit(ctx, method)
	if err == nil {
		err = s.outcome(ctx, s.caught(func() error { return s.led(ctx, method, serve) }), method)
	}
	end(err)
	return err
}

// caught calls serve, and returns its panic as an error.
func (s *Server) caught(serve func() error) (err error) {
	defer s.Panics.Catch("etcd", &err)
	return serve()
}

// outcome converts the error of a call for etcd's clients.
func (s *Server) outcome(ctx context.Context, err error, method string) error {
	if errors.Is(err, panics.ErrPanic) {
		return status.Error(codes.Internal, err.Error()) // etcd's clients do not retry this code
	}
	switch status.Code(err) {
	case codes.Unimplemented:
		if strings.HasPrefix(method, "/"+pb.Auth_ServiceDesc.ServiceName+"/") {
			return errNoUsers
		}
		if method != pb.KV_RangeStream_FullMethodName { // whose clients look for this code
			return rpctypes.ErrGRPCNotCapable
		}
	case codes.DeadlineExceeded, codes.Canceled:
		// The ring timed out, not the client. With these codes etcd's Go client would retry, even a write that may have taken
		// effect.
		if ctx.Err() == nil {
			s.Log.Debug("call of an etcd client timed out", "method", method, "err", err)
			return rpctypes.ErrGRPCTimeout
		}
	default:
	}
	return err
}

// admit returns an error unless the call's connection is trusted, or the call shows Config.Token or the session token.
func (s *Server) admit(ctx context.Context, method string) error {
	var from *clientConn // nil for calls that came by the HTTP server, which Server.guarded has checked
	if p, ok := peer.FromContext(ctx); ok {
		if a, ok := p.Addr.(clientAddr); ok {
			from = a.conn
		}
	}
	if from != nil && from.caller.Refusal != nil {
		return status.Error(codes.PermissionDenied, from.caller.Refusal.Error())
	}
	if s.Token == "" || free[method] || from != nil && from.caller.Trusted {
		return nil
	}
	shown := metadata.ValueFromIncomingContext(ctx, rpctypes.TokenFieldNameGRPC)
	if len(shown) == 0 {
		shown = metadata.ValueFromIncomingContext(ctx, rpctypes.TokenFieldNameSwagger)
	}
	if len(shown) == 0 {
		return rpctypes.ErrGRPCUserEmpty
	}
	if !s.knows(shown[0]) {
		return rpctypes.ErrGRPCInvalidAuthToken
	}
	if from != nil {
		from.known()
	}
	return nil
}

// knows reports whether shown is Config.Token or the session token.
func (s *Server) knows(shown string) bool {
	token := strings.TrimPrefix(shown, "Bearer ")
	return same(token, s.session()) || same(token, s.Token)
}

// session returns the token that clients get when they log in. It depends only on Config.Token, so a client can switch servers.
func (s *Server) session() string {
	h := hmac.New(sha256.New, []byte(s.Token))
	h.Write([]byte("session of an etcd client"))
	return hex.EncodeToString(h.Sum(nil))
}

// same compares two secrets in constant time.
func same(a, b string) bool {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return hmac.Equal(x[:], y[:])
}

// authServer is etcd's Auth service. There are no users or roles: whoever knows the token may do everything.
type authServer struct {
	*Server
	pb.UnimplementedAuthServer
}

func (s authServer) Authenticate(_ context.Context, r *pb.AuthenticateRequest) (*pb.AuthenticateResponse, error) {
	switch {
	case s.Token == "":
		return nil, rpctypes.ErrGRPCAuthNotEnabled
	case !same(r.Password, s.Token):
		return nil, rpctypes.ErrGRPCAuthFailed
	}
	return &pb.AuthenticateResponse{Header: s.header(s.revision.Load()), Token: s.session()}, nil
}

func (s authServer) AuthStatus(context.Context, *pb.AuthStatusRequest) (*pb.AuthStatusResponse, error) {
	return &pb.AuthStatusResponse{Header: s.header(s.revision.Load()), Enabled: s.Token != ""}, nil
}
