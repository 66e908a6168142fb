package etcd

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/chorus-net/chorus/internal/port/porttest"
)

// Programs in a trusted network need no credentials and may use a host name. Web pages there, and other networks, stay out.
func TestTrustedNetworks(t *testing.T) {
	for _, test := range []struct{ from, token, refusal string }{
		{"192.0.2.7", "", ""},
		{"192.0.2.7", token, ""},
		{"198.51.100.7", "", "198.51.100.7 is in no trusted network"},
		{"198.51.100.7", token, "user name is empty"},
	} {
		l, addr := porttest.Listen(t, test.from)
		s, err := Serve(l, Config{Service: newLocal(t), Namespace: "app", Token: test.token, TrustedNetworks: "192.0.2.0/24"})
		check(t, err)
		defer s.Close()
		conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
		check(t, err)
		defer conn.Close()
		_, err = pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("foo")})
		if (err == nil) != (test.refusal == "") || !strings.Contains(fmt.Sprint(err), test.refusal) {
			t.Errorf("%+v, gRPC: %v", test, err)
		}
		for _, origin := range []string{"", "http://peer.example"} {
			r, err := http.NewRequest(http.MethodPost, "http://"+addr+"/v3/kv/put", strings.NewReader(`{"key": "Zm9v"}`))
			check(t, err)
			if r.Host = "peer.example"; origin != "" {
				r.Header.Set("Origin", origin)
			}
			res, err := web(t, nil).Do(r)
			check(t, err)
			body, err := io.ReadAll(res.Body)
			res.Body.Close()
			check(t, err)
			if (res.StatusCode == http.StatusOK) != (test.refusal == "" && origin == "") {
				t.Errorf("%+v, JSON with origin %q: %s", test, origin, body)
			}
		}
	}
}

func TestUsersAndRolesAreRefusedByName(t *testing.T) {
	_, addr := serve(t, Config{})
	_, err := dial(t, clientv3.Config{Endpoints: []string{addr}}).RoleAdd(t.Context(), "reader")
	if !strings.Contains(fmt.Sprint(err), "no users and roles") {
		t.Errorf("got %v", err)
	}
}
