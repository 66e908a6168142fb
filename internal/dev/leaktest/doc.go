// Package leaktest ends the tests of a package with a look for goroutines that they left behind.
//
//	func TestMain(m *testing.M) { leaktest.Run(m) }
package leaktest
