package ring

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// TestRefusalsAreLoggedOnce has peers send messages that are refused, again and again. The log names each peer and
// reason once an hour, and many peers cannot fill it.
func TestRefusalsAreLoggedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		self := mesh.New("", time.Now, slog.New(slog.NewTextHandler(&out, nil)))
		self.Ctx = t.Context()
		r := &Driver{mesh: self, refusals: make(map[refusal]time.Time)}
		lines := func() int {
			defer out.Reset()
			return strings.Count(out.String(), "ring message refused")
		}
		for i := range 100 {
			r.logRefusal("a", fmt.Errorf("%w: try %d", chord.ErrMessage, i))
			r.logRefusal("a", fmt.Errorf("%w: try %d", chord.ErrRestless, i))
			r.logRefusal("b", chord.ErrMessage)
			r.logRefusal("b", chord.ErrUnsolicited)
			r.logRefusal("b", chord.ErrOutdated) // which is no fault
		}
		if n := lines(); n != 4 {
			t.Errorf("%d lines of two peers and four reasons in all", n)
		}
		time.Sleep(refusalPause)
		r.logRefusal("a", chord.ErrMessage)
		if n := lines(); n != 1 {
			t.Errorf("%d lines an hour later", n)
		}
		for i := range 2 * maxRefusals {
			r.logRefusal(chord.PeerID(fmt.Sprint(i)), chord.ErrMessage)
		}
		if n := lines(); n > maxRefusals || len(r.refusals) > maxRefusals {
			t.Errorf("%d lines of %d peers, %d remembered", n, 2*maxRefusals, len(r.refusals))
		}
	})
}
