package etcd

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/chorus-net/chorus/internal/etcdsnap"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/serve/members"
	"github.com/chorus-net/chorus/store/mvcc"
)

// Exporter is what a Server needs for snapshots beside its Service.
type Exporter interface {
	// Export returns a page of the keys from a key on, at a revision (0: the current one). The namespace does not compact that
	// revision by itself while pages are read. If it is gone, the error has the code client.CodeLapsed.
	Export(ctx context.Context, ns string, from []byte, revision int64) (mvcc.RangeResult, error)
	// ReadReplica calls read with this peer's replica of the namespace, if it has one. It needs no leader.
	ReadReplica(ctx context.Context, ns string, read func(*mvcc.Machine) error) (found bool, err error)
	// Scratch returns a folder for temporary files, and how many bytes they may take.
	Scratch() (folder string, room int64)
}

const (
	// maxSnapshots bounds the snapshots that a server makes or sends at a time. Each takes disk space.
	maxSnapshots = 4
	// snapshotTries is how often a snapshot begins anew because a client has compacted its revision.
	snapshotTries = 3
	// snapshotPart is the size of a response, as in etcd.
	snapshotPart = 32 << 10
	// snapshotStall is how long a client may take to accept one response.
	snapshotStall = time.Minute
	// leaseReaders is how many leases a snapshot asks about at a time.
	leaseReaders = 16
)

// snapshots bounds the snapshots of a server.
type snapshots struct {
	open   atomic.Int32
	making chan struct{} // holds a token while one is made, which is what takes memory
}

type snapshotStream = grpc.ServerStreamingServer[pb.SnapshotResponse]

// Snapshot sends the namespace as a database of etcd, and its hash. It writes the whole file first, so a slow client holds
// only disk space, and no revision.
func (s maintenanceServer) Snapshot(_ *pb.SnapshotRequest, stream snapshotStream) error {
	if s.Exporter == nil {
		return rpctypes.ErrGRPCNotCapable
	}
	defer s.snapshots.open.Add(-1)
	if s.snapshots.open.Add(1) > maxSnapshots {
		return status.Errorf(codes.ResourceExhausted, "this peer is serving %d snapshots already: try again later, or ask another peer", maxSnapshots)
	}
	began := time.Now()
	made, err := s.makeSnapshot(stream.Context())
	if err == nil {
		defer made.Close()
		err = s.sendSnapshot(stream, made.file)
	}
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		err = status.Error(codes.ResourceExhausted, "this peer's disk is too full to make a snapshot: ask another peer, or use peer backup")
	}
	if err != nil {
		s.Log.Warn("snapshot for a client of etcd failed", "namespace", s.Namespace, "err", err)
		return reply(err)
	}
	s.Log.Info("sent a snapshot to a client of etcd", "namespace", s.Namespace, "revision", made.revision, "bytes", made.file.Size(),
		"took", time.Since(began).Round(time.Millisecond))
	return nil
}

// snapshot is the file of one revision.
type snapshot struct {
	*etcdsnap.Writer
	revision int64
	file     *io.SectionReader
}

// source is where a snapshot comes from: the leader, or this peer's replica.
type source interface {
	status(ctx context.Context) (mvcc.Status, error)
	// page is Exporter.Export.
	page(ctx context.Context, from []byte, revision int64) (mvcc.RangeResult, error)
	// changes returns the events of a revision, and maybe of later ones. A restore and a forced recovery make revisions that have none.
	changes(ctx context.Context, revision int64) ([]mvcc.Event, error)
	leases(ctx context.Context) ([]int64, error)
	lease(ctx context.Context, id int64) (mvcc.Lease, error)
}

