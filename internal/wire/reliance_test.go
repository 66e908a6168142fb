package wire

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/chord"
)

var reliance = Reliance{Needed: true, Waiting: []chord.PeerID{"b", "c"}, VotesIn: time.Hour, Older: []chord.PeerID{"d"}, RingKey: true, Home: "/var/lib/chorus"}

func TestReliance(t *testing.T) {
	if got, err := ParseReliance(AppendReliance(nil, &reliance)); err != nil || !cmp.Equal(got, reliance) {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := ParseReliance(AppendReliance(nil, &Reliance{Waiting: make([]chord.PeerID, MaxRelied+1)})); err == nil {
		t.Error("too many peers were read")
	}
}

func FuzzReliance(f *testing.F) {
	f.Add(AppendReliance(nil, &reliance))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := ParseReliance(b); err == nil {
			if again, err := ParseReliance(AppendReliance(nil, &r)); err != nil || !cmp.Equal(again, r) {
				t.Errorf("%+v became %+v, %v", r, again, err)
			}
		}
	})
}
