package report

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// The collectors of a Reporter without parts panic. That fails the request, and is logged with the stack.
func TestMetricsPanic(t *testing.T) {
	var log strings.Builder
	rp := &Reporter{mesh: mesh.New("", time.Now, slog.New(slog.NewTextHandler(&log, nil)))}
	rp.mesh.Ctx = t.Context()
	w := httptest.NewRecorder()
	rp.Metrics().ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if w.Code != http.StatusInternalServerError || !strings.Contains(log.String(), "level=ERROR") || !strings.Contains(log.String(), ".Collect") {
		t.Errorf("status %d, and the log:\n%s", w.Code, log.String())
	}
	if checks := checkPanics(rp.mesh.Panics.Count()); len(checks) != 1 || checks[0].State != client.CheckWarn {
		t.Errorf("the doctor says %+v", checks)
	}
}
