package wire

import (
	"encoding/hex"
	"slices"
	"testing"

	"github.com/chorus-net/chorus/compute"
)

// The session is one more field of format 1, which earlier releases skip.
func TestDeathInDoubtIsPinned(t *testing.T) {
	deaths := []compute.Death{{Peer: "a", Session: 9}}
	b := AppendDeaths(nil, []compute.Suspect{{Key: 7, Deaths: deaths}})
	if got, err := ParseDeaths(b); err != nil || !slices.Equal(got[7], deaths) || hex.EncodeToString(b) != "0801120708071201612809" {
		t.Errorf("%x: %+v, %v", b, got, err)
	}
}
