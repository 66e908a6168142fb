package compare

import (
	"context"
	"flag"
	"fmt"
	"hash/crc32"
	"math"
	"net"
	"net/url"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/embed"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay/internal/serve/etcd"
	"github.com/chorus-net/chorus/store/mvcc/mvcctest"
)

var calls = flag.Int("calls", 3000, "make so many calls")

// pair has connections to both servers.
type pair struct{ ours, etcds *grpc.ClientConn }

func start(t *testing.T) *pair {
	t.Helper()
	local := mvcctest.New()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, err := etcd.Serve(l, etcd.Config{Service: local, Namespace: "app", Ring: "ring", Peer: "peer"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close(); local.Close() })

	config := etcdConfig(t)
	embedEtcd(t, config)
	return &pair{ours: dial(t, l.Addr().String()), etcds: dial(t, config.ListenClientUrls[0].Host)}
}

// etcdConfig returns the configuration of an etcd of its own.
func etcdConfig(t *testing.T) *embed.Config {
	t.Helper()
	config := embed.NewConfig()
	config.Dir = t.TempDir()
	config.LogLevel, config.LogOutputs = "panic", []string{"/dev/null"}
	config.UnsafeNoFsync = true
	free := []url.URL{{Scheme: "http", Host: proctest.FreeAddr(t)}, {Scheme: "http", Host: proctest.FreeAddr(t)}}
	config.ListenPeerUrls, config.AdvertisePeerUrls = free[:1], free[:1]
	config.ListenClientUrls, config.AdvertiseClientUrls = free[1:], free[1:]
	config.InitialCluster = config.InitialClusterFromName(config.Name)
	return config
}

func embedEtcd(t *testing.T, config *embed.Config) *embed.Etcd {
	t.Helper()
	real, err := embed.StartEtcd(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(real.Close)
	select {
	case <-real.Server.ReadyNotify():
	case <-time.After(time.Minute):
		t.Fatalf("etcd does not start")
	}
	return real
}

func dial(t *testing.T, addr string) *grpc.ClientConn {
	t.Helper()
	conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// answer is what a client makes of a response, without what differs between any two clusters.
func answer(m proto.Message, err error) string {
	if err != nil {
		s := status.Convert(err)
		return fmt.Sprintf("%s: %s", s.Code(), s.Message())
	}
	m = proto.Clone(m)
	anonymous(m.ProtoReflect())
	return prototext.MarshalOptions{Multiline: true}.Format(m)
}

func anonymous(m protoreflect.Message) {
	m.Range(func(field protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case field.Kind() == protoreflect.BytesKind && !field.IsList() && len(v.Bytes()) > 100: // long ones take time to print
			m.Set(field, protoreflect.ValueOfBytes(fmt.Appendf(nil, "%d bytes with checksum %x", len(v.Bytes()), crc32.ChecksumIEEE(v.Bytes()))))
		case field.Message() == nil || field.IsMap():
		case field.IsList():
			for i := range v.List().Len() {
				anonymous(v.List().Get(i).Message())
			}
		default:
			if h, ok := v.Message().Interface().(*pb.ResponseHeader); ok {
				h.ClusterId, h.MemberId, h.RaftTerm = 0, 0, 0
				return true
			}
			anonymous(v.Message())
		}
		return true
	})
}

// both makes a call at both servers and compares the answers.
func both[Q, R proto.Message](t *testing.T, p *pair, what string, q Q, call func(*grpc.ClientConn, context.Context, Q) (R, error)) R {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	want, err := call(p.etcds, ctx, proto.Clone(q).(Q))
	wanted := answer(want, err)
	got, err := call(p.ours, ctx, q)
	if diff := cmp.Diff(wanted, answer(got, err)); diff != "" {
		t.Fatalf("%s %.2000s\n-etcd +ours:\n%s", what, prototext.Format(q), diff)
	}
	return want
}

// The same calls have the same answers.
func TestCalls(t *testing.T) {
	tier.Real(t)
	p := start(t)
	g := &generator{Rand: seeded.Rand(t), revision: 1}
	for range *calls {
		g.call(t, p)
	}
	g.watchAll(t, p)
}
