package etcd

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/chorus-net/chorus/internal/port/porttest"
)

// post returns the status and the body of an answer.
func post(t *testing.T, c *http.Client, url, body string, header ...string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(body))
	check(t, err)
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
		if header[i] == "Host" {
			r.Host = header[i+1]
		}
	}
	res, err := c.Do(r)
	check(t, err)
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	check(t, err)
	return res.StatusCode, string(b)
}

// web returns an HTTP client that leaves no connection behind.
func web(t *testing.T, config *tls.Config) *http.Client {
	transport := &http.Transport{TLSClientConfig: config, ForceAttemptHTTP2: true}
	t.Cleanup(transport.CloseIdleConnections)
	return &http.Client{Transport: transport}
}

func TestJSON(t *testing.T) {
	_, addr := serve(t, Config{Service: newLocal(t)})
	c := web(t, nil)
	url := "http://" + addr
	for _, test := range []struct{ path, body, want string }{
		{"/v3/kv/put", `{"key": "Zm9v", "value": "YmFy"}`, `"revision":"2"`},
		{"/v3/kv/range", `{"key": "Zm9v"}`, `"kvs":[{"key":"Zm9v","create_revision":"2","mod_revision":"2","version":"1","value":"YmFy"}]`},
		{"/v3/kv/range", `{}`, `etcdserver: key is not provided`},
		{"/v3/lease/grant", `{"TTL": "60"}`, `"TTL":"60"`},
		{"/v3/cluster/member/list", `{}`, `"clientURLs":["` + url + `"]`},
		{"/v3/maintenance/status", `{}`, `"version":"3.`},
	} {
		_, got := post(t, c, url+test.path, test.body)
		if !strings.Contains(strings.ReplaceAll(got, " ", ""), strings.ReplaceAll(test.want, " ", "")) {
			t.Errorf("%s %s: %s, want %s", test.path, test.body, got, test.want)
		}
	}

	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url+"/v3/watch", strings.NewReader(`{"create_request": {"key": "Zm9v", "start_revision": "2"}}`))
	check(t, err)
	res, err := c.Do(r)
	check(t, err)
	defer res.Body.Close()
	lines := bufio.NewScanner(res.Body)
	for _, want := range []string{`"created":true`, `"value":"YmFy"`} {
		if !lines.Scan() || !strings.Contains(lines.Text(), want) {
			t.Errorf("watch tells %s, want %s", lines.Text(), want)
		}
	}
}

// A web page must not reach the keys through the browser of somebody who has this server on loopback.
func TestForeignPages(t *testing.T) {
	_, addr := serve(t, Config{Service: newLocal(t)})
	c := web(t, nil)
	put := func(header ...string) int {
		status, _ := post(t, c, "http://"+addr+"/v3/kv/put", `{"key": "Zm9v"}`, header...)
		return status
	}
	if got := put("Host", "localhost:1"); got != http.StatusOK {
		t.Errorf("localhost: status %d", got)
	}
	if got := put("Origin", "http://evil.example"); got != http.StatusForbidden {
		t.Errorf("page of another origin: status %d, want %d", got, http.StatusForbidden)
	}
	if got := put("Host", "evil.example", "Origin", "http://evil.example"); got != http.StatusMisdirectedRequest {
		t.Errorf("page whose name resolves to loopback: status %d, want %d", got, http.StatusMisdirectedRequest)
	}
}

// One port with TLS serves gRPC and JSON, over HTTP/2 and HTTP/1.1.
func TestTLS(t *testing.T) {
	ca := porttest.NewAuthority(t, "ours")
	roots := ca.Pool()
	_, addr := serve(t, Config{Service: newLocal(t), Token: token, TLS: ca.Config(ca.Issue(t, "server", time.Hour))})

	for _, protocols := range [][]string{nil, {"h2", "http/1.1"}} {
		c := dial(t, clientv3.Config{
			Endpoints: []string{"https://" + addr}, TLS: &tls.Config{RootCAs: roots, NextProtos: protocols}, Username: "me", Password: token,
		})
		_, err := c.Put(t.Context(), "foo", "bar")
		check(t, err)
		members, err := c.MemberList(t.Context())
		check(t, err)
		if got := members.Members[0].ClientURLs[0]; got != "https://"+addr {
			t.Errorf("member at %s, want https://%s", got, addr)
		}
	}
	for _, protocols := range [][]string{{"h2", "http/1.1"}, {"http/1.1"}} {
		c := web(t, &tls.Config{RootCAs: roots, NextProtos: protocols})
		if _, got := post(t, c, "https://"+addr+"/v3/kv/range", `{"key": "Zm9v"}`, "Authorization", "Bearer "+token); !strings.Contains(got, "YmFy") {
			t.Errorf("%s: %s, want a key", protocols, got)
		}
		if _, got := post(t, c, "https://"+addr+"/v3/kv/range", `{"key": "Zm9v"}`); strings.Contains(got, "YmFy") {
			t.Errorf("%s: a key without the token", protocols)
		}
	}
}

