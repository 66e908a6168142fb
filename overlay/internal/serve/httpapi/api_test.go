package httpapi_test

import (
	"bytes"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/leaktest"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

func TestMain(m *testing.M) { leaktest.Run(m) }

// Tokens of the roles.
const (
	reader = "correct horse battery staple"
	writer = "another horse battery staple"
)

// site is a peer's API, and checks what it answers against the document that it serves.
type site struct {
	t      *testing.T
	url    string
	doc    *openapi3.T
	client *http.Client
	dial   func() (net.Conn, error)
}

// listen serves a handler on the network of the test's bubble, or else on loopback. The site has no document yet.
func listen(t *testing.T, h http.Handler) *site {
	t.Helper()
	open, dial := net.Listen, new(net.Dialer).DialContext
	if network := bubble.NetworkOf(t); network != nil {
		host := network.NewHost()
		open, dial = host.Listen, host.Dial
	}
	l, err := open("tcp", "127.0.0.1:0")
	wait.NoError(t, err)
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: h}}
	server.Start()
	t.Cleanup(server.Close)
	c := server.Client()
	c.Transport.(*http.Transport).DialContext = dial
	c.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return &site{t: t, url: server.URL, client: c, dial: func() (net.Conn, error) { return dial(t.Context(), "tcp", l.Addr().String()) }}
}

// serve serves the API of a node, beside something else of its program.
func serve(t *testing.T, n *overlay.Node, c overlay.HTTPConfig) *site {
	t.Helper()
	api, err := n.HTTP(c)
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/chorus/", http.StripPrefix("/chorus", api))
	s := listen(t, mux)
	s.url += "/chorus"
	a := s.plain("GET", "/v1/openapi.json")
	if s.doc, err = openapi3.NewLoader().LoadFromData(a.body); err != nil {
		t.Fatal(err)
	}
	return s
}

// answer is what the API said.
type answer struct {
	*http.Response
	body []byte
}

// code returns the code of an error that says what to do; "" if it is none.
func (a answer) code() client.ErrorCode {
	var doc struct{ Error client.Error }
	if json.Unmarshal(a.body, &doc) != nil || doc.Error.Message == "" || doc.Error.Fix == "" {
		return ""
	}
	return doc.Error.Code
}

// plain sends a request without a check. Headers are "Name: value"; a text without a name is the body.
func (s *site) plain(method, path string, more ...string) answer {
	s.t.Helper()
	_, a := s.send(method, path, more...)
	return a
}

func (s *site) send(method, path string, more ...string) (*http.Request, answer) {
	s.t.Helper()
	var body io.Reader = http.NoBody
	header := make(http.Header)
	for _, text := range more {
		if name, value, ok := strings.Cut(text, ": "); ok {
			header.Set(name, value)
		} else {
			body = strings.NewReader(text)
		}
	}
	r, err := http.NewRequestWithContext(s.t.Context(), method, s.url+path, body)
	if err != nil {
		s.t.Fatal(err)
	}
	r.Header, r.Host = header, header.Get("Host")
	resp, err := s.client.Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	defer resp.Body.Close()
	a := answer{Response: resp}
	if a.body, err = io.ReadAll(resp.Body); err != nil {
		s.t.Fatal(err)
	}
	return r, a
}

var placeholder = regexp.MustCompile(`\{\w+\}`)

// call sends a request to a path of the document, such as "/v1/keys/{key}?w=all". The answer has to be one that the document
// describes and, if all went well, the request too.
func (s *site) call(method, pattern, key string, more ...string) answer {
	s.t.Helper()
	r, a := s.send(method, placeholder.ReplaceAllLiteralString(pattern, url.PathEscape(key)), more...)
	path, _, _ := strings.Cut(pattern, "?")
	item := s.doc.Paths.Value(path)
	if item == nil || item.GetOperation(method) == nil {
		s.t.Fatalf("%s %s is not described", method, path)
	}
	in := &openapi3filter.RequestValidationInput{
		Request: r, PathParams: map[string]string{"key": key, "job": key, "peer": key, "lock": key, "namespace": key, "table": key, "stream": key}, QueryParams: r.URL.Query(),
		Route:   &routers.Route{Spec: s.doc, Path: path, PathItem: item, Method: method, Operation: item.GetOperation(method)},
		Options: &openapi3filter.Options{AuthenticationFunc: openapi3filter.NoopAuthenticationFunc, ExcludeRequestBody: true, IncludeResponseStatus: true},
	}
	if a.StatusCode < 400 {
		if err := openapi3filter.ValidateRequest(s.t.Context(), in); err != nil {
			s.t.Errorf("%s %s was answered, and the document does not allow it: %v", method, r.URL, err)
		}
	}
	if err := openapi3filter.ValidateResponse(s.t.Context(), &openapi3filter.ResponseValidationInput{
		RequestValidationInput: in, Status: a.StatusCode, Header: a.Header, Body: io.NopCloser(bytes.NewReader(a.body)), Options: in.Options,
	}); err != nil {
		s.t.Errorf("%s %s: the document does not describe the answer %d %.300s: %v", method, r.URL, a.StatusCode, a.body, err)
	}
	return a
}

