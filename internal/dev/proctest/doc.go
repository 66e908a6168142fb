// Package proctest runs the program peer, and other programs, in processes of their own, for tests.
//
//	ring := proctest.Start(t, 3, proctest.Config{})
//	ring.Settle()
//	ring.Peers[1].Kill()
//	ring.Peers[0].Must("put", "key", "value")
//	err := ring.Peers[1].Start()
//
// The tests of cmd/peer start the same rings in virtual time, where each command is a function: see Config.Call.
//
// Every process is killed when its test ends, and a failed test shows what its processes wrote.
//
// Methods that return an error may be called from any goroutine, but only one at a time may start or add peers. The other methods
// end the test if they fail, so only the test's goroutine may call them.
//
// The package imports no part of the product, so that tests in other modules do not link a peer.
package proctest
