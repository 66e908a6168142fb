// Package panics turns a panic while a request is served into an error for the caller and a line in the log.
//
//	func serve() (err error) {
//		defer reporter.Catch("etcd", &err)
//		...
//	}
//
// The peer goes on after such a panic. If it ended, one request that meets a bug would end every peer that it is sent to.
// But the request may have left a lock held, and then others would wait for ever. So from the first panic on,
// Reporter.Watch looks for goroutines that stay blocked on a lock, and its caller stops the peer if there is one.
//
// Panics in loops that serve no single request are not caught. These loops own the state of the peer, and it is
// safer to read that from the disk again.
//
// All methods may be called from any goroutine. A nil Reporter catches nothing.
package panics
