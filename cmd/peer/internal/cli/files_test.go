package cli

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/overlay/client"
)

func TestWriteToFullDisk(t *testing.T) {
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Skip("no /dev/full: ", err)
	}
	defer full.Close()
	_, err = full.WriteString("x")
	var e *client.Error
	if !errors.As(WriteError("out", err), &e) || !strings.Contains(e.Message, "the disk is full") || !strings.Contains(e.Fix, "free some space") {
		t.Errorf("%v, fix %q", e, e.Fix)
	}
}
