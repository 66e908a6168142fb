package httpapi_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3filter"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

func init() {
	for _, kind := range []string{"application/x-ndjson", "application/vnd.apache.parquet"} {
		openapi3filter.RegisterBodyDecoder(kind, openapi3filter.FileBodyDecoder)
	}
}

// want is call for an answer that must have a status and contain a text.
func (s *site) want(status int, has, method, pattern, key string, more ...string) answer {
	s.t.Helper()
	a := s.call(method, pattern, key, more...)
	if a.StatusCode != status || !strings.Contains(string(a.body), has) {
		s.t.Errorf("%s %s %q: %d %.400s, want %d and %s", method, pattern, key, a.StatusCode, a.body, status, has)
	}
	return a
}

// bank serves a ring of one peer with the ordered namespace bank.
func bank(t *testing.T, c ...func(int, *overlay.Config)) *site {
	s := serve(t, overlaytest.Start(t, 1, c...).Nodes()[0], overlay.HTTPConfig{Role: "member", Tokens: map[string]string{writer: "member"}})
	s.want(200, `"class":"ordered"`, "PATCH", "/v1/namespaces/{namespace}", "bank", `{"class":"ordered"}`)
	return s
}

// bankWithSQL is bank with the engine, and a home for the files of queries.
func bankWithSQL(t *testing.T, more ...func(int, *overlay.Config)) (s *site, home string) {
	engine := programs.SQL(t)
	home = t.TempDir()
	return bank(t, append(more, func(_ int, c *overlay.Config) { c.SQL, c.Home, c.Engine = engine, home, "memory" })...), home
}

func TestOrderedKeys(t *testing.T) { bubble.Parallel(t, testOrderedKeys) }

func testOrderedKeys(t *testing.T) {
	s, key := bank(t), "/v1/keys/{key}"
	tag := s.want(200, "version", "PUT", key, "bank/ada", "If-None-Match: *", "100").Header.Get("ETag")
	s.want(412, "conflict", "PUT", key, "bank/ada", "If-None-Match: *", "0")
	s.want(200, "version", "PUT", key, "bank/ada", "If-Match: "+tag, "70")
	s.want(412, "conflict", "DELETE", key, "bank/ada", "If-Match: "+tag)
	s.want(412, "conflict", "DELETE", key, "bank/bob", "If-Match: *")
	move := `{"if":[{"key":"bank/ada","text":"70"}],"then":[{"do":"put","key":"bank/ada","text":"40"},{"do":"put","key":"bank/bob","text":"30"}],"else":[{"do":"get","key":"bank/ada"}]}`
	s.want(200, `"succeeded":true`, "POST", "/v1/txn", "", move)
	s.want(200, `"value":"NDA="`, "POST", "/v1/txn", "", move)
	s.want(400, "exactly one", "POST", "/v1/txn", "", `{"if":[{"key":"bank/a","missing":true,"text":"1"}]}`)
	s.want(200, `"succeeded":false`, "POST", "/v1/txn", "", `{"if":[{"key":"bank/ada","version":`+strings.Trim(tag, `"`)+`}]}`)
	s.want(200, `"succeeded":true`, "POST", "/v1/txn", "", `{"if":[{"key":"bank/ada","version":`+s.call("GET", key, "bank/ada").Header.Get("ETag")+`}]}`)
	s.want(400, "text in place of value", "POST", "/v1/txn", "", `{"then":[{"do":"put","key":"bank/a","value":"100"}]}`)
	s.want(400, "key has the JSON type number, and must be a string", "POST", "/v1/txn", "", `{"if":[{"key":1}]}`)
	s.want(400, "must be a string", "PATCH", "/v1/namespaces/{namespace}", "cache", `{"w":2}`)
	s.want(400, "twice", "POST", "/v1/txn", "", `{"then":[{"do":"get","key":"bank/a","key":"bank/b"}]}`)
	s.want(200, `"value":"MzA="`, "GET", "/v1/keys?prefix=bank/&values=true", "")
	s.want(200, "version", "PUT", key, "big/a", strings.Repeat("x", 600<<10))
	s.want(200, `"omitted":"large"`, "GET", "/v1/keys?prefix=big/&values=true", "")
	s.want(200, `"bank"`, "GET", "/v1/namespaces", "")
	s.want(400, "no setting", "PATCH", "/v1/namespaces/{namespace}", "bank", `{"tll":"1h"}`)
	s.want(200, `"alive"`, "GET", "/v1/peers", "")
	s.want(200, `"checks"`, "GET", "/v1/findings", "")
}

// RFC 9110, 13.1.1 and 14.2.
func TestRangesAndConditions(t *testing.T) { bubble.Parallel(t, testRangesAndConditions) }

