package lab

import (
	"runtime"
	"syscall"
)

// residentMiB returns the most physical memory that the process has used, in MiB, or 0 if the system does
// not tell.
func residentMiB() float64 {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		return 0
	}
	if runtime.GOOS == "darwin" {
		return float64(usage.Maxrss) / (1 << 20) // macOS counts bytes, other systems KiB
	}
	return float64(usage.Maxrss) / (1 << 10)
}
