// Package overlaytest tests programs that use Chorus. It starts several real nodes within the test, in
// milliseconds: they speak to each other in memory, without sockets, and keep their data there too.
//
//	func TestNotes(t *testing.T) {
//		ring := overlaytest.Start(t, 3)
//		a, b := ring.Nodes()[0], ring.Nodes()[1]
//		if _, err := a.Put(t.Context(), "greeting", []byte("hello")); err != nil {
//			t.Fatal(err)
//		}
//		a.Kill()
//		record, err := b.Get(t.Context(), "greeting")
//		...
//	}
//
// A program that calls overlay.Join itself gets its Config from Ring.Config. Nothing of a node is
// imitated but its network, and its disk: membership, quorums, repair and tasks are the product's. A node that is given a
// Config.Home keeps its data on the real disk, and serves the socket of that home.
//
// It works in testing/synctest too, where time is virtual: a test that waits half a minute until another
// node replaces one that is gone takes no longer than the work. Start the ring within the bubble, and give
// no node a Home, since its socket stops the virtual clock. With -race, run such tests with -cpu 1: the race detector of
// Go 1.26 can hang or crash if several threads run the timers of a bubble.
//
// The functions of a MapReduce need no ring to be tested: [CheckMapReduce] finds those whose answer depends on how the work
// was divided.
//
// The methods of Ring end the test where something fails, and are called from the test's own goroutine.
// Nodes may be used from any.
package overlaytest