// A value that was put at one peer is read at another, whole and in ranges, whatever its size and its key.
func TestKeys(t *testing.T) { bubble.Parallel(t, testKeys) }

func testKeys(t *testing.T) {
	nodes := overlaytest.Start(t, 3).Nodes()
	a, b := serve(t, nodes[0], overlay.HTTPConfig{Role: "member"}), serve(t, nodes[1], overlay.HTTPConfig{Role: "read"})
	large := strings.Repeat("0123456789abcdef", 50_000) // several chunks
	keys := []string{"a/b", "a//b", "a/../b", "a%2Fb", "a?b#c d", "/", "ö/\n<b>", "..a"}
	for i, key := range keys {
		value := []string{key, large}[i%2]
		put := a.call("PUT", "/v1/keys/{key}?ttl=1h&w=all", key, value)
		if put.StatusCode != 200 {
			t.Fatalf("put %q: %d %s", key, put.StatusCode, put.body)
		}
		get := b.call("GET", "/v1/keys/{key}", key)
		if get.StatusCode != 200 || string(get.body) != value || get.Header.Get("ETag") != put.Header.Get("ETag") || get.Header.Get("Chorus-Expires") == "" {
			t.Errorf("get %q: %d, %d bytes, %v", key, get.StatusCode, len(get.body), get.Header)
		}
		if same := b.call("GET", "/v1/keys/{key}", key, "If-None-Match: "+get.Header.Get("ETag")); same.StatusCode != 304 {
			t.Errorf("get %q again: %d", key, same.StatusCode)
		}
	}
	if got := b.call("GET", "/v1/keys/{key}", keys[1], "Range: bytes=700000-700009"); got.StatusCode != 206 || string(got.body) != large[700000:700010] {
		t.Errorf("range: %d %.100q", got.StatusCode, got.body)
	}
	if got := b.call("HEAD", "/v1/keys/{key}", keys[1]); got.StatusCode != 200 || got.ContentLength != int64(len(large)) {
		t.Errorf("head: %d, %d bytes", got.StatusCode, got.ContentLength)
	}

	slices.Sort(keys)
	var listed []string
	for next := ""; ; {
		var page struct {
			Keys []string
			Next string
		}
		got := b.call("GET", "/v1/keys?limit=3&after="+url.QueryEscape(next), "")
		if err := json.Unmarshal(got.body, &page); err != nil || got.StatusCode != 200 {
			t.Fatalf("list: %d %s", got.StatusCode, got.body)
		}
		listed = append(listed, page.Keys...)
		if next = page.Next; next == "" {
			break
		}
	}
	if !slices.Equal(listed, keys) {
		t.Errorf("listed %q, want %q", listed, keys)
	}

	if got := a.call("DELETE", "/v1/keys/{key}", "a/b"); got.StatusCode != 200 {
		t.Errorf("delete: %d %s", got.StatusCode, got.body)
	}
	if got := b.call("GET", "/v1/keys/{key}", "a/b"); got.StatusCode != 404 || got.code() != client.CodeNotFound {
		t.Errorf("get what is deleted: %d %s", got.StatusCode, got.body)
	}
}

// Keys are deleted by a prefix, but not by a request that names none, nor by a caller that may only read.
func TestDeletePrefix(t *testing.T) { bubble.Parallel(t, testDeletePrefix) }

