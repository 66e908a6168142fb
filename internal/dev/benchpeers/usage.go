package main

import (
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// replicas is how many peers or servers share the process of a store.
const replicas = 3

// cpuTime is what this process has used.
func cpuTime() time.Duration {
	var r unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &r); err != nil {
		return 0
	}
	return time.Duration(r.Utime.Nano() + r.Stime.Nano())
}

// bytesWritten is what this process has given the disks to write.
func bytesWritten() int64 { return procNumber("io", "write_bytes") }

// procNumber returns a field of a file in /proc/self, or 0 on a system without it.
func procNumber(file, field string) (n int64) {
	text, _ := os.ReadFile("/proc/self/" + file)
	_, rest, _ := strings.Cut(string(text), "\n"+field+":")
	_, _ = fmt.Sscan(rest, &n)
	return n
}

// watchMemory samples the resident memory of this process until peak is called. That returns the most MiB for each replica: those
// that are its own, and those of the files that it maps.
func watchMemory() (peak func() (heap, mapped float64)) {
	var own, files int64 // KiB
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			own, files = max(own, procNumber("status", "RssAnon")), max(files, procNumber("status", "RssFile"))
			select {
			case <-stop:
				return
			case <-time.After(50 * time.Millisecond):
			}
		}
	}()
	return func() (float64, float64) {
		close(stop)
		<-stopped
		return float64(own) / 1024 / replicas, float64(files) / 1024 / replicas
	}
}
