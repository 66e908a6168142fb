// Package scan reads test files, and finds the tier of each test without compiling it. The command testrun chooses the tests of
// `make e2e` by it, and archtest checks by it that no test of the first tier starts a process.
package scan
