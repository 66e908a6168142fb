package main

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/chorus-net/chorus/overlay/client"
)

var httpLine = regexp.MustCompile(`http: (http://127\.0\.0\.1:\d+)/`)

// The API is where it was asked for: on TCP for those who show a token, and on a socket in the home for its owner.
func TestRunHTTP(t *testing.T) {
	t.Parallel()
	s := shellHere(t)
	s.ok("init", "--open")
	const token = "correct horse battery staple"
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte(token+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.run("run", "--http", ":0").fails(client.CodeUsage, "other users of this host", "fix: peer run --http :0 --http-token")
	s.run("run", "--http", "nowhere").fails(client.CodeUsage, "nowhere", "fix: ")
	s.run("run", "--http", ":0", "--http-token", file).fails(client.CodeUsage, "want a role and a file", "fix: ")
	s.run("run", "--http", ":0", "--http-token", "read="+file, "--http-token", "member="+file).fails(client.CodeUsage, "the same token", "fix: ")
	s.run("run", "--http", ":0", "--http-token", "king="+file).fails(client.CodeUsage, "want a role and a file", "fix: ")

	p := s.start("--http", "unix", "--http", ":0", "--http-token", "read="+file)
	socket := filepath.Join(s.home, "http.sock")
	if info, err := os.Stat(socket); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
	owner := &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", socket)
	}}}
	defer owner.CloseIdleConnections()
	status := func(c *http.Client, method, url, shown string) int {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader("v"))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", shown)
		resp, err := c.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		return resp.StatusCode
	}
	if got := status(owner, "PUT", "http://peer/v1/keys/k", ""); got != 200 {
		t.Errorf("the owner puts: %d", got)
	}
	if got := status(owner, "GET", "http://peer/v1/keys/k", "Bearer "+token); got != 200 {
		t.Errorf("the owner reads with a token: %d", got)
	}
	found := p.printed(httpLine)
	for shown, want := range map[string][2]int{"": {401, 401}, "Bearer " + token: {200, 403}} {
		if read, write := status(http.DefaultClient, "GET", found+"/v1/keys/k", shown), status(http.DefaultClient, "PUT", found+"/v1/keys/k", shown); read != want[0] || write != want[1] {
			t.Errorf("%q: read %d, write %d, want %d", shown, read, write, want)
		}
	}
	if strings.Contains(p.Log(), token) {
		t.Error("the token is in the log")
	}
	if err := p.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	<-p.Ended()
	if _, err := os.Lstat(socket); !os.IsNotExist(err) {
		t.Errorf("the socket stays: %v", err)
	}
}

// Callers get HTTP/1.1 also if they would rather have HTTP/2.
func TestHTTPVersion(t *testing.T) {
	t.Parallel()
	other := httptest.NewTLSServer(http.NotFoundHandler()) // it has a certificate
	defer other.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &httpServers{}
	defer s.close()
	s.serve(l, http.NotFoundHandler(), &tls.Config{Certificates: other.TLS.Certificates, MinVersion: tls.VersionTLS12}, slog.New(slog.DiscardHandler))
	client := other.Client()
	client.Transport.(*http.Transport).ForceAttemptHTTP2 = true
	resp, err := client.Get("https://" + l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.ProtoMajor != 1 {
		t.Errorf("the answer came over %s", resp.Proto)
	}
}
