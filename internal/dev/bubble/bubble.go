package bubble

import (
	"fmt"
	"path/filepath"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble/networks"
	"github.com/chorus-net/chorus/internal/sockets"
)

// hangsAfter is the real time after which a test is taken to hang. Most take less than a second.
const hangsAfter = 5 * time.Minute

// Run runs test in virtual time, which begins on 1 January 2026. With -timeout 0 the test may take any real time.
func Run(t *testing.T, test func(*testing.T)) {
	if _, limited := t.Deadline(); limited {
		watchdog := time.AfterFunc(hangsAfter, func() {
			debug.SetTraceback("all")
			panic(fmt.Sprintf("%s has hung in virtual time for %v", t.Name(), hangsAfter))
		})
		defer watchdog.Stop()
	}
	synctest.Test(t, func(t *testing.T) {
		// A bubble begins in the year 2000, before the events that tests append.
		time.Sleep(time.Until(time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)))
		networks.Attach(t)
		unmount := sockets.Mount(filepath.Dir(t.TempDir()), &machine{host: NetworkOf(t).Loopback()}) // all folders of t.TempDir lie side by side
		t.Cleanup(func() {
			time.Sleep(10 * time.Minute) // goroutines that end by a timer must do so before the bubble ends
			unmount()
		})
		test(t)
	})
}

// Parallel is Run for a test that may run beside others.
func Parallel(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	Run(t, test)
}

// Sub is Parallel for a subtest of t. The test t itself must not run in a bubble.
func Sub(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { Parallel(t, test) })
}
