package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/work/durable"
	"github.com/chorus-net/chorus/store"
)

// A backup reads each shard in bulk from one voter. Before the first page that voter makes sure that it has
// everything that a quorum has acknowledged so far: a majority has the same fingerprint, or the voter pulls
// what it lacks. From then on it only gains records. So all pages together have every write that was
// acknowledged before the first one.

const (
	// exportBytes is the size at which a page ends, in bytes. Together with one more record of the largest
	// size it still fits into a frame.
	exportBytes = 384 << 10
	// exportWalk bounds the records that are read for one page.
	exportWalk = 1 << 16
	// jobRegisters is the prefix of the registers of durable jobs. They are read before everything else:
	// the records to which they refer were stored before them, so the backup has these too.
	jobRegisters = store.RegisterNamespace + "/" + durable.Namespace + "/"
	exportTime   = time.Minute // bound for one call
)

// errPartial says that a voter cannot tell whether it has everything that was acknowledged.
var errPartial = &rpc.Error{Code: "partial", Message: "the replica may lack records"}

// Register adds the calls of other peers that this part serves.
func (bk *Backups) Register(add rpc.Add) {
	add(wire.MethodExport, rpc.Spec{Name: "store.export"}, bk.ServeExport)
	add(wire.MethodExports, rpc.Spec{Name: "store.exports"}, replica.Parked(bk.serveExports))
}

// ServeExport answers a peer that makes a backup with a page of a shard.
func (bk *Backups) ServeExport(ctx context.Context, req *rpc.Request) ([]byte, error) {
	id, err := bk.replica.ShardNamed(req)
	if err != nil {
		return nil, err
	}
	q, err := wire.ParseExportRequest(req.Payload)
	if err != nil {
		return nil, err
	}
	req.Park()
	r, err := bk.export(ctx, id, req.Epoch, q)
	if err != nil {
		return nil, err
	}
	return wire.AppendExportReply(nil, &r), nil
}

// export returns a page of a shard of which this peer is a voter.
func (bk *Backups) export(ctx context.Context, id store.ShardID, epoch uint64, q wire.ExportRequest) (wire.ExportReply, error) {
	if err := bk.replica.Server.Learn(ctx, id, q.Push); err != nil {
		return wire.ExportReply{}, err
	}
	status, c, err := bk.replica.Shards.AdmitSync(ctx, id, q.Incarnation, epoch)
	if err != nil || status != store.StatusOK {
		return wire.ExportReply{Status: status, Config: replica.Referral(status, c)}, err
	}
	// This is the first page, or the configuration has changed since the last one.
	if q.Whole != c.Epoch {
		if err := bk.makeWhole(ctx, id, c); err != nil {
			return wire.ExportReply{}, err
		}
	}
	defer bk.Exports.yield(ctx, bk.replica.Server.Throttle)()
	r := wire.ExportReply{Config: c, After: q.After, Records: make([]byte, 0, exportBytes+exportBytes/8)}
	if err := bk.readPage(&r, id, q.Prefix, &exportRoom{exportBytes, exportWalk}); err != nil {
		return wire.ExportReply{}, err
	}
	return r, nil
}

// exportRoom is what an answer may still take.
type exportRoom struct{ bytes, reads int }

// full reports whether the answer takes no further record.
func (room *exportRoom) full() bool { return room.bytes <= 0 || room.reads <= 0 }

// readPage adds the records of a shard that follow r.After to r, for as long as there is room.
func (bk *Backups) readPage(r *wire.ExportReply, id store.ShardID, prefix string, room *exportRoom) (err error) {
	const chunks = replica.ChunkNamespace + "/"
	now, damaged := time.Now(), ""
	if bk.repair.IsDamaged(id) {
		return errPartial
	}
	for again := true; again && err == nil; {
		again = false
		err = bk.replica.Disk.Walk(id, prefix, r.After, func(full string, v store.View, err error) bool {
			if r.More = room.full(); r.More {
				return false
			}
			room.reads--
			if strings.HasPrefix(full, chunks) { // chunks are copied together with their values
				r.After, again = max(full, chunks+"~"), true // skip all chunks: their names are in hex, so "~" comes after them
				return false
			}
			if err != nil {
				damaged = full
				return false
			}
			if r.After = full; exported(prefix, full, v, now) {
				before := len(r.Records)
				r.Records = backupfmt.AppendItem(r.Records, v.Raw())
				room.bytes -= len(r.Records) - before
			}
			return true
		})
	}
	if damaged != "" {
		bk.repair.Damage(id, damaged)
	}
	if damaged != "" || bk.repair.IsDamaged(id) {
		return errPartial
	}
	return err
}

// exports makes backups wait for the reads and writes of users. While this peer serves any, it reads one
// page at a time, and pauses as long as that took. So a backup then takes half of one processor.
type exports struct{ Turn chan struct{} }

