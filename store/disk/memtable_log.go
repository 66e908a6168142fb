package disk

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
)

const (
	// logBytes is how much of a memtable's log Badger 4 writes at most: it begins the next one when a transaction has taken it
	// past the size of a memtable.
	logBytes = memtable + 2<<20
	// flushReserve is how many bytes must be free when a memtable is written out, and the log of the next one begins.
	flushReserve = openReserve - logBytes
	// logSlack covers what op.size does not count, and the changes that are between the journal and Badger.
	logSlack = 512 << 10
)

// memtableLog keeps Badger 4 from writing to a hole of its log while the disk is full. Badger makes the file without blocks,
// maps it, and writes to the map, and the system ends the process with SIGBUS if it finds no block then. So each log gets its
// blocks as soon as it appears, and Badger gets no transaction that may begin the next log unless there is space.
//
// The goroutine that commits to Badger calls its methods. Any goroutine may call headroom.
type memtableLog struct {
	dir     string
	reserve int64        // bytes that must be free for a transaction that does not fit into the headroom
	number  int          // in the name of the log that Badger writes
	left    atomic.Int64 // bytes that this log surely takes, as op.size counts them; 0 if it has no blocks
}

// open finds the log that Badger has begun when it opened.
func (l *memtableLog) open(dir string, o Options) error {
	l.dir, l.reserve = dir, min(o.Reserve, flushReserve)
	logs, err := filesIn(dir, ".mem")
	for _, path := range logs {
		var number int
		if _, err := fmt.Sscanf(filepath.Base(path), "%d.mem", &number); err == nil {
			l.number = max(l.number, number)
		}
	}
	l.allocate(l.number, 0)
	return err
}

// write calls commit, which gives Badger the changes in ops, unless that may need space that is not there.
func (l *memtableLog) write(ops []op, commit func() error) error {
	size := int64(opOverhead) // for the entry that ends the transaction
	for _, o := range ops {
		size += int64(o.size())
	}
	if l.left.Load() >= size {
		l.left.Add(-size)
		return commit()
	}
	if err := checkSpace(l.dir, l.reserve); err != nil {
		return err
	}
	l.left.Store(0)
	err := commit()
	l.allocate(l.number+1, size)
	return err
}

// allocate gives a log its blocks, if Badger has begun it. It has written up to used bytes there.
func (l *memtableLog) allocate(number int, used int64) {
	f, err := os.OpenFile(filepath.Join(l.dir, fmt.Sprintf("%05d.mem", number)), os.O_WRONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if l.number = number; err != nil {
		return // without blocks each transaction checks the free space
	}
	defer f.Close()
	if writesInPlace(l.dir) && reserveAfter(f, 0, logBytes) {
		l.left.Store(memtable - logSlack - used)
	}
}

// headroom returns how many more bytes the log takes without any free space.
func (l *memtableLog) headroom() int64 { return l.left.Load() }
