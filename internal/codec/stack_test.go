package codec

import "testing"

// below calls f under so many small frames.
//
//go:noinline
func below(frames int, f func()) {
	if frames == 0 {
		f()
		return
	}
	below(frames-1, f)
}

// A stack moves when it grows. Each depth here makes another call within the codec the one that moves it. The race detector adds calls,
// so the test finds most there.
func TestStackMovesUnderAValue(t *testing.T) {
	type pair struct{ A, B int64 }
	c, err := For[pair]()
	if err != nil {
		t.Fatal(err)
	}
	want := pair{183236, -1}
	b, _ := c.Append(nil, want)
	for frames := range 3000 {
		got := make(chan pair)
		go below(frames, func() {
			v, _ := c.Decode(b)
			got <- v
		})
		if v := <-got; v != want {
			t.Errorf("under %d frames, %v is read as %v", frames, want, v)
		}
	}
}
