package httpapi_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

func probe(n *overlay.Node, path string) int {
	w := httptest.NewRecorder()
	n.Probes().ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))
	return w.Code
}

func awaitReady(t *testing.T, n *overlay.Node) {
	t.Helper()
	wait.For(t, "the peer is ready", func() bool { return probe(n, "/readyz") == 200 })
}

// A probe needs no token and no known Host, and learns nothing but the status.
func TestProbesTellOnlyTheirStatus(t *testing.T) { bubble.Parallel(t, testProbesTellOnlyTheirStatus) }

func testProbesTellOnlyTheirStatus(t *testing.T) {
	n := overlaytest.Start(t, 1).Nodes()[0]
	s := serve(t, n, overlay.HTTPConfig{Tokens: map[string]string{reader: "read"}})
	awaitReady(t, n)
	for _, want := range []int{200, 503} {
		for _, path := range []string{"/livez", "/readyz"} {
			if got := s.call("GET", path, "", "Host: chorus-0.chorus", "Authorization: Bearer wrong"); got.StatusCode != want || len(got.body) > 0 {
				t.Errorf("%s: %d %q, want %d and no body", path, got.StatusCode, got.body, want)
			}
		}
		n.Close()
	}
}

// A restart that goes on whenever a peer is ready never makes keys unavailable.
func TestReadinessGuardsARollingRestart(t *testing.T) {
	bubble.Parallel(t, testReadinessGuardsARollingRestart)
}

func testReadinessGuardsARollingRestart(t *testing.T) {
	ring := overlaytest.Start(t, 3)
	nodes := ring.Nodes()
	if _, err := nodes[0].SetNamespace(t.Context(), client.Namespace{Name: "bank", Class: client.ClassOrdered}); err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		awaitReady(t, n)
	}
	for i := range nodes {
		nodes[i].Close()
		other, keys := nodes[(i+1)%3], []string{fmt.Sprint("bank/", i), fmt.Sprint("plain/", i)}
		for _, key := range keys {
			if _, err := other.Put(t.Context(), key, []byte("v")); err != nil {
				t.Fatal(err)
			}
		}
		if got := probe(other, "/readyz"); got != 200 {
			t.Errorf("while another peer is down: %d", got)
		}
		nodes[i] = ring.Restart(nodes[i])
		awaitReady(t, nodes[i])
	}
}
