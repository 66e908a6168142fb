package httpapi_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/serve/control"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

// upper is a function that peers have.
var upper = overlay.Func("upper/v1", func(_ context.Context, text []byte) ([]byte, error) {
	return []byte(strings.ToUpper(string(text))), nil
})

// A job is submitted, waited for and read, and what a role may not do with one is refused.
func TestJobs(t *testing.T) { bubble.Parallel(t, testJobs) }

func testJobs(t *testing.T) {
	n := overlaytest.Start(t, 1, func(_ int, c *overlay.Config) { c.Funcs = []overlay.AnyFunc{upper} }).Nodes()[0]
	s := serve(t, n, overlay.HTTPConfig{Role: "submit", Tokens: map[string]string{writer: "member"}})
	submit := func(doc string) string {
		t.Helper()
		var job struct{ Job string }
		if got := s.call("POST", "/v1/jobs", "", "Content-Type: application/json", doc); json.Unmarshal(got.body, &job) != nil || got.StatusCode != 200 || job.Job == "" {
			t.Fatalf("submit: %d %s", got.StatusCode, got.body)
		}
		return job.Job
	}
	id := submit(`{"code":{"func":"upper/v1"},"inputs":["YQ=="],"texts":["b","c"],"time":"10s","deadline":"1d"}`)
	var job client.Job
	for !job.Ended() {
		if got := s.call("GET", "/v1/jobs/{job}?wait=1m", id); json.Unmarshal(got.body, &job) != nil || got.StatusCode != 200 {
			t.Fatalf("wait: %d %s", got.StatusCode, got.body)
		}
	}
	outputs := ""
	for _, r := range job.Results {
		outputs += string(r.Output)
	}
	if job.State != "done" || outputs != "ABC" {
		t.Errorf("%s, %q", job.State, outputs)
	}

	var logs client.LogPart
	failed := submit(`{"code":{"func":"primes"},"texts":["many"]}`)
	for text := ""; !logs.Ended; {
		got := s.call("GET", "/v1/jobs/{job}/logs?follow=true&after="+logs.Next, failed)
		if text += string(got.body); json.Unmarshal(got.body, &logs) != nil || got.StatusCode != 200 || logs.Ended && strings.Count(text, "want a number") != 1 {
			t.Fatalf("logs: %d %s", got.StatusCode, text)
		}
	}

	waits := submit(`{"code":{"func":"nobody/v1"},"texts":["x"]}`)
	if got := s.call("GET", "/v1/jobs/{job}?wait=10ms", waits); got.StatusCode != 200 {
		t.Errorf("a job that does not end: %d %s", got.StatusCode, got.body)
	}
	if got := s.call("DELETE", "/v1/jobs/{job}", waits); got.StatusCode != 204 {
		t.Errorf("cancel: %d %s", got.StatusCode, got.body)
	}
	if got := s.call("GET", "/v1/jobs", "", "Authorization: Bearer "+writer); got.StatusCode != 200 || !strings.Contains(string(got.body), id) || !strings.Contains(string(got.body), `"cancelled"`) {
		t.Errorf("list: %d %s", got.StatusCode, got.body)
	}

	if got := s.call("PUT", "/v1/keys/{key}?ttl=1w", "k", "Authorization: Bearer "+writer, "v"); got.StatusCode != 200 {
		t.Errorf("a time to live in weeks: %d %s", got.StatusCode, got.body)
	}
	for _, test := range []struct {
		method, path, body string
		status             int
		code               client.ErrorCode
	}{
		{"GET", "/v1/jobs", "", 403, client.CodeRefused},
		{"POST", "/v1/jobs", `{"code":{"func":"upper/v1"},"texts":["x"],"grant":"app"}`, 403, client.CodeRefused},
		{"POST", "/v1/jobs", `{"code":{"func":"upper/v1"},"texts":["x"],"retires":3}`, 400, client.CodeUsage},
		{"POST", "/v1/jobs", `{"code":{"func":"upper/v1"},"texts":["x"]} {}`, 400, client.CodeUsage},
		{"POST", "/v1/jobs", `{"code":{"func":"upper/v1"},"texts":["x"],"time":"soon"}`, 400, client.CodeUsage},
		{"POST", "/v1/jobs", `{"code":{"func":"upper/v1"},"texts":["x"],"Texts":["y"]}`, 400, client.CodeUsage},
		{"POST", "/v1/jobs", `{"code":{"func":"a/v1","func":"upper/v1"},"texts":["x"]}`, 400, client.CodeUsage},
		{"POST", "/v1/jobs", `{"code":{"func":"upper/v1"},"texts":["x"],"memory":1024}`, 200, ""},
		{"POST", "/v1/jobs", `{"code":{"func":"upper/v1"},"texts":["x"],"memory":"1GiB"}`, 200, ""},
		{"POST", "/v1/jobs", `{"code":{"func":"upper/v1"},"texts":["x"],"memory":"much"}`, 400, client.CodeUsage},
		{"POST", "/v1/jobs", `{"code":`, 400, client.CodeUsage},
		{"POST", "/v1/jobs", `{"code":{"func":"` + strings.Repeat("x", 17<<20) + `"}}`, 413, client.CodeValueTooLarge},
		{"GET", "/v1/jobs/" + id + "?wait=1h", "", 400, client.CodeUsage},
		{"GET", "/v1/jobs/" + id + "?from=-1", "", 400, client.CodeUsage},
		{"GET", "/v1/jobs/" + strings.Repeat("0", len(id)), "", 404, client.CodeNotFound},
	} {
		if got := s.plain(test.method, test.path, test.body); got.StatusCode != test.status || got.code() != test.code {
			t.Errorf("%s %s %.80s: %d %s, want %d %s", test.method, test.path, test.body, got.StatusCode, got.body, test.status, test.code)
		}
	}
}

