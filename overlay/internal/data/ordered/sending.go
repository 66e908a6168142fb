package ordered

import (
	"context"
	"sync/atomic"

	"github.com/chorus-net/chorus/internal/rpc"
)

// sending tells the callers who wait at a leader that large entries are on their way to the followers. Without that they would
// take a slow line for a silent leader, and send their commands again. The zero value is ready for use.
type sending struct {
	news atomic.Pointer[chan struct{}] // closed at the next progress; nil: nobody has waited since the last
}

// Moved implements rpc.Progress.
func (s *sending) Moved() {
	if news := s.news.Swap(nil); news != nil {
		close(*news)
	}
}

// next returns a channel that is closed at the next progress.
func (s *sending) next() <-chan struct{} {
	for {
		if news := s.news.Load(); news != nil {
			return *news
		}
		news := make(chan struct{})
		s.news.CompareAndSwap(nil, &news)
	}
}

// awaitFollowers waits for an answer that needs the followers. While entries travel to them, it renews the patience of ctx.
func awaitFollowers[T any](ctx context.Context, s *sending, from <-chan T) (answer T, err error) {
	for {
		select {
		case answer = <-from:
			return answer, nil
		case <-s.next():
			if p := rpc.ProgressOf(ctx); p != nil {
				p.Moved()
			}
		case <-ctx.Done():
			return answer, ctx.Err()
		}
	}
}
