package main

import (
	"testing"

	"github.com/chorus-net/chorus/overlay/client"
)

// The line about keys does not contradict what the ring's health says above it.
func TestKeysLine(t *testing.T) {
	for _, test := range []struct {
		here, inRing int
		want         string
	}{
		{0, 0, "200 here, 0 under-replicated"},
		{154, 154, "200 here, 154 under-replicated"},
		{0, 154, "200 here; 154 under-replicated in the ring"},
		{9, 154, "200 here, 9 under-replicated; 154 in the whole ring"},
	} {
		if got := keysLine(client.Status{Keys: 200, UnderReplicated: test.here}, test.inRing); got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}
