package overlay

import "sync/atomic"

// once is like sync.Once, but later callers wait on a channel. Stopping a peer waits for timers, and a goroutine that waited
// for a mutex meanwhile would keep the virtual time of testing/synctest from passing.
type once struct {
	done atomic.Pointer[chan struct{}] // closed when the first call has ended
}

// Do calls f if this is the first call. Otherwise it waits until the first call has ended.
func (o *once) Do(f func()) {
	done := make(chan struct{})
	if !o.done.CompareAndSwap(nil, &done) {
		<-*o.done.Load()
		return
	}
	defer close(done)
	f()
}
