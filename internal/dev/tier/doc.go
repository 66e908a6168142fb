// Package tier says in which of the two tiers a test runs. A test is either virtual and parallel, or real and alone.
//
// The first tier is `make test`, and plain `go test`. Its tests start no peer process, build no program, and assert no real time. Its rings
// run in virtual time (package bubble). So a busy machine changes no result. A test belongs there unless it calls this package.
// The tests of WebAssembly start their own program once more, as the sandbox, and the Examples use loopback as a user's program would.
//
// The second tier is `make e2e`, which sets CHORUS_E2E=1. It runs the tests that use [Long] or [Size] side by side, and then those that
// call [Real], one at a time for each two processors. The command testrun finds them with package scan.
//
//	func TestKill(t *testing.T) {
//		tier.Real(t)
//		ring := proctest.Start(t, 3, proctest.Config{})
//
// A variable selects the tier, and not a build tag. So both tiers run the same compiled code, the linters and editors see all
// tests, the tests of one subject share a file, and the first tier can say which tests it has left out.
package tier