// A caller from another machine needs a client certificate or the token, whichever way it comes in.
func TestClientCertificates(t *testing.T) {
	ca, other := porttest.NewAuthority(t, "ours"), porttest.NewAuthority(t, "theirs")
	server, good := ca.Config(ca.Issue(t, "server", time.Hour)), ca.Config(ca.Issue(t, "app", time.Hour))
	const far = "192.0.2.7"
	for name, test := range map[string]struct {
		config  Config
		from    string
		client  *tls.Config
		refusal string
	}{
		"no way in":         {Config{}, far, ca.Config(), "--etcd-client-ca"},
		"loopback":          {Config{}, "127.0.0.1", ca.Config(), ""},
		"good":              {Config{ClientCAs: ca.Pool()}, far, good, ""},
		"none":              {Config{ClientCAs: ca.Pool()}, far, ca.Config(), "no certificate"},
		"foreign":           {Config{ClientCAs: ca.Pool()}, far, ca.Config(other.Issue(t, "app", time.Hour)), "unknown authority"},
		"expired":           {Config{ClientCAs: ca.Pool()}, far, ca.Config(ca.Issue(t, "app", -time.Hour)), "expired"},
		"in place of token": {Config{ClientCAs: ca.Pool(), Token: token}, far, good, ""},
		"neither":           {Config{ClientCAs: ca.Pool(), Token: token}, far, ca.Config(), "user name is empty"},
	} {
		t.Run(name, func(t *testing.T) {
			l, addr := porttest.Listen(t, test.from)
			test.config.Service, test.config.Namespace, test.config.TLS = newLocal(t), "app", server
			s, err := Serve(l, test.config)
			check(t, err)
			defer s.Close()
			expect := func(way string, served bool, answer any) {
				t.Helper()
				if served != (test.refusal == "") || !strings.Contains(fmt.Sprint(answer), test.refusal) {
					t.Errorf("%s: %v, want refusal %q", way, answer, test.refusal)
				}
			}
			for _, protocols := range [][]string{nil, {"h2", "http/1.1"}} {
				config := test.client.Clone()
				config.NextProtos = protocols
				conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(credentials.NewTLS(config)))
				check(t, err)
				defer conn.Close()
				_, err = pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("foo")})
				expect("gRPC", err == nil, err)
				watch, err := pb.NewWatchClient(conn).Watch(t.Context())
				check(t, err)
				_ = watch.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte("foo")}}}) // Recv has the error
				_, err = watch.Recv()
				expect("gRPC stream", err == nil, err)
			}
			c := web(t, test.client.Clone())
			status, body := post(t, c, "https://"+addr+"/v3/kv/range", `{"key": "Zm9v"}`)
			expect("JSON", status == http.StatusOK, body)
			if test.config.Token != "" {
				return // probes need no token
			}
			for _, path := range []string{"/health", "/version"} {
				res, err := c.Get("https://" + addr + path)
				check(t, err)
				body, err := io.ReadAll(res.Body)
				check(t, errors.Join(err, res.Body.Close()))
				expect(path, res.StatusCode == http.StatusOK, string(body))
			}
		})
	}
}

// Whatever else connects is turned away, and nobody else is hurt.
func TestNoise(t *testing.T) {
	_, addr := serve(t, Config{Service: newLocal(t)})
	for _, noise := range [][]byte{nil, []byte("PR"), []byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\xff\xff\xff\xff\xff"), bytes.Repeat([]byte{0}, 100), []byte("GET / HTTP/9\r\n\r\n")} {
		conn, err := net.Dial("tcp", addr)
		check(t, err)
		conn.Write(noise)
		conn.(*net.TCPConn).CloseWrite()
		io.Copy(io.Discard, conn)
		conn.Close()
	}
	c := dial(t, clientv3.Config{Endpoints: []string{addr}})
	_, err := c.Put(t.Context(), "foo", strings.Repeat("x", 1<<20))
	check(t, err)
	if _, err := c.Put(t.Context(), "foo", strings.Repeat("x", 1600_000)); err == nil || !strings.Contains(err.Error(), "request is too large") {
		t.Errorf("put of 1.6 MB: %v", err)
	}
	if _, err := c.Put(t.Context(), "foo", strings.Repeat("x", 1980_000)); err == nil {
		t.Error("put of 1.98 MB is taken")
	}
}
