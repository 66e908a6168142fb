//go:build !linux

package launch

import (
	"os"
	"syscall"
)

const waitAll = 0

func executable() (string, error) { return os.Executable() }

func prepare() error { return nil }

func startLimited(_ int64, start func() (int, error)) (int, error) { return start() }

// killAll kills the process group of the program.
func killAll(first int) { _ = syscall.Kill(-first, syscall.SIGKILL) }

func readGauge() gauge { return gauge{} }

func lookAtProcesses(Limits) ([]int, Limit) { return nil, "" }

func unlinkedBytes([]int) int64 { return 0 }
