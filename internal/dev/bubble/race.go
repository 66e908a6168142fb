//go:build race

package bubble

import "runtime"

// The package's doc has the reason.
func init() { runtime.GOMAXPROCS(1) }