func testRangesAndConditions(t *testing.T) {
	s := bank(t)
	s.want(200, "", "PUT", "/v1/keys/{key}", "k", "value")
	s.want(200, "value", "GET", "/v1/keys/{key}", "k", "Range: lines=0-1")
	s.want(200, "value", "GET", "/v1/keys/{key}", "k", "Range: bytes=0-1,3-4")
	s.want(206, "al", "GET", "/v1/keys/{key}", "k", "Range: Bytes=1-2")
	s.want(200, "", "HEAD", "/v1/keys/{key}", "k", "Range: bytes=0-1")
	s.want(200, `"count":3`, "POST", "/v1/registers/{key}?by=3", "visits")
	s.want(204, "", "DELETE", "/v1/registers/{key}", "visits", "If-Match: *")
	s.want(412, "no value", "DELETE", "/v1/registers/{key}", "visits", "If-Match: *")
}

// A holder that vanishes loses the lock, and its token no longer writes.
func TestLockOfAVanishedHolder(t *testing.T) { bubble.Parallel(t, testLockOfAVanishedHolder) }

func testLockOfAVanishedHolder(t *testing.T) {
	s, path := bank(t), "/v1/locks/{lock}"
	var first, second struct{ Token, Lease string }
	json.Unmarshal(s.want(200, "token", "POST", path+"?ttl=2s", "bank/l", "ada").body, &first)
	json.Unmarshal(s.want(200, "token", "POST", path+"?wait=5m&ttl=1h", "bank/l", "bob").body, &second)
	s.want(409, "bob", "POST", path, "bank/l")
	s.want(409, "conflict", "POST", path+"?wait=100ms", "bank/l")
	s.want(200, `"value":"Ym9i"`, "GET", path+"?wait=1m", "bank/l")
	s.want(204, "", "PUT", "/v1/guards/{key}?lock=bank/l", "bank/a")
	s.want(200, `"bank/a":"bank/l"`, "GET", "/v1/guards?namespace=bank", "")
	s.want(409, "token-lost", "PUT", "/v1/keys/{key}?token="+url.QueryEscape(first.Token), "bank/a", "1")
	s.want(409, "token-lost", "PUT", path+"?lease="+first.Lease, "bank/l")
	s.want(200, "version", "PUT", "/v1/keys/{key}?token="+url.QueryEscape(second.Token), "bank/a", "If-None-Match: *", "1")
	s.want(409, "token-lost", "DELETE", path+"?lease="+second.Lease, "bank/other")
	s.want(204, "", "PUT", path+"?lease="+second.Lease, "bank/l")
	s.want(204, "", "DELETE", path+"?lease="+second.Lease, "bank/l")
	s.want(200, `"held":false`, "GET", path+"?wait=50ms", "bank/l")
}

func TestEvents(t *testing.T) { bubble.Parallel(t, testEvents) }

func testEvents(t *testing.T) {
	s, path := bank(t), "/v1/events/{table}"
	s.want(200, `"next":3`, "POST", path+"?sender=a&number=1", "clicks", `[{"n":1},{"n":2}]`)
	s.want(200, `"repeated":true`, "POST", path+"?sender=a&number=1", "clicks", `[{"n":1},{"n":2}]`)
	s.want(400, "event 2", "POST", path, "clicks", "{\"n\":9}\n{")
	s.want(200, `"next":4`, "POST", path, "clicks", "{\"n\":3}\n")
	s.want(400, "belongs to the table", "POST", "/v1/txn", "", `{"then":[{"do":"delete","key":"clicks/head"}]}`)
	if got := s.want(200, "", "GET", path+"?from=-2&limit=1", "clicks"); string(got.body) != "{\"n\":2}\n" || got.Header.Get("Chorus-Next") != "3" {
		t.Errorf("read: %q %v", got.body, got.Header)
	}
	r, _ := http.NewRequestWithContext(t.Context(), "GET", s.url+"/v1/events/clicks?follow=true", nil)
	r.Header.Set("Last-Event-ID", "2")
	resp, err := s.client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	s.want(200, "", "POST", path, "clicks", `{"n":4}`)
	var got string
	for in := bufio.NewScanner(resp.Body); !strings.Contains(got, `"n":4`) && in.Scan(); {
		got += in.Text()
	}
	if want := `id: 2id: 3data: {"n":3}id: 4data: {"n":4}`; got != want {
		t.Errorf("followed %s, want %s", got, want)
	}
	s.want(200, `"keep_bytes":1048576`, "PUT", "/v1/tables/{table}", "clicks", `{"keep_bytes":"1MiB"}`)
	s.want(200, `"clicks"`, "GET", "/v1/tables", "")
	s.want(204, "", "DELETE", "/v1/tables/{table}", "clicks")
}