func testDeletePrefix(t *testing.T) {
	s := serve(t, overlaytest.Start(t, 1).Nodes()[0], overlay.HTTPConfig{Role: "member", Tokens: map[string]string{reader: "read"}})
	for _, key := range []string{"logs/a", "logs/b", "login"} {
		s.call("PUT", "/v1/keys/{key}", key, "v")
	}
	if got := s.call("DELETE", "/v1/keys?prefix=logs/", "", "Authorization: Bearer "+reader); got.code() != client.CodeRefused {
		t.Errorf("a reader: %d %s", got.StatusCode, got.body)
	}
	for _, tt := range [][2]string{
		{"", `"usage"`}, {"?prefix=log", `"usage"`}, {"?prefix=logs/&w=all", `"deleted":2`}, {"?prefix=log&any-namespace=true", `"deleted":1`},
	} {
		if got := s.call("DELETE", "/v1/keys"+tt[0], ""); !strings.Contains(string(got.body), tt[1]) {
			t.Errorf("%q: %d %s, want %s", tt[0], got.StatusCode, got.body, tt[1])
		}
	}
}

// Whatever is wrong with a request has a status, a code and advice, and changes nothing.
func TestBadRequests(t *testing.T) { bubble.Parallel(t, testBadRequests) }

func testBadRequests(t *testing.T) {
	n := overlaytest.Start(t, 1).Nodes()[0]
	s := serve(t, n, overlay.HTTPConfig{Role: "member"})
	if _, err := n.Put(t.Context(), "k", []byte("value")); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		name         string
		method, path string
		more         []string
		status       int
		code         client.ErrorCode
	}{
		{"range beyond the end", "GET", "/v1/keys/k", []string{"Range: bytes=5-"}, 416, client.CodeUsage},
		{"packed body", "PUT", "/v1/keys/k", []string{"Content-Encoding: gzip", "x"}, 415, client.CodeUsage},
		{"another version", "GET", "/v1/keys/k", []string{`If-Match: "1"`}, 412, client.CodeConflict},
		{"If-Match on a plain key", "PUT", "/v1/keys/k", []string{`If-Match: "1"`, "x"}, 400, client.CodeUsage},
		{"If-None-Match on a plain key", "DELETE", "/v1/keys/k", []string{`If-None-Match: *`}, 400, client.CodeUsage},
		{"part of a value", "PUT", "/v1/keys/k", []string{"Content-Range: bytes 0-0/5", "x"}, 400, client.CodeUsage},
		{"no key", "PUT", "/v1/keys/", []string{"x"}, 400, client.CodeBadKey},
		{"long key", "PUT", "/v1/keys/" + strings.Repeat("k", 1025), []string{"x"}, 400, client.CodeKeyTooLong},
		{"key that is no text", "PUT", "/v1/keys/%FF", []string{"x"}, 400, client.CodeBadKey},
		{"key of the system", "PUT", "/v1/keys/_ns%2Fx", []string{"x"}, 400, client.CodeBadKey},
		{"misspelt parameter", "PUT", "/v1/keys/k?tll=1h", []string{"x"}, 400, client.CodeUsage},
		{"parameter twice", "PUT", "/v1/keys/k?ttl=1h&ttl=2h", []string{"x"}, 400, client.CodeUsage},
		{"time that is none", "PUT", "/v1/keys/k?ttl=soon", []string{"x"}, 400, client.CodeUsage},
		{"level that is none", "PUT", "/v1/keys/k?w=most", []string{"x"}, 400, client.CodeUsage},
		{"page that is too large", "GET", "/v1/keys?limit=5000", nil, 400, client.CodeUsage},
		{"no such path", "GET", "/v2/keys", nil, 404, client.CodeUsage},
		{"no such method", "POST", "/v1/keys/k", []string{"x"}, 405, client.CodeUsage},
		{"another Host", "DELETE", "/v1/keys/k", []string{"Host: example.org"}, 403, client.CodeRefused},
		{"another Origin", "DELETE", "/v1/keys/k", []string{"Origin: http://example.org"}, 403, client.CodeRefused},
		{"an Origin without a name", "DELETE", "/v1/keys/k", []string{"Origin: null"}, 403, client.CodeRefused},
	} {
		got := s.plain(test.method, test.path, test.more...)
		if got.StatusCode != test.status || got.code() != test.code {
			t.Errorf("%s: %d %s, want %d and %s", test.name, got.StatusCode, got.body, test.status, test.code)
		}
	}
	if got := s.call("GET", "/v1/keys/{key}", "k"); string(got.body) != "value" {
		t.Errorf("the value is %q", got.body)
	}
}

