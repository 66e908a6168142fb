package chunk

import (
	"sync"
	"time"
)

const (
	// Window is the most chunks of one value that should be under way at once: 6 MiB, which fill 500 Mbit/s at a round trip of
	// 100 ms.
	Window = 24
	// leastWindow keeps any line busy while a chunk is being stored or checked.
	leastWindow = 3
	// nearWindow is enough where chunks take less than nearTime. More would only cost memory.
	nearWindow = 8
	nearTime   = 50 * time.Millisecond
)

// window says how many chunks may be under way: as many as were done within the last second, and leastWindow more. So it doubles
// with each round trip on a fast line, and on a slow one few chunks wait. Any goroutine may call it.
type window struct {
	most int

	mu   sync.Mutex
	ends [Window]time.Time // of the latest chunks
	next int               // the oldest of ends
	took time.Duration     // smoothed time of a chunk
}

// done notes that a chunk is done now.
func (w *window) done(began time.Time) {
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ends[w.next], w.next = now, (w.next+1)%len(w.ends)
	w.took += (now.Sub(began) - w.took) / 4
}

// size returns the number of chunks.
func (w *window) size() int {
	n, since := leastWindow, time.Now().Add(-time.Second)
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, end := range w.ends {
		if end.After(since) {
			n++
		}
	}
	if w.took < nearTime {
		n = min(n, nearWindow)
	}
	return min(n, w.most)
}
