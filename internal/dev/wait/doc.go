// Package wait lets a test wait for a condition, up to a time limit. It uses only the standard library, and works in
// the virtual time of testing/synctest.
//
//	wait.For(t, "the group has a leader", func() bool { return g.Leader() != 0 })
//	wait.Until(t, "the write is read back", func() error { return expect(key, value) })
//
// Like t.Fatal, all functions must be called from the goroutine of the test.
package wait
