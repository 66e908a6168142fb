package page

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/overlay/client"
)

// A panic of the page fails its request, and is logged with the stack.
func TestPagePanic(t *testing.T) {
	var log strings.Builder
	s, err := Listen(0, func(context.Context, func(context.Context, *client.Client) error) error { panic("boom") }, nil, slog.New(slog.NewTextHandler(&log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	w := httptest.NewRecorder()
	s.http.Handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, s.URL(), nil))
	r := httptest.NewRequest(http.MethodGet, "http://"+s.listener.Addr().String()+"/peers", nil)
	r.Header.Set("Cookie", w.Header().Get("Set-Cookie"))
	w = httptest.NewRecorder()
	s.http.Handler.ServeHTTP(w, r)
	if w.Code != http.StatusInternalServerError || !strings.Contains(log.String(), "TestPagePanic") {
		t.Errorf("status %d, and the log:\n%s", w.Code, log.String())
	}
}
