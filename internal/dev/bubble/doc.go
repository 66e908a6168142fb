// Package bubble runs tests with whole peers in the virtual time of testing/synctest, on a network in memory.
//
//	func TestX(t *testing.T) { bubble.Parallel(t, testX) }
//
// Time passes only while all goroutines of the test wait for a channel or a timer. So the test must not open a real socket, start a
// process, poll without a pause, or call t.Run. It may use files, and peers may have their homes in t.TempDir: the sockets of
// those homes are in memory, where client.Dial finds them.
//
// A test that hangs ends the process with the stacks of all goroutines. Look in them for a goroutine of a bubble that is not "durable".
// One that waits for a mutex or a socket stops the clock.
//
// # The race detector
//
// Go 1.26 runs all timers of a bubble under one context of the race detector (runtime.timer.unlockAndRun). A goroutine that receives
// from a due timer runs that timer itself. So two threads may use the context at once, which corrupts the detector's own state,
// and the process hangs or crashes. Under the race detector this package therefore lets one thread run Go code at a time.
// The detector still finds races, since it goes by what orders two accesses, and not by their overlap.
package bubble
