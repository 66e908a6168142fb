package httpapi_test

import (
	"encoding/json"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

// Callers at several peers count up one register with If-Match, and no count is lost.
func TestRegisterCounts(t *testing.T) { bubble.Parallel(t, testRegisterCounts) }

func testRegisterCounts(t *testing.T) {
	nodes := overlaytest.Start(t, 3).Nodes()
	const each = 5
	var callers sync.WaitGroup
	for _, n := range nodes {
		s := serve(t, n, overlay.HTTPConfig{Role: "member"})
		callers.Go(func() {
			for done := 0; done < each; {
				got := s.call("GET", "/v1/registers/{key}", "a/n")
				sum, condition := 0, "If-None-Match: *"
				if got.StatusCode == 200 {
					sum, _ = strconv.Atoi(string(got.body))
					condition = "If-Match: " + got.Header.Get("ETag")
				}
				switch put := s.call("PUT", "/v1/registers/{key}", "a/n", condition, strconv.Itoa(sum+1)); {
				case put.StatusCode == 200:
					done++
				case put.StatusCode != 412 || put.code() != client.CodeConflict:
					t.Errorf("%d %s", put.StatusCode, put.body)
					return
				}
			}
		})
	}
	callers.Wait()
	r, err := nodes[0].ReadRegister(t.Context(), "a/n")
	if err != nil {
		t.Fatal(err)
	}
	if want := strconv.Itoa(each * len(nodes)); string(r.Value) != want {
		t.Errorf("%s, want %s", r.Value, want)
	}
}

func TestRegisters(t *testing.T) { bubble.Parallel(t, testRegisters) }

func testRegisters(t *testing.T) {
	n := overlaytest.Start(t, 1).Nodes()[0]
	s := serve(t, n, overlay.HTTPConfig{Role: "member"})
	for i, test := range []struct {
		method, path string
		more         []string
		status       int
		code         client.ErrorCode
	}{
		{"GET", "/v1/registers/{key}", nil, 404, client.CodeNotFound},
		{"PUT", "/v1/registers/{key}", []string{"x"}, 428, client.CodeUsage},
		{"PUT", "/v1/registers/{key}", []string{"If-Match: *", "x"}, 400, client.CodeUsage},
		{"PUT", "/v1/registers/{key}", []string{`If-Match: "one"`, "x"}, 400, client.CodeUsage},
		{"PUT", "/v1/registers/{key}", []string{`If-Match: "1"`, "x"}, 412, client.CodeConflict},
		{"PUT", "/v1/registers/{key}?ttl=1h", []string{"If-None-Match: *", "value"}, 200, ""},
		{"PUT", "/v1/registers/{key}", []string{"If-None-Match: *", "x"}, 412, client.CodeConflict},
		{"PUT", "/v1/registers/{key}", []string{`If-Match: "1"`, strings.Repeat("x", 600<<10)}, 413, client.CodeValueTooLarge},
		{"GET", "/v1/registers/{key}", []string{`If-None-Match: "1"`}, 304, ""},
		{"GET", "/v1/registers/{key}", []string{"Range: bytes=1-"}, 206, ""},
		{"HEAD", "/v1/registers/{key}", nil, 200, ""},
		{"PUT", "/v1/registers/{key}", []string{`If-Match: W/"1"`, "other"}, 200, ""},
		{"DELETE", "/v1/registers/{key}", nil, 428, client.CodeUsage},
		{"DELETE", "/v1/registers/{key}", []string{`If-Match: "1"`}, 412, client.CodeConflict},
	} {
		if got := s.call(test.method, test.path, "a/b", test.more...); got.StatusCode != test.status || got.code() != test.code {
			t.Errorf("%d: %s %q: %d %s, want %d %s", i, test.method, test.more, got.StatusCode, got.body, test.status, test.code)
		}
	}
	var page struct {
		Registers []client.Register
		Next      string
	}
	if got := s.call("GET", "/v1/registers?prefix=a", ""); json.Unmarshal(got.body, &page) != nil || len(page.Registers) != 1 || string(page.Registers[0].Value) != "other" || page.Next != "a/b" {
		t.Errorf("list: %s", got.body)
	}
	if got := s.call("GET", "/v1/registers?after=a/b", ""); string(got.body) != `{"registers":[]}`+"\n" {
		t.Errorf("list behind the last: %s", got.body)
	}
	for _, want := range []int{204, 412} {
		if got := s.call("DELETE", "/v1/registers/{key}", "a/b", "If-Match: *"); got.StatusCode != want {
			t.Errorf("delete: %d %s", got.StatusCode, got.body)
		}
	}
}

func TestHealth(t *testing.T) { bubble.Parallel(t, testHealth) }

func testHealth(t *testing.T) {
	ring := overlaytest.Start(t, 2)
	ring.Settle()
	var h client.Health
	if got := serve(t, ring.Nodes()[0], overlay.HTTPConfig{Role: "read"}).call("GET", "/v1/health", ""); json.Unmarshal(got.body, &h) != nil || got.StatusCode != 200 || h.Peers != 2 {
		t.Errorf("%d %s", got.StatusCode, got.body)
	}
}

func TestLost(t *testing.T) { bubble.Parallel(t, testLost) }

func testLost(t *testing.T) {
	s := serve(t, overlaytest.Start(t, 1).Nodes()[0], overlay.HTTPConfig{Role: "member"})
	for _, method := range []string{"GET", "DELETE"} {
		var l client.Losses
		if got := s.call(method, "/v1/lost", ""); json.Unmarshal(got.body, &l) != nil || l.Losses == nil || len(l.Losses) > 0 {
			t.Errorf("%s: %d %s", method, got.StatusCode, got.body)
		}
	}
}

func TestWeight(t *testing.T) { bubble.Parallel(t, testWeight) }

func testWeight(t *testing.T) {
	s := serve(t, overlaytest.Start(t, 1).Nodes()[0], overlay.HTTPConfig{Role: "member"})
	for body, want := range map[string]int{`{"weight":200}`: 200, `{"weight":0}`: 400, `{"weight":801}`: 400, `{}`: 400, `200`: 400} {
		if got := s.call("PUT", "/v1/weight", "", "Content-Type: application/json", body); got.StatusCode != want {
			t.Errorf("%s: %d %s", body, got.StatusCode, got.body)
		}
	}
	var w client.Weight
	if got := s.call("GET", "/v1/weight", ""); json.Unmarshal(got.body, &w) != nil || w.Weight != 200 || w.Positions != 16 {
		t.Errorf("%d %s", got.StatusCode, got.body)
	}
}
