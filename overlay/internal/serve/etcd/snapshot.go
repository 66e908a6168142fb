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
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// Exporter is what a Server needs for snapshots beside its Service.
type Exporter interface {
	// Export returns a page of the keys from a key on, at a revision (0: the current one). The namespace does not compact that
	// revision by itself while pages are read. If it is gone, the error has the code client.CodeLapsed.
	Export(ctx context.Context, ns string, from []byte, revision int64) (mvcc.RangeResult, error)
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

// makeSnapshot waits for its turn, and writes the current revision into a file.
func (s *Server) makeSnapshot(ctx context.Context) (*snapshot, error) {
	select {
	case s.snapshots.making <- struct{}{}:
		defer func() { <-s.snapshots.making }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	for range snapshotTries {
		now, err := s.current(ctx)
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
		if err = s.fillSnapshot(ctx, made); err == nil {
			return made, nil
		}
		made.Close()
		if !errors.Is(err, mvcc.ErrCompacted) && !errors.Is(err, &client.Error{Code: client.CodeLapsed}) {
			return nil, err
		}
	}
	return nil, status.Errorf(codes.Aborted, "the revision of the snapshot was compacted %d times while it was read: compact less often", snapshotTries)
}

// fillSnapshot reads the keys and leases. The changes of the last revision come from the history, which has their order and
// the deletions.
func (s *Server) fillSnapshot(ctx context.Context, made *snapshot) error {
	page, err := s.Exporter.Export(ctx, s.Namespace, nil, made.revision) // which begins to hold the revision
	if err != nil {
		return err
	}
	used := make(map[int64]bool)
	add := func(e mvcc.Event) error {
		used[e.KV.Lease] = true
		return made.Add(e)
	}
	if err := s.lastChanges(ctx, made.revision, add); err != nil {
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
		if page, err = s.Exporter.Export(ctx, s.Namespace, from, made.revision); err != nil {
			return err
		}
	}
	leases, err := s.snapshotLeases(ctx, used)
	if err == nil {
		made.file, err = made.Finish(ctx, leases)
	}
	return err
}

// lastChanges calls add with the events of a revision. A restore and a forced recovery make revisions that have none.
func (s *Server) lastChanges(ctx context.Context, revision int64, add func(mvcc.Event) error) error {
	if revision == 1 {
		return nil
	}
	f, err := s.Service.Follow(ctx, s.Namespace, revision)
	if err != nil {
		return err
	}
	defer f.Close()
	var events []mvcc.Event
	for upTo := int64(0); err == nil && upTo < revision; {
		events, upTo, err = f.Next(ctx)
	}
	for i := 0; err == nil && i < len(events) && events[i].KV.Mod == revision; i++ {
		err = add(events[i])
	}
	return err
}

// snapshotLeases returns the leases that exist now, and those that are used, sorted. Leases have no history. One that has ended
// since the snapshot's revision gets the shortest time to live, or its keys would stay for ever.
func (s *Server) snapshotLeases(ctx context.Context, used map[int64]bool) ([]mvcc.Lease, error) {
	ids, err := s.Service.Leases(ctx, s.Namespace)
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
				l, _, _, err := s.Service.TimeToLive(service.WithFirstKeys(ctx), s.Namespace, ids[i])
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
