// Package programs finds the programs that some tests need and `go test` does not build: peer-sql, and peer of earlier releases.
//
// By default it looks in the folder bin of the checkout, and skips the test if the program is not there.
// An environment variable can name another place. Then the program must be there, or the test fails.
// .ci/run sets these variables, so that it skips no such test unnoticed.
package programs
