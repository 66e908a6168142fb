package disk

import (
	"fmt"
	"math"
	"slices"
	"time"
)

const (
	// roomCheckInterval is how often the free space is checked while there is enough. In less time the writes cannot use up
	// much of the reserve.
	roomCheckInterval = 20 * time.Millisecond
	// On a disk that fills, batches and large values are refused before other changes, so that they leave room for deletes.
	// bulkMargin is the difference in free space, and bulkHeadroom that in the engine's headroom, both in bytes.
	bulkMargin   = 16 << 20
	bulkHeadroom = 1 << 20
	// A disk is short of room if it takes fewer than shortMargin bytes before writes are refused. Garbage is collected sooner then.
	shortMargin = 64 << 20
)

// Room says how many more bytes a store takes. A field is math.MaxInt64 where there is no bound, or none is known.
type Room struct {
	Quota int64 // until Options.Quota is reached
	Disk  int64 // until no more than the reserve is free on the file system
}

// Room returns how many more bytes the store takes. Without room it still takes deletes.
func (s *Store) Room() Room {
	r := Room{Quota: math.MaxInt64, Disk: math.MaxInt64}
	if s.opts.Quota > 0 {
		r.Quota = max(s.opts.Quota-s.Totals().Bytes, 0)
	}
	if free, known := s.Free(); known && s.Reserve() > 0 {
		r.Disk = max(free-s.Reserve(), 0)
	}
	return r
}

// Squeeze says whether the space of removed records is wanted back soon. While it is, a file of large records is collected when a
// sixteenth of it is garbage, and not only at half. That costs many writes, so it is for a disk that runs out of space.
func (s *Store) Squeeze(on bool) { s.opts.counted.squeeze.Store(on) }

// TakesBatches reports whether the disk has room for a small batch now. That is so long after Room is used up, and ends when
// the last bytes of the file system are gone.
func (s *Store) TakesBatches() bool {
	return s.read(func(e engine) error {
		room := s.allowance(e)
		return room.admit(&request{kind: putBatch})
	}) == nil
}

// allowance is what the free space permits to one group of requests. The zero value permits everything.
type allowance struct {
	full error // refuses what makes the store grow; nil while the reserve is free

	// These are set if full is. They decide about what a full store still takes.
	free     int64 // bytes of the file system
	floor    int64 // with fewer free bytes the engine must not begin a file
	margin   int64 // how many more must be free for batches and large values
	headroom int64 // see engine.headroom
}

// allowance looks at the free space.
func (s *Store) allowance(e engine) allowance {
	reserve := s.opts.Reserve
	if reserve <= 0 {
		return allowance{}
	}
	needs, soon := e.needs()
	s.needed.Store(needs)
	free, known := s.Free()
	s.opts.counted.short.Store(known && free-max(reserve, needs) < shortMargin)
	if !known || free >= max(reserve, needs) {
		return allowance{}
	}
	a := allowance{
		full: errFull(free, max(reserve, needs)),
		free: free, floor: min(reserve, openReserve), margin: min(reserve, bulkMargin), headroom: e.headroom(),
	}
	if soon {
		a.floor = needs
	}
	return a
}

// admit returns nil if there is room for a request that a full store still takes: one that deletes, or that keeps the peer in
// its ring, or a log going. Where nearly nothing is free, small requests use up the engine's headroom.
func (a *allowance) admit(r *request) error {
	if a.full == nil {
		return nil
	}
	size := int64(r.size())
	large := size >= minLargeRecord && r.kind != putBatch || slices.ContainsFunc(r.batch, isLargePlain)
	floor, keep := a.floor, int64(0)
	if large || r.kind == putBatch {
		floor, keep = floor+a.margin, bulkHeadroom
	}
	if a.free < floor && (large || a.headroom-size < keep) {
		return fmt.Errorf("%w: %d MiB free, and even deletes need %d MiB", ErrFull, a.free>>20, floor>>20)
	}
	a.headroom -= size
	return nil
}

// room returns the allowance of the next group.
func (c *committer) room() allowance {
	now := time.Now()
	if now.Sub(c.lastRoomCheck) < roomCheckInterval {
		return allowance{}
	}
	a := c.s.allowance(c.engine)
	if a.full == nil {
		c.lastRoomCheck = now
	}
	return a
}

// checkSpace returns ErrFull if fewer than reserve bytes are free. It returns nil where the free space is not known.
func (s *Store) checkSpace(reserve int64) error {
	if s.folder == nil {
		return nil
	}
	return checkSpace(s.folder.dir, reserve)
}

// checkSpace is Store.checkSpace for the file system of dir.
func checkSpace(dir string, reserve int64) error {
	if free, known := freeBytes(dir); known && free < reserve {
		return errFull(free, reserve)
	}
	return nil
}

// errFull returns an ErrFull with its figures.
func errFull(free, reserve int64) error {
	return fmt.Errorf("%w: %d MiB free, %d MiB are to stay free", ErrFull, free>>20, reserve>>20)
}
