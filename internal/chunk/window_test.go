package chunk

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Many chunks are under way on a line that is fast and far, and few on one that is thin or near.
func TestWindowFollowsTheLine(t *testing.T) {
	for name, tt := range map[string]struct {
		each, trip  time.Duration // how long a chunk occupies the line, and how long it travels then
		least, most int
	}{
		"thin": {time.Second, 40 * time.Millisecond, leastWindow, leastWindow + 2},
		"far":  {time.Millisecond, 100 * time.Millisecond, Window - 4, Window},
		"near": {time.Millisecond, 0, nearWindow - 2, nearWindow},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				line, now, most := make(chan struct{}, 1), 0, 0
				var mu sync.Mutex
				count := func(n int) {
					mu.Lock()
					defer mu.Unlock()
					now += n
					most = max(most, now)
				}
				_, err := Cut(t.Context(), bytes.NewReader(make([]byte, 60*Size)), Window, func(context.Context, Hash, []byte) error {
					count(1)
					defer count(-1)
					line <- struct{}{}
					time.Sleep(tt.each)
					<-line
					time.Sleep(tt.trip)
					return nil
				})
				if err != nil || most < tt.least || most > tt.most {
					t.Errorf("%d chunks at once, %v", most, err)
				}
			})
		})
	}
}