// makeSnapshot waits for its turn, and writes the current revision into a file. Without a leader it takes this peer's replica, as
// etcd does: that is how operators rescue the keys of a cluster that has lost its majority.
func (s *Server) makeSnapshot(ctx context.Context) (*snapshot, error) {
	select {
	case s.snapshots.making <- struct{}{}:
		defer func() { <-s.snapshots.making }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	led, done, err := s.Cluster.RequireLeader(ctx)
	if err == nil {
		defer done()
		made, err := s.snapshotOf(led, fromLeader{s})
		if err == nil || !errors.Is(context.Cause(led), members.ErrNoLeader) {
			return made, err
		}
	} else if !errors.Is(err, members.ErrNoLeader) {
		return nil, err
	}
	made, err := s.snapshotOf(ctx, fromReplica{s})
	if err == nil {
		s.Log.Warn("a snapshot is of this peer's replica, which may lack the last changes: this peer reaches no leader",
			"namespace", s.Namespace, "revision", made.revision, "fix", "save one at each replica that runs, and use that with the highest revision")
	}
	return made, err
}

// snapshotOf writes the newest revision of a source into a file.
func (s *Server) snapshotOf(ctx context.Context, src source) (*snapshot, error) {
	for range snapshotTries {
		now, err := src.status(ctx)
		if err != nil {
			return nil, err
		}
		folder, room := s.Exporter.Scratch()
		if need := etcdsnap.Room(now.Keys, now.Bytes); need > room {
			return nil, status.Errorf(codes.ResourceExhausted,
				"a snapshot needs up to %d bytes on this peer's disk, which has room for %d: ask another peer, or use peer backup", need, room)
		}
		made := &snapshot{revision: now.Revision}
		if made.Writer, err = etcdsnap.NewWriter(folder, now.Revision); err != nil {
			return nil, err
		}
		if err = made.fill(ctx, src); err == nil {
			return made, nil
		}
		made.Close()
		if !errors.Is(err, mvcc.ErrCompacted) && !errors.Is(err, &client.Error{Code: client.CodeLapsed}) {
			return nil, err
		}
	}
	return nil, status.Errorf(codes.Aborted, "the revision of the snapshot was compacted %d times while it was read: compact less often", snapshotTries)
}

// fill reads the keys and leases. The changes of the last revision come from the history, which has their order and
// the deletions.
func (made *snapshot) fill(ctx context.Context, src source) error {
	page, err := src.page(ctx, nil, made.revision) // which begins to hold the revision
	if err != nil {
		return err
	}
	used := make(map[int64]bool)
	add := func(e mvcc.Event) error {
		used[e.KV.Lease] = true
		return made.Add(e)
	}
	if err := lastChanges(ctx, src, made.revision, add); err != nil {
		return err
	}
	for {
		for _, kv := range page.KVs {
			if kv.Mod < made.revision {
				if err := add(mvcc.Event{KV: kv}); err != nil {
					return err
				}
			}
		}
		if !page.More {
			break
		}
		from := mvcc.After(page.KVs[len(page.KVs)-1].Key)
		if page, err = src.page(ctx, from, made.revision); err != nil {
			return err
		}
	}
	leases, err := snapshotLeases(ctx, src, used)
	if err == nil {
		made.file, err = made.Finish(ctx, leases)
	}
	return err
}

// lastChanges calls add with the events of a revision.
func lastChanges(ctx context.Context, src source, revision int64, add func(mvcc.Event) error) error {
	if revision == 1 {
		return nil
	}
	events, err := src.changes(ctx, revision)
	for i := 0; err == nil && i < len(events) && events[i].KV.Mod == revision; i++ {
		err = add(events[i])
	}
	return err
}

// snapshotLeases returns the leases that exist now, and those that are used, sorted. Leases have no history. One that has ended
// since the snapshot's revision gets the shortest time to live, or its keys would stay for ever.
func snapshotLeases(ctx context.Context, src source, used map[int64]bool) ([]mvcc.Lease, error) {
	ids, err := src.leases(ctx)
	if err != nil {
		return nil, err
	}
	for id := range used {
		if id != 0 {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	ids = slices.Compact(ids)
	leases, errs := make([]mvcc.Lease, len(ids)), make([]error, leaseReaders)
	var readers sync.WaitGroup
	for reader := range leaseReaders {
		readers.Go(func() {
			for i := reader; i < len(ids) && errs[reader] == nil; i += leaseReaders {
				l, err := src.lease(ctx, ids[i])
				if leases[i] = (mvcc.Lease{ID: ids[i], TTL: max(l.TTL, 1)}); !errors.Is(err, mvcc.ErrLeaseNotFound) {
					errs[reader] = err
				}
			}
		})
	}
	readers.Wait()
	return leases, cmp.Or(errs...)
}

// sendSnapshot sends a database and its hash. It gives up on a client that stops reading: only the end of the call interrupts
// Send, so another goroutine sends.
func (s *Server) sendSnapshot(stream snapshotStream, file *io.SectionReader) error {
	stalled := time.NewTimer(s.snapshotStall)
	defer stalled.Stop()
	done := make(chan error, 1)
	s.running.Go(func() {
		h := sha256.New()
		for left := file.Size(); left > 0; {
			part := make([]byte, min(left, snapshotPart))
			left -= int64(len(part))
			_, err := io.ReadFull(file, part)
			if err == nil {
				err = stream.Send(&pb.SnapshotResponse{RemainingBytes: uint64(left), Blob: part})
			}
			if err != nil {
				done <- err
				return
			}
			h.Write(part)
			stalled.Reset(s.snapshotStall)
		}
		done <- stream.Send(&pb.SnapshotResponse{Blob: h.Sum(nil)})
	})
	select {
	case err := <-done:
		return err
	case <-stalled.C:
		return status.Errorf(codes.Aborted, "the client has read nothing of the snapshot for %v", s.snapshotStall)
	}
}