func TestSQL(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	s, home := bankWithSQL(t)
	s.want(200, "", "POST", "/v1/events/{table}", "clicks", `{"page":"=a","at":"2026-01-01T10:00:00Z"}`)
	s.want(200, `{"n":1}`, "POST", "/v1/sql", "", "select count(*) n from clicks")
	s.want(200, "PAR1", "GET", "/v1/sql?format=parquet&q=from+clicks", "")
	s.want(200, "page\n'=a\n", "POST", "/v1/sql?format=csv&escape-formulas=true", "", "select page from clicks")
	s.want(200, "clicks", "POST", "/v1/sql", "", "show tables")
	file := filepath.Join(t.TempDir(), "own.csv")
	os.WriteFile(file, []byte("a\nprivate\n"), 0o600)
	for _, q := range []string{"from '%s'", `from "%s"`, "from read_text('%s')", "from glob('%s')", "copy clicks to '%s'", "from query('from ''%s''')"} {
		if got := s.call("POST", "/v1/sql", "", fmt.Sprintf(q, file)); got.StatusCode/100 != 4 || strings.Contains(string(got.body), "private") {
			t.Errorf("%s: %d %s", q, got.StatusCode, got.body)
		}
	}
	const endless = "select sum(hash(i)) from range(100000000000000) t(i)"
	s.want(504, "stopped after", "POST", "/v1/sql?timeout=300ms", "", endless)
	folders := func() int { list, _ := filepath.Glob(filepath.Join(home, "queries", "run-*")); return len(list) }
	wait.For(t, "earlier queries have ended", func() bool { return folders() == 0 })
	ctx, leave := context.WithCancel(t.Context())
	r, _ := http.NewRequestWithContext(ctx, "POST", s.url+"/v1/sql?timeout=10m", strings.NewReader(endless))
	go s.client.Do(r) //nolint:bodyclose // it is cancelled
	wait.For(t, "the query runs", func() bool { return folders() == 1 })
	leave()
	wait.For(t, "the query ends with its caller", func() bool { return folders() == 0 })

	s.want(200, `"into":"counts"`, "POST", "/v1/streams", "", `{"query":"select count(*) n from clicks group by window(1 minute)","into":"counts"}`)
	s.want(200, `"counts"`, "GET", "/v1/streams", "")
	s.want(409, "DELETE /v1/streams", "DELETE", "/v1/tables/{table}", "clicks")
	s.want(200, "", "POST", "/v1/events/{table}", "odd", strings.Repeat(`{"v":1}`, 200)+`{"v":"x"}`)
	s.want(422, "bad-file", "POST", "/v1/sql", "", "select sum(v) from odd")
	s.want(204, "", "DELETE", "/v1/streams/{stream}", "counts")
}

// Each route refuses every role below its own, and lets its own pass.
func TestRolesOfAllRoutes(t *testing.T) { bubble.Parallel(t, testRolesOfAllRoutes) }

func testRolesOfAllRoutes(t *testing.T) {
	roles := []string{"", "read", "submit", "member"}
	tokens := map[string]string{reader + "read": "read", reader + "submit": "submit", reader + "member": "member"}
	s := serve(t, overlaytest.Start(t, 1).Nodes()[0], overlay.HTTPConfig{Tokens: tokens})
	for path, item := range s.doc.Paths.Map() {
		for method, op := range item.Operations() {
			allowed := !strings.Contains(op.Description, "Needs the role")
			for _, role := range roles {
				allowed = allowed || strings.Contains(op.Description, "Needs the role "+role+".")
				got := s.plain(method, placeholder.ReplaceAllString(path, "x")+"?unknown=1", "Authorization: Bearer "+reader+role)
				if refused := got.StatusCode == 401 || got.StatusCode == 403; refused == allowed {
					t.Errorf("%s %s with the role %q: %d", method, path, role, got.StatusCode)
				}
			}
		}
	}
}

func TestExamplesInOtherLanguages(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	for program, file := range map[string]string{"python3": "chorus.py", "node": "chorus.mjs"} {
		t.Run(program, func(t *testing.T) {
			if _, err := exec.LookPath(program); err != nil {
				t.Skip(program + " is not installed")
			}
			s, _ := bankWithSQL(t)
			for n := 1; n <= 2; n++ {
				cmd := exec.CommandContext(t.Context(), program, "../../../../examples/http/"+file)
				cmd.Env = append(os.Environ(), "CHORUS_URL="+s.url, "CHORUS_TOKEN="+writer)
				out, err := cmd.CombinedOutput()
				if want := fmt.Sprintf("visit %d\n/docs %d\n/home %d\n", n, n, 2*n); err != nil || string(out) != want {
					t.Fatalf("%v: %s, want %s", err, out, want)
				}
			}
		})
	}
}
