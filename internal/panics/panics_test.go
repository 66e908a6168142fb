package panics

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
)

func newReporter() (*Reporter, *strings.Builder) {
	log := new(strings.Builder)
	return New(slog.New(slog.NewTextHandler(log, nil))), log
}

func serve(r *Reporter, do func()) (err error) {
	defer r.Catch("test", &err)
	do()
	return nil
}

func buggy() { panic("boom") }

func TestCatch(t *testing.T) {
	r, log := newReporter()
	if err := serve(r, func() {}); err != nil || log.Len() > 0 {
		t.Fatalf("without a panic: %v, %s", err, log)
	}
	for range 100 {
		if err := serve(r, buggy); !errors.Is(err, ErrPanic) {
			t.Fatalf("got %v", err)
		}
	}
	_ = serve(r, func() { panic("elsewhere") })
	if r.Count() != 101 || strings.Count(log.String(), "level=ERROR") != 2 || !strings.Contains(log.String(), "panics.buggy") {
		t.Errorf("%d panics, want 101, and an error with the stack for each of the two places:\n%s", r.Count(), log)
	}
}

func TestHandler(t *testing.T) {
	r, _ := newReporter()
	server := httptest.NewServer(r.Handler("test", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("ETag", "stale")
		if req.URL.Path != "/early" {
			_, _ = io.WriteString(w, "half")
			w.(http.Flusher).Flush()
		}
		if req.URL.Path == "/abort" {
			panic(http.ErrAbortHandler)
		}
		buggy()
	})))
	defer server.Close()
	for _, path := range []string{"/early", "/late", "/abort"} {
		res, err := server.Client().Get(server.URL + path)
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(res.Body)
		res.Body.Close()
		if path != "/early" && err == nil {
			t.Errorf("%s: %q passes for the whole answer", path, body)
		}
		if path == "/early" && (res.StatusCode != http.StatusInternalServerError || !strings.Contains(string(body), `"code":"internal"`) || res.Header.Get("ETag") != "") {
			t.Errorf("%s: %d %v %s", path, res.StatusCode, res.Header, body)
		}
	}
	if r.Count() != 2 {
		t.Errorf("%d panics, want 2: an abort is none", r.Count())
	}
}

func TestWatchFindsHeldLock(t *testing.T) {
	r, log := newReporter()
	_ = serve(r, buggy)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if err := r.watch(ctx, time.Millisecond); err != nil {
		t.Fatalf("after a panic that held no lock: %v", err)
	}

	var mu sync.RWMutex
	_ = serve(r, func() { mu.Lock(); buggy() })
	var next sync.WaitGroup
	next.Go(func() { mu.RLock(); defer mu.RUnlock() })
	defer next.Wait()
	defer mu.Unlock()
	ended := make(chan error, 1)
	go func() { ended <- r.watch(t.Context(), time.Millisecond) }()
	if err := wait.Receive(t, "the end of the watch", ended); !errors.Is(err, ErrStuck) || !strings.Contains(log.String(), "RLock") {
		t.Errorf("got %v and the log:\n%s", err, log)
	}
}
