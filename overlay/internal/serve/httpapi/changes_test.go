package httpapi_test

import (
	"bufio"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

// events reads server-sent events.
type events struct {
	s     *site
	resp  *http.Response
	lines *bufio.Scanner
	id    string // the last one
}

// follow begins to read events. The caller closes them.
func (s *site) follow(query, id string) *events {
	s.t.Helper()
	r, err := http.NewRequestWithContext(s.t.Context(), "GET", s.url+"/v1/changes?"+query, http.NoBody)
	if err != nil {
		s.t.Fatal(err)
	}
	if id != "" {
		r.Header.Set("Last-Event-ID", id)
	}
	resp, err := s.client.Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	if resp.StatusCode != 200 || resp.Header.Get("Content-Type") != "text/event-stream" {
		s.t.Fatalf("%d %v", resp.StatusCode, resp.Header)
	}
	e := &events{s: s, resp: resp, lines: bufio.NewScanner(resp.Body), id: id}
	e.lines.Buffer(nil, 1<<20)
	return e
}

func (e *events) close() { e.resp.Body.Close() }

// next returns the next event as a browser would, or the kind "id" and no data where only an ID came.
func (e *events) next() (kind, data string) {
	e.s.t.Helper()
	kind = "message"
	for named := false; e.lines.Scan(); {
		name, value, _ := strings.Cut(e.lines.Text(), ":")
		value = strings.TrimPrefix(value, " ")
		switch {
		case name == "id":
			e.id, named = value, true
		case name == "event":
			kind = value
		case name == "data":
			data += value
		case e.lines.Text() == "" && data != "":
			return kind, data
		case e.lines.Text() == "" && named:
			return "id", ""
		}
	}
	e.s.t.Fatalf("the events ended: %v", e.lines.Err())
	return "", ""
}

// change returns the next change, which has to be as the document says.
func (e *events) change() (c client.Event) {
	e.s.t.Helper()
	kind, data := e.next()
	for kind == "id" {
		kind, data = e.next()
	}
	var doc any
	if err := json.Unmarshal([]byte(data), &doc); err != nil || kind != "message" {
		e.s.t.Fatalf("%s %s: %v", kind, data, err)
	}
	if err := e.s.doc.Components.Schemas["Change"].Value.VisitJSON(doc); err != nil {
		e.s.t.Errorf("%s is not what the document describes: %v", data, err)
	}
	if err := json.Unmarshal([]byte(data), &c); err != nil {
		e.s.t.Fatal(err)
	}
	return c
}

// Who follows changes at one peer goes on at another one with the last event ID, and misses nothing.
func TestChangesGoOnElsewhere(t *testing.T) { bubble.Parallel(t, testChangesGoOnElsewhere) }

func testChangesGoOnElsewhere(t *testing.T) {
	ring := overlaytest.Start(t, 3)
	ring.Settle() // one of them dies
	nodes := ring.Nodes()
	put := func(key string) {
		t.Helper()
		if _, err := nodes[2].Put(t.Context(), key, []byte("v")); err != nil {
			t.Fatal(err)
		}
	}
	seen := make(map[string]bool)
	until := func(e *events, key string) {
		t.Helper()
		for !seen[key] {
			if c := e.change(); c.Kind == client.EventPut {
				seen[c.Key] = true
			}
		}
	}
	put("w/old")
	put("other")
	a := serve(t, nodes[0], overlay.HTTPConfig{Role: "read"}).follow("prefix=w/&existing=true", "")
	until(a, "w/old")
	put("w/1")
	until(a, "w/1")
	for kind := ""; kind != "id"; { // comes although nothing changes
		kind, _ = a.next()
	}
	a.close()
	nodes[0].Kill()

	put("w/2")
	site := serve(t, nodes[1], overlay.HTTPConfig{Role: "read"})
	b := site.follow("prefix=w/", a.id)
	defer b.close()
	until(b, "w/2")
	put("w/3")
	until(b, "w/3")
	if seen["other"] {
		t.Error("a key without the prefix showed")
	}
	for _, query := range []string{"prefix=x/&cursor=" + a.id, "cursor=nonsense", "existing=perhaps"} {
		if got := site.plain("GET", "/v1/changes?"+query); got.StatusCode != 400 || got.code() != client.CodeUsage {
			t.Errorf("%.40s: %d %s", query, got.StatusCode, got.body)
		}
	}
}

// An event ID that is so old that deletes may be forgotten is refused, with the advice to begin anew.
func TestOldEventID(t *testing.T) { bubble.Parallel(t, testOldEventID) }

func testOldEventID(t *testing.T) {
	ring := overlaytest.Start(t, 1, func(_ int, c *overlay.Config) { c.ReclaimAfter = 300 * time.Millisecond })
	n := ring.Nodes()[0]
	keys := []string{"w/1", "w/2", "w/3"}
	for _, key := range keys {
		if _, err := n.Put(t.Context(), key, nil); err != nil {
			t.Fatal(err)
		}
	}
	first := serve(t, n, overlay.HTTPConfig{Role: "read"}).follow("prefix=w/", "")
	if kind, _ := first.next(); kind != "id" {
		t.Fatalf("%s, want an ID at once", kind)
	}
	first.close()
	for _, key := range keys {
		if _, err := n.Delete(t.Context(), key); err != nil {
			t.Fatal(err)
		}
	}
	// A peer that starts again remembers no changes, and forgets deletes in its own time. Until then it shows them.
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	site := serve(t, ring.Restart(n), overlay.HTTPConfig{Role: "read"})
	for {
		e := site.follow("prefix=w/", first.id)
		kind, data := e.next()
		if kind == "id" {
			kind, data = e.next()
		}
		for kind == "message" { // an ID follows when there is nothing more to show
			kind, data = e.next()
		}
		e.close()
		if kind == "failed" {
			a := answer{body: []byte(data)}
			if a.code() != client.CodeLapsed || e.id != "" {
				t.Errorf("%s, and the last ID is %q", data, e.id)
			}
			return
		}
	}
}

// The callers that follow changes have a bound, and leave room for others when they go.
func TestTooManyFollowers(t *testing.T) { bubble.Parallel(t, testTooManyFollowers) }

func testTooManyFollowers(t *testing.T) {
	site := serve(t, overlaytest.Start(t, 1).Nodes()[0], overlay.HTTPConfig{Role: "read", Tokens: map[string]string{reader: "read"}})
	var open []*events
	for range 64 {
		open = append(open, site.follow("", ""))
	}
	if got := site.plain("GET", "/v1/changes"); got.StatusCode != 503 || got.code() != client.CodeOverloaded {
		t.Errorf("%d %s", got.StatusCode, got.body)
	}
	if got := site.plain("GET", "/v1/keys"); got.StatusCode != 200 {
		t.Errorf("others wait for them: %d %s", got.StatusCode, got.body)
	}
	r, err := http.NewRequestWithContext(t.Context(), "GET", site.url+"/v1/changes", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+reader)
	other, err := site.client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	other.Body.Close()
	if other.StatusCode != 200 {
		t.Errorf("who has a token waits for them: %d", other.StatusCode)
	}
	for _, e := range open {
		e.close()
	}
	for site.busy() {
		time.Sleep(10 * time.Millisecond)
	}
}

// busy reports whether there is no room to follow changes.
func (s *site) busy() bool {
	s.t.Helper()
	r, err := s.client.Get(s.url + "/v1/changes")
	if err != nil {
		s.t.Fatal(err)
	}
	defer r.Body.Close()
	return r.StatusCode == http.StatusServiceUnavailable
}
