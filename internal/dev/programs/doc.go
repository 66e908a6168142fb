// Package programs gives the tests of the second tier the programs that they start. It is the one place where tests run `go build`.
//
// It builds peer, the examples and modules of WebAssembly into the folder bin of the checkout. It does not build peer-sql, nor peer
// of earlier releases. It looks for those in bin, and skips the test if the program is not there.
// An environment variable can name another place. Then the program must be there, or the test fails.
// `make e2e` sets these variables, so that it skips no such test unnoticed.
package programs
