package wire

import (
	"slices"
	"testing"
)

func TestPositions(t *testing.T) {
	const request, answer = "\x08rack 1", "\x00\x03\x01\xff"
	want, indexes := PositionsRequest{Count: 8, Zone: "rack 1"}, []uint32{3, 511}
	if got, err := ParsePositionsRequest([]byte(request)); err != nil || got != want || string(AppendPositionsRequest(nil, want)) != request {
		t.Errorf("the request is %+v, %v", got, err)
	}
	if got, err := ParseIndexes([]byte(answer)); err != nil || !slices.Equal(got, indexes) || string(AppendIndexes(nil, indexes)) != answer {
		t.Errorf("the answer is %v, %v", got, err)
	}
	for _, bad := range []string{"", "\x00a", "\x41a", "\x08a\nb"} {
		if _, err := ParsePositionsRequest([]byte(bad)); err == nil {
			t.Errorf("the request %q was taken", bad)
		}
	}
	for _, bad := range []string{"", "\x00", "\x04\x00", "\x00\x02\x00\x02"} {
		if _, err := ParseIndexes([]byte(bad)); err == nil {
			t.Errorf("the answer %q was taken", bad)
		}
	}
}

// What is taken is written as it came.
func FuzzPositions(f *testing.F) {
	f.Add([]byte("\x08rack"))
	f.Add([]byte("\x00\x03\x01\xff"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if r, err := ParsePositionsRequest(b); err == nil && !slices.Equal(AppendPositionsRequest(nil, r), b) {
			t.Errorf("%q became %+v", b, r)
		}
		if indexes, err := ParseIndexes(b); err == nil && !slices.Equal(AppendIndexes(nil, indexes), b) {
			t.Errorf("%q became %v", b, indexes)
		}
	})
}