// exportRest bounds the pause after a page.
const exportRest = 50 * time.Millisecond

// yield waits until a page may be read. The caller must call done after that.
func (e *exports) yield(ctx context.Context, p *replica.Throttle) (done func()) {
	if !p.Busy() {
		return func() {}
	}
	select {
	case e.Turn <- struct{}{}:
	case <-ctx.Done():
		return func() {}
	}
	began := time.Now()
	return func() {
		mesh.Sleep(ctx, min(time.Since(began), exportRest))
		<-e.Turn
	}
}

// exported reports whether a record belongs into a page. prefix is that of the request.
func exported(prefix, full string, v store.View, now time.Time) bool {
	return v.Live(now) && (prefix != "" || !strings.HasPrefix(full, jobRegisters))
}

// makeWhole makes sure that this peer, a voter, has everything that was acknowledged before the call.
func (bk *Backups) makeWhole(ctx context.Context, id store.ShardID, c store.Config) error {
	members, tally := c.Members(), store.NewTally(c, store.LevelQuorum)
	// These are the members of which this peer has everything. The first is the peer itself.
	whole := store.Set(1) << slices.Index(members, bk.mesh.Self)
	if tally.Reached(whole) {
		return nil
	}
	info := store.ShardInfo{Shard: id, Epoch: c.Epoch, Fingerprint: bk.replica.Disk.Fingerprint(id)}
	ctx, cancel := rpc.WithPatience(ctx, exportTime)
	defer cancel()
	type answer struct {
		member int
		alike  bool
	}
	// Which of the other voters have the same records? They count at once.
	answers, waiting := make(chan answer, len(members)), 0
	var missing []int // from the ring, or suspected: to wait for them would delay each shard
	for i, v := range members {
		if v != bk.mesh.Self && (!bk.mesh.Present(v) || bk.mesh.View().Suspect(v.Peer)) {
			missing = append(missing, i)
		} else if v != bk.mesh.Self && bk.mesh.Group.Start(func() {
			ctx, cancel := context.WithTimeout(ctx, mesh.ConfigTimeout)
			defer cancel()
			differ, err := bk.replica.AskFingerprints(ctx, v.Peer, []store.ShardInfo{info}) // the answer is empty if both have the same
			answers <- answer{i, err == nil && len(differ) == 0}
		}) {
			waiting++
		}
	}
	var others []int
	for ; waiting > 0 && !tally.Reached(whole); waiting-- {
		if a := <-answers; a.alike {
			whole |= 1 << a.member
		} else {
			others = append(others, a.member)
		}
	}
	// Pull what is missing from the others, one after the other, until a quorum is covered.
	for _, i := range append(others, missing...) {
		if tally.Reached(whole) {
			break
		}
		if all, err := bk.repair.Reconcile(ctx, id, c, members[i]); err != nil {
			bk.mesh.Log.Debug("backup: pull what is missing", "shard", id, "peer", bk.mesh.FormatID(members[i].Peer), "err", err)
		} else if all {
			whole |= 1 << i
		}
	}
	if !tally.Reached(whole) {
		return errPartial
	}
	return nil
}

// AskExport asks a voter for a page. The voter may be this peer.
func (bk *Backups) AskExport(ctx context.Context, to store.Voter, id store.ShardID, by replica.CallOptions, q wire.ExportRequest) (wire.ExportReply, error) {
	q.Target = by.Target(to)
	if to == bk.mesh.Self {
		return bk.export(ctx, id, by.Config.Epoch, q)
	}
	ctx, cancel := rpc.WithPatience(ctx, exportTime)
	defer cancel()
	ctx, stop := bk.mesh.UntilSilent(ctx, to.Peer)
	defer stop()
	r, err := mesh.Call(ctx, bk.mesh, to.Peer, replica.ShardHeader(wire.MethodExport, id, by), wire.AppendExportRequest(nil, &q), wire.ParseExportReply)
	if err == nil {
		err = bk.checkExport(id, r)
	}
	return r, err
}

// checkExport refuses a page of another peer if a correct peer could not have sent it.
func (bk *Backups) checkExport(id store.ShardID, r wire.ExportReply) error {
	for raw, err := range backupfmt.Items(r.Records) {
		var v store.View
		if err == nil {
			v, err = store.OpenRecord(raw)
		}
		if err == nil {
			err = v.Verify()
		}
		if err == nil {
			err = bk.replica.Verifier.Check(v)
		}
		if err == nil && store.Shard(v.Position(), bk.mesh.Ring.Shards) != id.Index(bk.mesh.Ring.Shards) {
			err = replica.ErrNoShard
		}
		if err != nil {
			return fmt.Errorf("export: %w: %w", err, store.ErrBadPeer)
		}
	}
	return nil
}
