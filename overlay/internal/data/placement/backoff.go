package placement

import (
	"sync"
	"time"

	"github.com/chorus-net/chorus/store"
)

// A shard whose move got nowhere waits for backoffFirst, and for twice as long after each further
// failure, up to backoffMax.
const (
	backoffFirst = time.Second
	backoffMax   = 16 * time.Second
)

// backoffs says how long each shard waits whose last move got nowhere, because peers did not answer.
// Its methods may be called from any goroutine.
type backoffs struct {
	mu   sync.Mutex
	last map[store.ShardID]backoff
}

// backoff is the wait of one shard.
type backoff struct {
	epoch uint64        // of the shard's configuration when the move failed
	until time.Time     // the shard is not moved before
	pause time.Duration // the length of the wait
}

// newBackoffs returns backoffs under which no shard waits.
func newBackoffs() *backoffs { return &backoffs{last: make(map[store.ShardID]backoff)} }

// due reports whether the last move of a shard under this epoch got nowhere (stuck), and whether the
// shard may be moved now. A new epoch ends the wait, since the peers in question may be others.
func (s *backoffs) due(id store.ShardID, epoch uint64, now time.Time) (stuck, due bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	last, ok := s.last[id]
	if ok && last.epoch != epoch {
		delete(s.last, id)
		ok = false
	}
	return ok, !ok || !now.Before(last.until)
}

// note takes in how a move ended.
func (s *backoffs) note(id store.ShardID, epoch uint64, advanced bool, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if advanced {
		delete(s.last, id)
		return
	}
	pause := backoffFirst
	if last, ok := s.last[id]; ok && last.epoch == epoch {
		pause = min(2*last.pause, backoffMax)
	}
	s.last[id] = backoff{epoch, now.Add(pause), pause}
}

// endPauses lets all shards be moved at once, because the ring changed. Those that fail again wait for
// longer than the last time.
func (s *backoffs) endPauses() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, last := range s.last {
		last.until = time.Time{}
		s.last[id] = last
	}
}
