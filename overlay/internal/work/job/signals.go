package job

import (
	"sync"

	"github.com/chorus-net/chorus/compute"
)

// signals wake goroutines that wait for something to happen to a job. They may be woken without a
// reason, so they look at the job again. The zero value is ready.
type signals struct {
	mu       sync.Mutex
	channels map[compute.ID]chan struct{}
}

// next returns a channel that is closed when it happens to a job the next time.
func (s *signals) next(id compute.ID) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.channels[id]
	if c == nil {
		c = make(chan struct{})
		if s.channels == nil { // the zero value has no map yet
			s.channels = make(map[compute.ID]chan struct{})
		}
		s.channels[id] = c
	}
	return c
}

// fire wakes all who wait for one of these jobs, by closing the job's channel. The next call of next makes
// a new one.
func (s *signals) fire(ids ...compute.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.channels) == 0 {
		return
	}
	for _, id := range ids {
		if c := s.channels[id]; c != nil {
			close(c)
			delete(s.channels, id)
		}
	}
}
