package overlay

import (
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/internal/memnet"
)

// virtual runs a test in virtual time, in parallel with others. The peers that it starts with joinTest or inClosed are
// connected in memory. Time passes only while all goroutines of the test wait for a channel or a timer. So the test must not
// open a socket, start a process, poll without a pause, or call t.Run.
//
// Under the race detector the test runs on the real clock and on loopback, since whole rings have hung there in virtual time.
// A test that holds only in virtual time calls Bubble instead, and is skipped with -short.
func virtual(t *testing.T, test func(*testing.T)) {
	t.Parallel()
	virtualAlone(t, test)
}

// virtualAlone is virtual for a test that changes a variable of a package. No other test runs beside it.
func virtualAlone(t *testing.T, test func(*testing.T)) {
	if raceDetector {
		test(t)
		return
	}
	Bubble(t, func(t *testing.T) {
		// A bubble begins in the year 2000, before the events that tests append.
		time.Sleep(time.Until(time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)))
		networks.Store(t, &testNetwork{Network: memnet.New()})
		t.Cleanup(func() {
			networks.Delete(t)
			time.Sleep(10 * time.Minute) // goroutines that end by a timer must do so before the bubble ends
		})
		test(t)
	})
}

// runVirtual is virtual for a subtest.
func runVirtual(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { virtual(t, test) })
}

// hangsAfter is the real time after which a bubble is taken to hang. Most take less than a second.
const hangsAfter = 5 * time.Minute

// Bubble is synctest.Test with a watchdog, which ends the process with the stacks of all goroutines if the test hangs. Look
// in them for a goroutine of a bubble that is not "durable": one that waits for a mutex or a socket stops the virtual clock.
// With -timeout 0 there is no watchdog.
func Bubble(t *testing.T, test func(*testing.T)) {
	if _, limited := t.Deadline(); limited {
		watchdog := time.AfterFunc(hangsAfter, func() {
			debug.SetTraceback("all")
			panic(fmt.Sprintf("%s has hung in virtual time for %v", t.Name(), hangsAfter))
		})
		defer watchdog.Stop()
	}
	synctest.Test(t, test)
}

// networks holds the *testNetwork of each test that virtual runs, by its *testing.T.
var networks sync.Map

type testNetwork struct {
	*memnet.Network
	hosts atomic.Int32
}

// listening returns cfg for a peer at a new address. That is a host of the test's network in memory if it has one, and else
// the given multiaddrs.
func listening(t testing.TB, cfg Config, sockets ...string) Config {
	cfg.Listen = sockets
	if v, ok := networks.Load(t); ok {
		n := v.(*testNetwork)
		host := n.Host(int(n.hosts.Add(1)) - 1)
		cfg.Network, cfg.Listen = host, []string{"/ip4/" + host.IP().String() + "/tcp/4747"}
	}
	return cfg
}
