package main

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// sampleEvery is how often memory is measured. Reading it of a large process takes some milliseconds.
const sampleEvery = 250 * time.Millisecond

// stopwatch holds what the timed part of a run took, in this process and all its descendants.
type stopwatch struct {
	clock, processor time.Duration
	memory           int64 // the most bytes that were seen; pages that processes share count once

	began   time.Time
	used    time.Duration
	stopped chan struct{}
	peak    chan int64
}

// time times a function.
func (w *stopwatch) time(run func() error) error {
	runtime.GC()
	w.start()
	defer w.stop()
	return run()
}

func (w *stopwatch) start() {
	stopped, peak := make(chan struct{}), make(chan int64)
	go func() {
		for most := int64(0); ; most = max(most, memoryOf(family())) {
			select {
			case <-time.After(sampleEvery):
			case <-stopped:
				peak <- max(most, memoryOf(family()))
				return
			}
		}
	}()
	w.stopped, w.peak, w.used, w.began = stopped, peak, processorTime(family()), time.Now()
}

// stop does nothing unless the stopwatch runs.
func (w *stopwatch) stop() {
	if w.stopped != nil {
		w.clock, w.processor = time.Since(w.began), processorTime(family())-w.used
		close(w.stopped)
		w.memory, w.stopped = <-w.peak, nil
	}
}

// process is a process of Linux.
type process struct {
	id    string
	ticks int64 // of processor time, with those of the children that it has waited for
}

// family returns this process and its descendants. There are none without Linux's /proc.
func family() []process {
	entries, _ := os.ReadDir("/proc")
	var all []process
	children := make(map[string][]process)
	for _, e := range entries {
		stat, err := os.ReadFile("/proc/" + e.Name() + "/stat")
		fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
		if err != nil || e.Name()[0] > '9' || len(fields) < 15 {
			continue
		}
		p := process{id: e.Name()}
		for _, field := range fields[11:15] { // utime, stime, cutime and cstime
			n, _ := strconv.ParseInt(field, 10, 64)
			p.ticks += n
		}
		if children[fields[1]] = append(children[fields[1]], p); p.id == strconv.Itoa(os.Getpid()) {
			all = append(all, p)
		}
	}
	for i := 0; i < len(all); i++ {
		all = append(all, children[all[i].id]...)
	}
	return all
}

func processorTime(all []process) (sum time.Duration) {
	for _, p := range all {
		sum += time.Duration(p.ticks) * time.Second / 100
	}
	return sum
}

// memoryOf returns the proportional set size of some processes.
func memoryOf(all []process) (sum int64) {
	for _, p := range all {
		text, _ := os.ReadFile("/proc/" + p.id + "/smaps_rollup") // it may have ended
		_, rest, _ := strings.Cut(string(text), "\nPss:")
		var kib int64
		_, _ = fmt.Sscan(rest, &kib)
		sum += kib << 10
	}
	return sum
}
