package main

import (
	"context"
	"runtime/debug"
	"sync"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/heap"
)

// minMemory is the lowest value of --memory, in bytes. An idle peer uses half of it.
const minMemory = 64 << 20

// limitMemory sets the memory limit of the Go runtime so that the process stays within this many bytes. 0
// sets none.
//
// Go gets three quarters. The rest is for memory that Go does not count, and for what the heap has above
// its limit during a garbage collection. Files that the storage engine maps are not included, since the
// system frees their memory when it needs it. The floor under the heap (see package heap) counts for Go's
// limit but takes no memory, so it is added.
func limitMemory(bytes int64) error {
	switch {
	case bytes == 0:
		heap.Floor(heap.Peer)
		return nil
	case bytes < minMemory:
		least := cli.Size(minMemory)
		return cli.Usage("peer run", "--memory must be at least %s", least.String())
	}
	heap.Floor(heap.Peer)
	debug.SetMemoryLimit(bytes/4*3 + heap.Peer)
	return nil
}

// trimMemory has the process return memory to the system whenever it is idle, until the function that it
// returns is called.
func trimMemory(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var trim sync.WaitGroup
	trim.Go(func() { heap.Trim(ctx) })
	return func() { cancel(); trim.Wait() }
}
