// Package networks knows the network in memory of each test that package bubble runs.
//
// It stands apart from bubble because overlaytest needs it. Users import overlaytest, and bubble would take all threads but one
// from their tests under the race detector.
//
// All functions may be called from any goroutine.
package networks
