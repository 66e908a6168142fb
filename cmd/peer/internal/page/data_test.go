package page

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

// site is the page of a real peer, and a client of that peer.
type site struct {
	*Server
	t  testing.TB
	cl *client.Client
}

// startRing starts a ring whose peers have homes and the default number of shards. The function edit may be nil.
func startRing(t testing.TB, peers int, edit func(*overlay.Config)) (ring *overlaytest.Ring, homes []string) {
	t.Helper()
	ring = overlaytest.Start(t, peers, func(_ int, c *overlay.Config) {
		c.Home, c.Shards = t.TempDir(), 0
		if homes = append(homes, c.Home); edit != nil {
			edit(c)
		}
	})
	return ring, homes
}

// siteOfRing starts a ring, and returns the page of its last peer.
func siteOfRing(t testing.TB, peers int, edit func(*overlay.Config)) *site {
	t.Helper()
	_, homes := startRing(t, peers, edit)
	return openSite(t, homes[peers-1])
}

func openSite(t testing.TB, home string) *site {
	t.Helper()
	cl, err := client.Dial(t.Context(), home)
	if err != nil {
		t.Fatal(err)
	}
	s, err := Listen(0, func(ctx context.Context, use func(context.Context, *client.Client) error) error { return use(ctx, cl) }, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = s.Close(), cl.Close() })
	return &site{s, t, cl}
}

// send has the server answer a request with some headers.
func (s *Server) send(ctx context.Context, method, path, body string, header ...string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(ctx, method, "http://"+s.hosts[0]+path, strings.NewReader(body))
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	w := httptest.NewRecorder()
	s.http.Handler.ServeHTTP(w, r)
	return w
}

// try reads the answer to a request for data into doc, and returns the error that it has, if any. With a body it is a POST.
func (s *site) try(ctx context.Context, path, body string, doc any) (p problem) {
	s.t.Helper()
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	w := s.send(ctx, method, dataPath+path, body, keyHeader, s.key)
	if w.Code != http.StatusOK || json.Unmarshal(w.Body.Bytes(), &p) != nil || p.Error == "" && doc != nil && json.Unmarshal(w.Body.Bytes(), doc) != nil {
		s.t.Errorf("%s: %d %.500s", path, w.Code, w.Body)
	}
	if w.Body.Len() > 1<<20 {
		s.t.Errorf("%s: the answer has %d bytes", path, w.Body.Len())
	}
	return p
}

func get[T any](s *site, path string) (doc T) {
	s.t.Helper()
	if p := s.try(s.t.Context(), path, "", &doc); p.Error != "" {
		s.t.Fatalf("%s: %+v", path, p)
	}
	return doc
}

func (s *site) must(_ any, err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// The cookie, which other ports of the host get too, opens no data. Neither does a request of another site.
func TestOnlyTheKeyOpensData(t *testing.T) {
	asked := 0
	s, err := Listen(0, func(context.Context, func(context.Context, *client.Client) error) error { asked++; return io.EOF }, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	cookie, _, _ := strings.Cut(s.send(t.Context(), "GET", "/?key="+s.key, "").Header().Get("Set-Cookie"), ";")
	_, secret, _ := strings.Cut(cookie, "=")
	if w := s.send(t.Context(), "GET", "/", "", "Cookie", cookie); w.Code != http.StatusOK || strings.Contains(w.Body.String()+cookie, s.key) {
		t.Errorf("with the cookie %q: status %d, or it gives the key away", cookie, w.Code)
	}
	for _, route := range []string{"GET /data/keys", "GET /data/logs", "POST /data/query", "GET /x/../data/keys", "GET /%64ata/keys", "GET /data%2Fkeys", "GET //data/keys", "GET /data/keys?key=" + s.key} {
		method, path, _ := strings.Cut(route, " ")
		for _, header := range [][]string{nil, {"Cookie", cookie}, {"Cookie", cookie, keyHeader, secret}, {"Cookie", cookie, keyHeader, s.key, "Origin", "http://127.0.0.1:1"}} {
			if w := s.send(t.Context(), method, path, "", header...); w.Code == http.StatusOK || asked > 0 {
				t.Fatalf("%s with %q: status %d", route, header, w.Code)
			}
		}
	}
	for _, route := range []string{"PUT /data/key", "DELETE /data/key", "POST /data/keys", "POST /kill"} {
		method, path, _ := strings.Cut(route, " ")
		if w := s.send(t.Context(), method, path, "", "Cookie", cookie, keyHeader, s.key); w.Code == http.StatusOK || asked > 0 {
			t.Errorf("%s: status %d", route, w.Code)
		}
	}
	if w := s.send(t.Context(), "GET", "/data/keys", "", keyHeader, s.key); w.Code != http.StatusOK || asked != 1 {
		t.Errorf("with the key: status %d, and the peer was asked %d times", w.Code, asked)
	}
}
