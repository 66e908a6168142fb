package disk

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/chorus-net/chorus/internal/times"
	"github.com/chorus-net/chorus/store"
)

// Engine is the name of a storage engine.
type Engine string

const (
	// Badger4 is go-ds-badger4 on Badger 4. It is the default.
	Badger4 Engine = "badger4"
	// Badger is go-ds-badger on Badger 1.6, which its authors no longer maintain. The package documentation
	// lists its remaining faults.
	Badger Engine = "badger"
	// Memory keeps everything in Options.Memory and nothing on disk. It behaves like the other two, and is
	// for tests and simulations.
	Memory Engine = "memory"
)

// Options are the settings of a store. The zero value is what a peer wants.
type Options struct {
	// Engine keeps the records. "" means the one that the folder was made with, and Badger4 for a new
	// folder. Another one than the folder's is an error.
	Engine Engine
	// Shards is the number of shards of the ring, a power of two. 0 means the number that the folder was
	// made with, and 256 for a new folder. Another number than the folder's is an error.
	Shards int
	// Quota is how many bytes the records may take in their encoded form, together with what Store.Charge
	// adds. 0 means no bound. Tombstones count, but are never refused: deleting is how room is made.
	Quota int64
	// Reserve is how many bytes must be free on the file system for a write to be accepted. The engine may
	// need them while it reorganises its files, and Badger 4 stops the process if it runs out of space
	// then. While much is written Badger 4 needs more, up to some 250 MiB, and writes are refused with less
	// than that. 0 means 128 MiB, and a negative number no reserve.
	Reserve int64
	// Logger gets messages about work in the background. nil means slog.Default().
	Logger *slog.Logger
	// NoSync leaves it to the operating system when data reaches the disk. A power failure then loses
	// writes that were acknowledged, so it is for simulations only.
	NoSync bool
	// Listener, unless it is nil, is told of each change.
	Listener Listener
	// Times counts how long requests wait for the disk, and how long it takes to write and sync them. It may be nil.
	Times *times.Recorder
	// Memory holds the data of the engine Memory. It outlives the Store, as a folder does. nil means a new
	// one.
	Memory *MemoryDisk
	// Segment is the size in bytes at which a file of large records is full, and the next is begun. One
	// segment may be all garbage, and half of all others. 0 means 64 MiB.
	Segment int64
	// Cache is how many bytes of memory Badger4 uses for small records that are read or replaced often. 0 means 16 MiB, and
	// a negative number none.
	Cache int64
	// Salvage opens a folder even if it has lost states of shards or named values. It is for reading what is left, not for a peer.
	Salvage bool

	// counted has what the value logs counted when the engine was last closed, for when this Store opens it again.
	counted *counts
	// filter is the key filter of this Store, to which opening the engine adds the keys that it finds.
	filter *keyFilter
	// damaged is called when a read has met a damaged table.
	damaged func()
	// step is for tests. It is called before each step of the value log, which fails if step returns an error.
	step func(what string) error
	// noJournal is for tests. It has Badger 4 run without a journal, as on systems other than Linux.
	noJournal bool
	// closeWithin is for tests. It is how long Close waits; 0 means closeTimeout.
	closeWithin time.Duration
}

// Listener is told of changes by the goroutine that writes. Its methods must not block, call the store, or
// keep what they are handed.
type Listener interface {
	// Changed is called with each record that was written, in the order of commits, before the write is
	// answered.
	Changed(shard store.ShardID, record store.View)
	// Doubt is called when a commit failed. Some of its changes may be on disk all the same.
	Doubt()
}

const (
	// defaultShards is the number of shards if neither Options nor the folder say another.
	defaultShards = 256
	// defaultReserve is Options.Reserve where that is 0, in bytes.
	defaultReserve = 128 << 20
)

// withDefaults returns o with the defaults in place of zero values. Engine and Shards come from the folder
// instead.
func (o Options) withDefaults() Options {
	if o.Reserve == 0 {
		o.Reserve = defaultReserve
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Engine == Memory && o.Memory == nil {
		o.Memory = NewMemoryDisk()
	}
	o.Segment = orDefault(o.Segment, segmentSize)
	o.Cache = orDefault(o.Cache, defaultCache)
	o.closeWithin = orDefault(o.closeWithin, closeTimeout)
	if o.counted == nil {
		o.counted = &counts{segments: make(map[string][]segment)}
	}
	if o.filter == nil {
		o.filter = newKeyFilter("")
	}
	if o.damaged == nil {
		o.damaged = func() {}
	}
	if o.step == nil {
		o.step = func(string) error { return nil }
	}
	return o
}

// validate returns an error that names the first option with an impossible value.
func (o Options) validate() error {
	switch o.Engine {
	case "", Badger4, Badger, Memory:
	default:
		return fmt.Errorf("engine %q: %w: choose %s or %s", o.Engine, ErrEngine, Badger4, Badger)
	}
	if o.Shards != 0 {
		if err := store.CheckShards(o.Shards); err != nil {
			return fmt.Errorf("option Shards: %w", err)
		}
	}
	if o.Quota < 0 {
		return fmt.Errorf("option Quota: %d is negative", o.Quota)
	}
	if o.Segment < 0 || o.Segment > maxSegment {
		return fmt.Errorf("option Segment: %d is not from 0 to %d", o.Segment, maxSegment)
	}
	return nil
}
