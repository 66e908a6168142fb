package mesh

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// In a ring that others join for a while, what is remembered of their IDs has a bound.
func TestLabelsAreBounded(t *testing.T) {
	m := New("", time.Now, slog.New(slog.DiscardHandler))
	for i := range 2 * maxLabels {
		id := chord.PeerID(fmt.Sprint(i))
		m.Current.Store(chord.NewView("me", []chord.Peer{{ID: id, Indexes: []uint32{1}}}))
		m.FormatID(id)
	}
	kept := 0
	m.labels.Range(func(any, any) bool { kept++; return true })
	if kept == 0 || kept > maxLabels {
		t.Errorf("%d IDs of %d are remembered, want at most %d", kept, 2*maxLabels, maxLabels)
	}
}
