package overlay

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/overlay/client"
)

// A value that does not fit is refused before its first chunk where its size is told, and one
// that goes on where an earlier upload was needs room for the rest only.
func TestRoomForUploads(t *testing.T) { virtual(t, testRoomForUploads) }

func testRoomForUploads(t *testing.T) {
	n := joinTest(t, nil, Config{Quota: 4 << 20})
	value := noise(5, 15*chunk.Size)
	large := append(bytes.Clone(value), value...)
	_, err := n.PutStream(t.Context(), "large", bytes.NewReader(large), WithSize(int64(len(large))))
	if codeOf(err) != string(client.CodeQuotaExceeded) || !strings.Contains(err.Error(), "do not fit") {
		t.Errorf("a value that does not fit: %v", err)
	}
	if kept := n.replica.Disk.Totals().Bytes; kept > chunk.Size {
		t.Errorf("%d bytes of it are there", kept)
	}
	broken := io.MultiReader(bytes.NewReader(value[:12*chunk.Size]), iotest.ErrReader(errors.New("broken")))
	if _, err := n.PutStream(t.Context(), "k", broken); err == nil {
		t.Fatal("a put of a broken reader succeeds")
	}
	r, err := n.PutStream(t.Context(), "k", bytes.NewReader(value), WithSize(int64(len(value))))
	if err != nil || r.Reused < 4 {
		t.Errorf("the rest of an upload: %+v, %v", r, err)
	}
}
