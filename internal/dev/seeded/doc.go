// Package seeded gives tests random inputs that are the same in every run, so that a failure can be repeated.
//
// The environment variable CHORUS_SEED replaces the fixed seeds. `make soak` and `make fuzz` set it to a new number, and print that.
// Set it to the same number to repeat such a run:
//
//	CHORUS_SEED=1804289383 go test ./store -run TestModel
//
// A seed fixes a test's inputs and faults. It does not fix the order of goroutines, or the random choices of real peers.
//
// A test in internal/dev/archtest keeps other sources of randomness out of the tests. A generator with a constant seed, for plain test data, is fine.
package seeded