// Callers with the role submit share the queue of tasks with the peer's owner, and cannot fill it.
func TestTooManyTasks(t *testing.T) { bubble.Parallel(t, testTooManyTasks) }

func testTooManyTasks(t *testing.T) {
	n := overlaytest.Start(t, 1, func(_ int, c *overlay.Config) { c.Funcs = []overlay.AnyFunc{upper} }).Nodes()[0]
	s := serve(t, n, overlay.HTTPConfig{Role: "submit", Tokens: map[string]string{writer: "member"}})
	submit := func(tasks, status int, more ...string) (job struct{ Job string }) {
		t.Helper()
		doc := `{"code":{"func":"nobody/v1"},"texts":["x"` + strings.Repeat(`,"x"`, tasks-1) + `]}`
		got := s.call("POST", "/v1/jobs", "", append(more, doc)...)
		if err := json.Unmarshal(got.body, &job); err != nil || got.StatusCode != status || status != 200 && got.code() != client.CodeOverloaded {
			t.Fatalf("%d tasks: %d %s, want %d", tasks, got.StatusCode, got.body, status)
		}
		return job
	}
	submit(control.MaxGuestTasks+1, 503)
	most := submit(control.MaxGuestTasks, 200)
	submit(1, 503)
	submit(control.MaxGuestTasks+1, 200, "Authorization: Bearer "+writer)
	if got := s.call("DELETE", "/v1/jobs/{job}", most.Job); got.StatusCode != 204 {
		t.Fatalf("cancel: %d %s", got.StatusCode, got.body)
	}
	submit(1, 200)

	for _, key := range []string{"each/a", "each/b"} {
		if _, err := n.Put(t.Context(), key, nil); err != nil {
			t.Fatal(err)
		}
	}
	var each struct{ Job string }
	if got := s.call("POST", "/v1/jobs", "", `{"code":{"func":"upper/v1"},"each":"each/"}`); json.Unmarshal(got.body, &each) != nil || got.StatusCode != 200 {
		t.Fatalf("a task for each key: %d %s", got.StatusCode, got.body)
	}
	if job, err := n.Wait(t.Context(), each.Job); err != nil || len(job.Results) != 2 || string(job.Results[1].Output) != "EACH/B" {
		t.Errorf("a task for each key: %v, %v", job, err)
	}
	if got := s.call("POST", "/v1/jobs", "", `{"code":{"func":"upper/v1"},"each":"none/"}`); got.StatusCode != 404 {
		t.Errorf("a task for each of no keys: %d %s", got.StatusCode, got.body)
	}
}
