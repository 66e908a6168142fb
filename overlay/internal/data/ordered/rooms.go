package ordered

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

const (
	// roomEvery is how often a leader that takes writes asks the other voters for their room.
	roomEvery = time.Second
	// roomFresh is the age up to which a report of free space counts as current.
	roomFresh = 100 * time.Millisecond
	// roomWait bounds how long a request waits for such reports, beyond a round trip. It is below tryTime, after which the caller retries.
	roomWait = 200 * time.Millisecond
)

// room is a peer's free space, in bytes.
type room struct {
	disk.Room
	writes bool // its disk takes the writes of a log, see disk.Store.TakesBatches
}

// unlimitedRoom is assumed for a peer that has not reported, such as one of an earlier release.
var unlimitedRoom = room{disk.Room{Quota: math.MaxInt64, Disk: math.MaxInt64}, true}

// diskRank ranks a disk for leadership: 2 has room, 1 takes only deletes, and 0 takes nothing.
func (r room) diskRank() int {
	switch {
	case r.Disk > 0:
		return 2
	case r.writes:
		return 1
	}
	return 0
}

// rooms caches the free space of this peer and others. Any goroutine may use it.
type rooms struct {
	mu   sync.Mutex
	told map[chord.PeerID]*reportedRoom
}

// reportedRoom is a peer's last report, minus what this peer has sent it since.
type reportedRoom struct {
	room
	at     time.Time     // when the report came, or the request failed
	asking chan struct{} // closed when the request in flight ends; nil: there is none
}

// of returns the entry of a peer. The caller holds the lock.
func (r *rooms) of(peer chord.PeerID) *reportedRoom {
	t := r.told[peer]
	if t == nil {
		if r.told == nil || len(r.told) >= mesh.MaxFormer { // peers come and go
			r.told = make(map[chord.PeerID]*reportedRoom)
		}
		t = &reportedRoom{room: unlimitedRoom}
		r.told[peer] = t
	}
	return t
}

// spend subtracts bytes from the cached room of voters.
func (r *rooms) spend(voters []store.Voter, bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, v := range voters {
		t := r.of(v.Peer)
		t.Quota, t.Disk = t.Quota-bytes, t.Disk-bytes
	}
}

// ownRoom returns the room of this peer. While there is room, it asks the file system at most once in roomFresh.
func (lg *Logs) ownRoom() room {
	d := lg.replica.Disk
	lg.rooms.mu.Lock()
	t := lg.rooms.of(lg.mesh.Self.Peer)
	r, old := t.room, time.Since(t.at) > roomFresh || t.Disk <= 0
	lg.rooms.mu.Unlock()
	if old {
		r = lg.measureRoom()
		lg.rooms.mu.Lock()
		t.room, t.at = r, time.Now()
		lg.rooms.mu.Unlock()
	}
	if quota := lg.replica.Policy.Quota; quota > 0 {
		r.Quota = quota - d.Totals().Bytes
	}
	return r
}

// measureRoom asks this peer's disk for its room.
func (lg *Logs) measureRoom() room {
	r := lg.replica.Disk.Room()
	return room{r, r.Disk > 0 || lg.replica.Disk.TakesBatches()}
}

// Scratch returns the folder for temporary files, and how many bytes its disk takes until only the reserve is free. A peer
// without a home on disk uses the system's folder, "".
func (lg *Logs) Scratch() (folder string, room int64) {
	if home := lg.mesh.Home; home != nil && !home.InMemory() {
		folder = home.Dir()
	}
	return folder, lg.replica.Disk.Room().Disk
}

// roomOf returns a voter's cached room, without waiting. If that is older than maxAge, it asks the voter, and returns a channel
// that is closed when the request ends. Otherwise the channel is nil.
func (lg *Logs) roomOf(v store.Voter, maxAge time.Duration) (room, <-chan struct{}) {
	if v == lg.mesh.Self {
		return lg.ownRoom(), nil
	}
	lg.rooms.mu.Lock()
	defer lg.rooms.mu.Unlock()
	t := lg.rooms.of(v.Peer)
	if time.Since(t.at) <= maxAge || !lg.mesh.Present(v) {
		return t.room, nil
	}
	if t.asking == nil {
		done := make(chan struct{})
		if lg.mesh.Group.Start(func() { lg.askRoom(v.Peer, t, done) }) {
			t.asking = done
		}
	}
	return t.room, t.asking
}

// askRoom asks a peer for its room, and stores the report in t. A silent peer counts as having room: if it is down, Raft
// notices by itself.
func (lg *Logs) askRoom(peer chord.PeerID, t *reportedRoom, done chan struct{}) {
	defer close(done)
	ctx, cancel := context.WithTimeout(lg.mesh.Ctx, mesh.ConfigTimeout)
	defer cancel()
	r, err := mesh.Call(ctx, lg.mesh, peer, rpc.Header{Method: wire.MethodLogRoom}, nil, parseRoom)
	if err != nil {
		r = unlimitedRoom
	}
	lg.rooms.mu.Lock()
	defer lg.rooms.mu.Unlock()
	t.room, t.at, t.asking = r, time.Now(), nil
}

// refreshRooms waits until the voters' reports are no older than maxAge, for at most roomWait.
func (lg *Logs) refreshRooms(ctx context.Context, voters []store.Voter, maxAge time.Duration) {
	var open []<-chan struct{}
	for _, v := range voters {
		if _, asking := lg.roomOf(v, maxAge); asking != nil {
			open = append(open, asking)
		}
	}
	if len(open) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, roomWait+lg.mesh.Trip(voters...))
	defer cancel()
	for _, asking := range open {
		select {
		case <-asking:
		case <-ctx.Done():
		}
	}
}

// ServeRoom reports this peer's room: free bytes of quota, free bytes on disk, and 1 if the disk takes the writes of a log.
// Each number has 8 bytes, big-endian.
func (lg *Logs) ServeRoom(context.Context, *rpc.Request) ([]byte, error) {
	r, writes := lg.measureRoom(), int64(0)
	if r.writes {
		writes = 1
	}
	return appendNumbers(nil, r.Quota, r.Disk, writes), nil
}

// parseRoom reads the answer of ServeRoom.
func parseRoom(b []byte) (r room, err error) {
	var writes int64
	_, err = cutNumbers(b, &r.Quota, &r.Disk, &writes)
	r.Quota, r.Disk, r.writes = max(r.Quota, 0), max(r.Disk, 0), writes != 0
	return r, err
}
