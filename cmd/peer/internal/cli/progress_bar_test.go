package cli

import (
	"testing"
	"time"
)

func TestProgressBar(t *testing.T) {
	began := time.Unix(0, 0)
	b := &ProgressBar{what: "put k", of: 4 << 30, done: 1 << 30, began: began}
	const want = "put k  [=======                       ]  25%  1.0 GiB of 4.0 GiB  102.4 MiB/s  30s left"
	if got := b.line(began.Add(10 * time.Second)); got != want {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	b = &ProgressBar{what: "put k", done: 100, began: began}
	if got := b.line(began.Add(time.Second)); got != "put k  100 B  100 B/s" {
		t.Errorf("of unknown size: %q", got)
	}
}
