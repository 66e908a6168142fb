// Package wait lets a test wait for a condition, up to a time limit. It uses only the standard library, and works in
// the virtual time of testing/synctest.
//
// A test that waits in vain fails in one of two ways:
//
//   - It ran out of time. It waited for progress, such as a leader or the end of a process, which a busy machine can
//     delay. The failure carries [Mark], and `make test` may run the test again.
//   - It got a wrong result. It waited for data, such as an acknowledged write, and the data stayed wrong or lost. Wait for
//     that with [Strict]. The failure carries no mark, and is final.
//
// For example:
//
//	wait.For(t, "the group has a leader", func() bool { return g.Leader() != 0 })
//	wait.Strict.Until(t, "the write is read back", func() error { return expect(key, value) })
//
// Like t.Fatal, all functions must be called from the goroutine of the test.
package wait
