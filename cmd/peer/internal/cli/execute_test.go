package cli

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/overlay/client"
)

func TestReport(t *testing.T) {
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	for name, c := range map[string]struct {
		ctx  context.Context
		err  error
		json bool
		want string
		code int
	}{
		"own code":      {t.Context(), &client.Error{Code: client.CodeQuorumLost, Message: "a\nb", Fix: "c"}, false, "error quorum-lost: a b\nfix: c\n", 6},
		"as JSON":       {t.Context(), &client.Error{Code: client.CodeNotFound, Message: `a "b"`}, true, `{"error":{"code":"not-found","message":"a \"b\"","fix":""}}` + "\n", 4},
		"no code":       {t.Context(), errors.New("x"), false, "error internal: x\n", 1},
		"of the home":   {t.Context(), bootstrap.ErrNoRing, false, "error no-ring: the home belongs to no ring\n", 1},
		"no file":       {t.Context(), &client.Error{Code: client.CodeNoFile, Message: "x"}, false, "error no-file: x\nfix: name a file that exists and that you may use: ls -l shows both\n", 2},
		"interrupted":   {cancelled, context.Canceled, false, "error interrupted: interrupted\n", 130},
		"out of time":   {t.Context(), context.DeadlineExceeded, false, "error timeout: context deadline exceeded\n", 6},
		"own, at a cut": {cancelled, client.ErrQuorum, false, "error quorum-lost: too few replicas answered\n", 6},
	} {
		var stderr bytes.Buffer
		if code := (&Console{Err: &stderr, JSON: c.json}).Report(c.ctx, c.err); code != c.code {
			t.Errorf("%s: exit %d, want %d", name, code, c.code)
		}
		if diff := cmp.Diff(c.want, stderr.String()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}
