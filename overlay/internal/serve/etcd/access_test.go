package etcd

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/leaktest"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

func TestMain(m *testing.M) { leaktest.Run(m) }

// asLoopback is a listener in memory that a server takes for one on loopback, so that it asks for no token.
type asLoopback struct{ net.Listener }

func (asLoopback) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 2379} }

// listen returns a listener on the network of the test's bubble, or else on loopback, and the address to dial.
func listen(t *testing.T) (net.Listener, string) {
	t.Helper()
	if network := bubble.NetworkOf(t); network != nil {
		l, err := network.NewHost().Listen("tcp", ":0")
		check(t, err)
		return asLoopback{l}, l.Addr().String()
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	return l, l.Addr().String()
}

// serve returns a server, and its address.
func serve(t *testing.T, c Config) (*Server, string) {
	t.Helper()
	l, addr := listen(t)
	if c.Service == nil {
		c.Service = still{}
	}
	if c.Namespace == "" {
		c.Namespace = "app"
	}
	c.Ring, c.Peer = "ring", "peer"
	s, err := Serve(l, c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s, addr
}

// still is a namespace in which nothing happens.
type still struct{ service.Service }

func (still) Status(context.Context, string) (mvcc.Status, error) {
	return mvcc.Status{Revision: 1}, nil
}

func dial(t *testing.T, c clientv3.Config) *clientv3.Client {
	t.Helper()
	c.Context = t.Context()
	if network := bubble.NetworkOf(t); network != nil {
		host := network.NewHost()
		c.DialOptions = append(c.DialOptions, grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
			return host.Dial(ctx, "tcp", addr)
		}))
	}
	client, err := clientv3.New(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

const token = "correct horse battery"

// An unmodified client logs in as any user, with the token as its password.
func TestToken(t *testing.T) {
	_, addr := serve(t, Config{Token: token})
	in := dial(t, clientv3.Config{Endpoints: []string{addr}, Username: "anyone", Password: token})
	if _, err := in.MemberList(t.Context()); err != nil {
		t.Error(err)
	}
	if _, err := clientv3.New(clientv3.Config{Context: t.Context(), Endpoints: []string{addr}, Username: "anyone", Password: "guess"}); !errors.Is(err, rpctypes.ErrAuthFailed) {
		t.Errorf("wrong password: %v, want %v", err, rpctypes.ErrAuthFailed)
	}
	out := dial(t, clientv3.Config{Endpoints: []string{addr}})
	if _, err := out.MemberList(t.Context()); !errors.Is(err, rpctypes.ErrUserEmpty) {
		t.Errorf("no token: %v, want %v", err, rpctypes.ErrUserEmpty)
	}
}

// A connection counts as that of a stranger until a call has shown the token.
func TestStrangers(t *testing.T) {
	s, addr := serve(t, Config{Token: token})
	strangers := func(want int) {
		t.Helper()
		if n := s.mux.strangers.Count(); n != want {
			t.Errorf("%d strangers, want %d", n, want)
		}
	}
	in := dial(t, clientv3.Config{Endpoints: []string{addr}, Username: "anyone", Password: token})
	if _, err := in.MemberList(t.Context()); err != nil {
		t.Error(err)
	}
	strangers(0)
	out := dial(t, clientv3.Config{Endpoints: []string{addr}})
	if _, err := out.MemberList(t.Context()); !errors.Is(err, rpctypes.ErrUserEmpty) {
		t.Error(err)
	}
	strangers(1)
	c := web(t, nil)
	url := "http://" + addr + "/v3/maintenance/status"
	post(t, c, url, "{}")
	strangers(2)
	post(t, c, url, "{}", "Authorization", token)
	strangers(1)
}

// Beyond loopback a listener needs a token or TLS.
func TestBeyondLoopback(t *testing.T) {
	for _, test := range []struct {
		host, token string
		want        string
	}{
		{"127.0.0.1", "", ""},
		{"0.0.0.0", "", "give a token or TLS"},
		{"0.0.0.0", "short", "at least 16"},
	} {
		l, err := net.Listen("tcp", test.host+":0")
		if err != nil {
			t.Fatal(err)
		}
		s, err := Serve(l, Config{Namespace: "app", Token: test.token})
		if test.want == "" {
			if err != nil {
				t.Errorf("%s: %v", test.host, err)
				continue
			}
			s.Close()
			continue
		}
		l.Close()
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s with token %q: %v, want %q", test.host, test.token, err, test.want)
		}
	}
}

// What the ring does by itself is refused in etcd's words.
func TestRefused(t *testing.T) {
	_, addr := serve(t, Config{})
	c := dial(t, clientv3.Config{Endpoints: []string{addr}})
	ctx := t.Context()
	for name, call := range map[string]func() error{
		"defragment":  func() error { _, err := c.Defragment(ctx, addr); return err },
		"snapshot":    func() error { _, err := c.SnapshotWithVersion(ctx); return err },
		"move leader": func() error { _, err := c.MoveLeader(ctx, 1); return err },
		"member add":  func() error { _, err := c.MemberAdd(ctx, []string{"http://127.0.0.1:1"}); return err },
		"user add":    func() error { _, err := c.UserAdd(ctx, "a", "b"); return err },
		"auth enable": func() error { _, err := c.AuthEnable(ctx); return err },
	} {
		if err := call(); err == nil || !strings.Contains(err.Error(), rpctypes.ErrNotCapable.Error()) {
			t.Errorf("%s: %v, want %v", name, err, rpctypes.ErrNotCapable)
		}
	}
	members, err := c.MemberList(ctx)
	if err != nil || len(members.Members) != 1 || members.Members[0].ClientURLs[0] != "http://"+addr {
		t.Errorf("members: %v, %v; want one at http://%s", members, err, addr)
	}
}
