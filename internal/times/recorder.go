package times

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Window is how far back a Recorder looks.
	Window  = 15 * time.Minute
	windows = int64(Window/time.Minute) + 1 // the present minute is not over yet
	// MaxPeers bounds the replicas whose answers are counted apart. A further one takes the place of whoever was silent for the
	// longest time.
	MaxPeers = 64
)

// Recorder counts how long the stages of a peer's work take. A nil one counts nothing. Any number of goroutines may use it.
type Recorder struct {
	now    func() time.Time
	stages [Stages]series
	late   late
	hot    hot

	mu    sync.RWMutex
	peers map[string]*series // answers of each replica, by its ID
	full  atomic.Int64       // the last minute in which peers that go on answering had all places
}

// New returns a Recorder that goes by a clock. nil means time.Now.
func New(now func() time.Time) *Recorder {
	if now == nil {
		now = time.Now
	}
	r := &Recorder{now: now, peers: make(map[string]*series)}
	r.Look()
	return r
}

// series has the windows of a stage, or of a replica.
type series struct {
	recent [windows]atomic.Pointer[window]
	last   atomic.Int64 // the last minute in which something was counted

	mu   sync.Mutex
	past Summary // all windows that have left recent
}

// window counts what happened in one minute.
type window struct {
	minute int64
	histogram
}

// at returns the window of a minute. It makes it if need be.
func (s *series) at(minute int64) *window {
	place := &s.recent[minute%windows]
	old := place.Load()
	if old != nil && old.minute >= minute {
		return old
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if old = place.Load(); old != nil && old.minute >= minute {
		return old
	}
	w := &window{minute: minute}
	place.Store(w)
	s.last.Store(minute)
	if old != nil { // whoever adds to it just then is missing from the sums, which is one in millions
		s.past.addHistogram(&old.histogram)
	}
	return w
}

// since returns what was counted from a minute on. With 0 it is everything.
func (s *series) since(minute int64) (all Summary) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if minute == 0 {
		all.Merge(&s.past)
	}
	for i := range s.recent {
		if w := s.recent[i].Load(); w != nil && w.minute >= minute {
			all.addHistogram(&w.histogram)
		}
	}
	return all
}

// minuteOf returns the number of a minute, which is above 0.
func minuteOf(t time.Time) int64 { return max(t.Unix()/60, 1) }

// minute returns the number of the present minute.
func (r *Recorder) minute() int64 { return minuteOf(r.now()) }

// Add counts a stage that took d.
func (r *Recorder) Add(s Stage, d time.Duration) {
	if r != nil {
		r.stages[s].at(r.minute()).add(d, 1)
	}
}

// Since counts a stage that n callers began together, and that ends now.
func (r *Recorder) Since(s Stage, began time.Time, n int) {
	if r != nil {
		r.Between(s, began, r.now(), n)
	}
}

// Between counts a stage that n callers began and ended together. It does not read the clock.
func (r *Recorder) Between(s Stage, began, ended time.Time, n int) {
	if r != nil && n > 0 {
		r.stages[s].at(minuteOf(ended)).add(ended.Sub(began), uint32(n))
	}
}

// Answered counts n requests that were sent to a replica together, and that it answers now.
func (r *Recorder) Answered(peer string, sent time.Time, n int) {
	if r == nil || n <= 0 {
		return
	}
	now := r.now()
	minute, d := minuteOf(now), now.Sub(sent)
	r.stages[Answer].at(minute).add(d, uint32(n))
	r.mu.RLock()
	s := r.peers[peer]
	r.mu.RUnlock()
	if s == nil && r.full.Load() != minute {
		s = r.join(peer, minute)
	}
	if s != nil {
		s.at(minute).add(d, uint32(n))
	}
}

// join makes the series of a replica. It returns nil if all places belong to others that have answered within the last minute.
func (r *Recorder) join(peer string, minute int64) *series {
	r.mu.Lock()
	defer r.mu.Unlock()
	if s := r.peers[peer]; s != nil {
		return s
	}
	if len(r.peers) >= MaxPeers {
		silent := ""
		for id, s := range r.peers {
			if silent == "" || s.last.Load() < r.peers[silent].last.Load() {
				silent = id
			}
		}
		if r.peers[silent].last.Load() >= minute-1 {
			r.full.Store(minute)
			return nil
		}
		delete(r.peers, silent)
	}
	s := new(series)
	s.last.Store(minute)
	r.peers[peer] = s
	return s
}

// Recent returns what a stage took in the last 15 minutes.
func (r *Recorder) Recent(s Stage) Summary {
	r.late.look(r)
	return r.stages[s].since(r.minute() - windows + 1)
}

// Newest returns what a stage took in the newest minutes, and how many these are: two or more, until it was passed enough times.
// So a change shows after a minute or two, and a peer with little work is judged by more of it.
func (r *Recorder) Newest(s Stage, enough uint64) (Summary, int) {
	r.late.look(r)
	return r.stages[s].newest(r.minute(), enough)
}

// newest does the work of Newest.
func (s *series) newest(now int64, enough uint64) (Summary, int) {
	for minutes := int64(2); ; minutes++ {
		if sum := s.since(now - minutes + 1); sum.Count >= enough || minutes == windows-1 {
			return sum, int(minutes)
		}
	}
}

// Total returns what a stage took since the Recorder was made.
func (r *Recorder) Total(s Stage) Summary {
	r.late.look(r)
	return r.stages[s].since(0)
}

// Peers returns what the answers of each replica took in the last 15 minutes, by its ID. Those without any are left out.
func (r *Recorder) Peers() map[string]Summary {
	r.mu.RLock()
	defer r.mu.RUnlock()
	all := make(map[string]Summary, len(r.peers))
	for id, s := range r.peers {
		if sum := s.since(r.minute() - windows + 1); sum.Count > 0 {
			all[id] = sum
		}
	}
	return all
}

// Newly is Newest for the answers of a replica.
func (r *Recorder) Newly(peer string, enough uint64) (Summary, int) {
	r.mu.RLock()
	s := r.peers[peer]
	r.mu.RUnlock()
	if s == nil {
		return Summary{}, 0
	}
	return s.newest(r.minute(), enough)
}
