package etcd

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// fromLeader is the source that reads through the leader.
type fromLeader struct{ s *Server }

func (l fromLeader) status(ctx context.Context) (mvcc.Status, error) { return l.s.current(ctx) }

func (l fromLeader) page(ctx context.Context, from []byte, revision int64) (mvcc.RangeResult, error) {
	return l.s.Exporter.Export(ctx, l.s.Namespace, from, revision)
}

func (l fromLeader) changes(ctx context.Context, revision int64) (events []mvcc.Event, err error) {
	f, err := l.s.Service.Follow(ctx, l.s.Namespace, revision)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	for upTo := int64(0); err == nil && upTo < revision; {
		events, upTo, err = f.Next(ctx)
	}
	return events, err
}

func (l fromLeader) leases(ctx context.Context) ([]int64, error) {
	return l.s.Service.Leases(ctx, l.s.Namespace)
}

func (l fromLeader) lease(ctx context.Context, id int64) (mvcc.Lease, error) {
	lease, _, _, err := l.s.Service.TimeToLive(service.WithFirstKeys(ctx), l.s.Namespace, id)
	return lease, err
}

// fromReplica is the source that reads this peer's replica.
type fromReplica struct{ s *Server }

// errNoReplica does not have the code Unavailable of etcd's "no leader", after which clients ask for a snapshot again without end.
var errNoReplica = status.Error(codes.FailedPrecondition,
	"etcdserver: no leader, and this peer has no complete replica of the namespace: ask another peer, or start the peers that are down")

func (r fromReplica) read(ctx context.Context, read func(*mvcc.Machine) error) error {
	found, err := r.s.Exporter.ReadReplica(ctx, r.s.Namespace, read)
	if err == nil && !found {
		return errNoReplica
	}
	return err
}

func (r fromReplica) status(ctx context.Context) (now mvcc.Status, err error) {
	err = r.read(ctx, func(m *mvcc.Machine) error {
		now, _ = m.Status(r.s.Namespace)
		return nil
	})
	return now, err
}

func (r fromReplica) page(ctx context.Context, from []byte, revision int64) (page mvcc.RangeResult, err error) {
	err = r.read(ctx, func(m *mvcc.Machine) (err error) {
		page, err = m.Export(r.s.Namespace, from, revision, mvcc.MaxPageBytes)
		return err
	})
	return page, err
}

func (r fromReplica) changes(ctx context.Context, revision int64) (events []mvcc.Event, err error) {
	err = r.read(ctx, func(m *mvcc.Machine) (err error) {
		events, _, err = m.History(r.s.Namespace, revision, 1)
		return err
	})
	return events, err
}

func (r fromReplica) leases(ctx context.Context) (ids []int64, err error) {
	err = r.read(ctx, func(m *mvcc.Machine) error {
		m.Leases(func(ns string, l mvcc.Lease) bool {
			if ns == r.s.Namespace {
				ids = append(ids, l.ID)
			}
			return ns <= r.s.Namespace
		})
		return nil
	})
	return ids, err
}

func (r fromReplica) lease(ctx context.Context, id int64) (lease mvcc.Lease, err error) {
	err = r.read(ctx, func(m *mvcc.Machine) (err error) {
		lease, err = m.Lease(r.s.Namespace, id)
		return err
	})
	return lease, err
}
