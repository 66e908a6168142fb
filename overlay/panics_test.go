package overlay

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/panics"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/serve/control"
)

// buggyCalls panics in each get.
type buggyCalls struct{ control.Calls }

func (buggyCalls) Get(context.Context, string, ...client.GetOption) (client.Record, error) {
	panic("boom")
}

func (buggyCalls) GetStream(context.Context, string, ...client.GetOption) (*client.Stream, error) {
	panic("boom")
}

// A panic fails its own request on each face of a peer, and the peer goes on.
func TestPanicsWhileServing(t *testing.T) { virtual(t, testPanicsWhileServing) }

func testPanicsWhileServing(t *testing.T) {
	n, cl := startAt(t, t.TempDir())
	ctx := t.Context()
	n.calls.Calls = buggyCalls{n.calls.Calls}

	if _, err := cl.Get(ctx, "k"); err == nil || client.AsError(err).Code != client.CodeInternal || !strings.Contains(err.Error(), "bug") {
		t.Errorf("control socket: %v", err)
	}
	api, err := n.HTTP(HTTPConfig{Role: "read"})
	if err != nil {
		t.Fatal(err)
	}
	w := httptest.NewRecorder()
	if api.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "http://localhost/v1/keys/k", nil)); w.Code != http.StatusInternalServerError {
		t.Errorf("HTTP: %d %s", w.Code, w.Body)
	}
	ofPeers := n.whenUp("test", func(context.Context, *rpc.Request) ([]byte, error) { panic("boom") })
	if _, err := ofPeers(ctx, nil); !errors.Is(err, panics.ErrPanic) {
		t.Errorf("call of a peer or guest: %v", err)
	}
	if err := n.mesh.Each(ctx, 1, func(context.Context, int) error { panic("boom") }); !errors.Is(err, panics.ErrPanic) {
		t.Errorf("part of a call: %v", err)
	}
	if got := n.mesh.Panics.Count(); got != 4 {
		t.Errorf("%d panics were reported, want 4", got)
	}
	if _, err := cl.Put(ctx, "k", nil); err != nil || n.Err() != nil {
		t.Errorf("afterwards: %v, %v", err, n.Err())
	}
}