// A path that others would change on the way is refused, and the advice names one that they do not.
func TestAmbiguousPaths(t *testing.T) { bubble.Parallel(t, testAmbiguousPaths) }

func testAmbiguousPaths(t *testing.T) {
	n := overlaytest.Start(t, 1).Nodes()[0]
	api, err := n.HTTP(overlay.HTTPConfig{Role: "member"})
	if err != nil {
		t.Fatal(err)
	}
	send := func(method, path string) answer {
		t.Helper()
		r := httptest.NewRequest(method, "http://localhost"+path, strings.NewReader("x"))
		w := httptest.NewRecorder()
		api.ServeHTTP(w, r)
		return answer{w.Result(), w.Body.Bytes()}
	}
	for _, path := range []string{"a//b", "a/../b", "a/./b", "/a", "..", "."} {
		refused := send("PUT", "/v1/keys/"+path)
		if refused.StatusCode != 400 || refused.code() != client.CodeBadKey {
			t.Errorf("%q: %d %s", path, refused.StatusCode, refused.body)
			continue
		}
		var doc struct{ Error client.Error }
		if err := json.Unmarshal(refused.body, &doc); err != nil {
			t.Fatal(err)
		}
		_, better, _ := strings.Cut(doc.Error.Fix, ": ")
		if got := send("PUT", better); got.StatusCode != 200 {
			t.Errorf("%s: %d %s", better, got.StatusCode, got.body)
		}
		if _, err := n.Get(t.Context(), path); err != nil {
			t.Errorf("%s is not the key %q: %v", better, path, err)
		}
	}
}

// A token allows what its role does, and another one nothing.
func TestRoles(t *testing.T) { bubble.Parallel(t, testRoles) }

func testRoles(t *testing.T) {
	n := overlaytest.Start(t, 1).Nodes()[0]
	s := serve(t, n, overlay.HTTPConfig{Tokens: map[string]string{reader: "read", writer: "member"}})
	for _, test := range []struct {
		shown       string
		read, write int
	}{
		{"", 401, 401},
		{"Bearer", 401, 401},
		{"Bearer wrong", 401, 401},
		{"Basic " + writer, 401, 401},
		{"Bearer " + reader, 200, 403},
		{"Bearer " + writer, 200, 200},
	} {
		if got := s.call("GET", "/v1/keys", "", "Authorization: "+test.shown); got.StatusCode != test.read || test.read != 200 && got.code() != client.CodeRefused {
			t.Errorf("%q reads: %d %s, want %d", test.shown, got.StatusCode, got.body, test.read)
		}
		if got := s.call("PUT", "/v1/keys/{key}", "k", "Authorization: "+test.shown, "x"); got.StatusCode != test.write || test.write != 200 && got.code() != client.CodeRefused {
			t.Errorf("%q writes: %d %s, want %d", test.shown, got.StatusCode, got.body, test.write)
		}
	}
	for _, c := range []overlay.HTTPConfig{{Role: "king"}, {Tokens: map[string]string{reader: ""}}, {Tokens: map[string]string{"short": "read"}}} {
		if _, err := n.HTTP(c); client.AsError(err) == nil || client.AsError(err).Code != client.CodeUsage {
			t.Errorf("%v: %v", c, err)
		}
	}
}

func TestServers(t *testing.T) { bubble.Parallel(t, testServers) }

func testServers(t *testing.T) {
	nodes := overlaytest.Start(t, 2).Nodes()
	s := serve(t, nodes[0], overlay.HTTPConfig{Role: "member"})
	for _, test := range []struct {
		method, peer string
		status       int
		has          string
	}{
		{"PUT", nodes[1].ID(), 200, `"server":true`},
		{"DELETE", nodes[1].ID(), 200, `"server":false`},
		{"PUT", nodes[0].ID(), 403, "itself"},
		{"PUT", "nobody", 404, "not-found"},
	} {
		if got := s.call(test.method, "/v1/servers/{peer}", test.peer); got.StatusCode != test.status || !strings.Contains(string(got.body), test.has) {
			t.Errorf("%s %s: %d %s", test.method, test.peer, got.StatusCode, got.body)
		}
	}
}
