package steps

import (
	"os"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"
)

// While a goroutine computes on each of its processors, Go looks at the network only every 10 ms, and takes up to 20 ms more to let a reader
// run. A peer with a task on each core would need that long for each request for a block, and other peers would stand still meanwhile.
// runtime.Gosched does not help, since Go looks at the network only when nothing can run. So a task waits for a moment on a pipe of its own.

const (
	// yieldEvery is how long a task computes before it lets the peer answer others. That costs some microseconds.
	yieldEvery = time.Millisecond
	// clockEvery is how many calls of Task.Yield share one look at the clock.
	clockEvery = 128
)

// computing counts the tasks of all peers of this process whose functions are running.
var computing atomic.Int64

// yielder is the state of Task.Yield.
type yielder struct {
	calls uint
	alone bool // the ring has no other peer
	last  time.Time
	in    syscall.RawConn // of the pipe, once there is one
	out   *os.File
}

// Yield lets this peer answer other peers, if tasks have kept all its processors busy for a while. A function calls it for each row.
func (t *Task) Yield() {
	if t.yielder.calls++; t.yielder.calls%clockEvery == 0 {
		t.yield()
	}
}

func (t *Task) yield() {
	y := &t.yielder
	if y.alone || time.Since(y.last) < yieldEvery {
		return
	}
	if computing.Load() >= int64(runtime.GOMAXPROCS(0)) {
		y.alone = t.pollNetwork() != nil // the task is right without it, too
	}
	y.last = time.Now()
}

// pollNetwork returns after Go has looked at the network, and has run the goroutines that were ready.
func (t *Task) pollNetwork() error {
	y := &t.yielder
	if y.in == nil {
		in, out, err := os.Pipe()
		if err != nil {
			return err
		}
		t.cleanup, y.out = append(t.cleanup, in.Close, out.Close), out
		if y.in, err = in.SyscallConn(); err != nil {
			return err
		}
	}
	var b [1]byte
	var failed error
	written := false
	err := y.in.Read(func(fd uintptr) (done bool) {
		if written {
			_, failed = syscall.Read(int(fd), b[:])
			return true
		}
		_, failed = y.out.Write(b[:])
		written = true
		return failed != nil // else Go parks this goroutine until its poller has seen the byte
	})
	runtime.Gosched()
	if err != nil {
		return err
	}
	return failed
}
