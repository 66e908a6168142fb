package placement

import (
	"context"
	"encoding/binary"
	"math"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// Marks in percent of what a peer can keep. The gap between them keeps a shard from going back and forth.
const (
	giveFrom = 90 // a peer is short of room, and gives shards away
	giveTo   = 80 // it has given enough
	takeTo   = 70 // a peer takes a shard if it stays below this with it
)

const (
	// roomEvery is how often a peer looks at its room.
	roomEvery = time.Second
	// minShort is how long a peer stays short of room at least, whatever Config.SeatAfter is. It counts its logs anew at a start.
	minShort = 5 * time.Second
	// unbounded stands for a quota or a disk without a known limit. Sums of it do not overflow.
	unbounded = math.MaxInt64 / 4
	// metaShort names the value on the disk that exists while this peer is short of room. See encodeShort.
	metaShort = "room/short"
)

// space is what a peer keeps and may keep, in bytes.
type space struct {
	kept  int64 // as the quota counts it
	quota int64
	disk  int64 // free beyond the reserve; negative if the reserve is not free
}

// space measures this peer's space.
func (pl *Placement) space() space {
	d := pl.replica.Disk
	s := space{kept: d.Totals().Bytes, quota: unbounded, disk: unbounded}
	if quota := pl.replica.Policy.Quota; quota > 0 {
		s.quota = min(quota, unbounded)
	}
	if free, known := d.Free(); known && d.Reserve() > 0 {
		s.disk = min(free-d.Reserve(), unbounded)
	}
	return s
}

// limit returns how much the peer can keep in all. What other programs have on the disk is not its to give away, so it does not
// count as used.
func (s space) limit() int64 { return min(s.quota, s.kept+s.disk) }

// byDisk reports whether the disk sets the limit, and not the quota.
func (s space) byDisk() bool { return s.kept+s.disk < s.quota }

// reaches reports whether so many percent of the limit are used.
func (s space) reaches(percent float64) bool {
	return float64(s.kept) >= float64(s.limit())*percent/100
}

// fit says whether the peer has room for more bytes. They count twice on the disk, where garbage may take as much again.
func (s space) fit(more int64) store.Fit {
	switch {
	case more > 0 && s.kept+more > s.limit():
		return store.TooSmall
	case space{s.kept + more, s.quota, s.disk - 2*more}.reaches(takeTo):
		return store.Tight
	}
	return store.Fits
}

// refuses reports whether this peer has lately refused a write because of its own room. The leader of a log also refuses writes
// for which only the other voters lack room.
func (pl *Placement) refuses(s space) bool {
	return s.limit()-s.kept < 2*store.MaxValue && pl.replica.Shortage.Recently()
}

// isStalled reports whether this peer's disk is so full that its logs stand still. It may not even save a configuration.
func (pl *Placement) isStalled() bool {
	return pl.replica.Disk.Room().Disk == 0 && !pl.replica.Disk.TakesBatches()
}

// encodeShort returns the value of metaShort: the format 2, and the quota under which the peer is short of room. Format 1 has no quota.
func encodeShort(quota int64) []byte { return binary.BigEndian.AppendUint64([]byte{2}, uint64(quota)) }

// loadShort loads whether this peer was short of room. A larger quota ends that. If it is not large enough, the next look tells.
func (pl *Placement) loadShort() error {
	d := pl.replica.Disk
	value, short, err := d.GetMeta(metaShort)
	if err != nil || !short {
		return err
	}
	quota, was := pl.space().quota, int64(unbounded)
	if len(value) == 9 && value[0] == 2 {
		was = int64(binary.BigEndian.Uint64(value[1:]))
	}
	pl.replica.Short.Store(quota <= was)
	if quota > was {
		err = d.DropMeta(pl.mesh.Ctx, metaShort)
	} else if quota < was {
		err = d.PutMeta(pl.mesh.Ctx, metaShort, encodeShort(quota))
	}
	if err != nil { // a peer with a full disk has to start all the same
		pl.mesh.Log.Debug("save the state of a full peer", "err", err)
	}
	return nil
}

// roomWatch decides whether this peer is short of room, and lets it give shards away. One goroutine runs it.
type roomWatch struct {
	pl *Placement
	giver

	tightAt          time.Time // when the peer last had no room to spare
	announced, saved bool      // whether the ring and the disk take the peer for short of room
}

// watchRoom looks at this peer's room until the context ends.
func (pl *Placement) watchRoom(ctx context.Context) {
	short := pl.replica.Short.Load()
	w := &roomWatch{pl: pl, tightAt: time.Now(), announced: short, saved: short}
	for mesh.Sleep(ctx, roomEvery) {
		w.look(ctx, time.Now())
	}
}

// look takes one look. A peer that has become short of room gives its first shard away at the next one, when the ring knows.
func (w *roomWatch) look(ctx context.Context, now time.Time) {
	pl := w.pl
	s := pl.space()
	refuses := pl.refuses(s)
	full := refuses || s.reaches(giveFrom)
	if refuses || s.reaches(takeTo) {
		w.tightAt = now
	}
	if full && !w.pressed {
		w.pressed, w.pressedAt, w.nextRound = true, now, now
	}
	was := pl.replica.Short.Load()
	short := full || was && now.Sub(w.tightAt) < max(pl.replica.Policy.SeatAfter, minShort)
	pl.replica.Short.Store(short)
	switch {
	case short && !was:
		pl.mesh.Log.Warn("this peer is short of room: it takes no further shards, and gives some to peers that have room", "kept", s.kept, "limit", max(s.limit(), 0))
		pl.Kick() // records without a seat go first
	case was && !short:
		pl.mesh.Log.Info("this peer is no longer short of room, and takes shards again")
		w.giver = giver{}
		pl.replica.Disk.Squeeze(false)
		pl.gifts.set(nil, nil, Room{})
	}
	if short != w.announced && pl.AnnounceShort(ctx, short) == nil {
		w.announced = short
	}
	if short == was && now.Before(w.nextRound) {
		return
	}
	w.save(ctx, short)
	if short && was {
		w.round(ctx, now, full)
	}
}

// save writes what a full disk may have refused before: whether this peer is short of room, and the configurations that it knows.
// It drops a shard only by a configuration that is on disk.
func (w *roomWatch) save(ctx context.Context, short bool) {
	local := w.pl.replica
	if !short && !w.saved {
		return
	}
	var err error
	if short && !w.saved {
		err = local.Disk.PutMeta(ctx, metaShort, encodeShort(w.pl.space().quota))
	} else if !short {
		err = local.Disk.DropMeta(ctx, metaShort)
	}
	if err == nil {
		w.saved = short
	}
	for id := range local.Shards.All() {
		if err == nil && local.Shards.SavedConfig(id).Epoch < local.Shards.Config(id).Epoch {
			_, err = local.Shards.Update(ctx, id, func(*store.State) (bool, error) { return false, nil })
			w.pl.Touch(id)
		}
	}
	if err != nil {
		w.pl.mesh.Log.Debug("save the state of a full peer", "err", err)
	}
}
