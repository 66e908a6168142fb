package robustness

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"go.etcd.io/etcd/tests/v3/robustness/model"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/raftlog"
)

// shards is the number of shards of a ring, unless peer init is told another.
const shards = 256

// requests returns what the namespace was asked to do, in the order of its log. The peers have ended.
func requests(ctx context.Context, ring *proctest.Ring) ([]model.EtcdRequest, error) {
	id := store.OrderedShard(store.Route("", namespace), store.OrderedBank, shards)
	var longest []raftlog.Entry
	for _, p := range ring.Peers {
		entries, err := committed(ctx, p.Home, id)
		if err != nil {
			return nil, err
		}
		if len(entries) > len(longest) {
			entries, longest = longest, entries
		}
		for i, e := range entries {
			if o := longest[i]; e.Index != o.Index || e.Term != o.Term || !bytes.Equal(e.Data, o.Data) {
				return nil, fmt.Errorf("two peers have different entries: %+v and %+v", e, o)
			}
		}
	}
	// What is sent again after a lost answer is in the log twice, and counts once.
	type number struct{ client, seq uint64 }
	done := make(map[number]bool)
	var list []model.EtcdRequest
	machine, err := mvcc.Open(nothing{}) // says which IDs leases got
	if err != nil {
		return nil, err
	}
	for _, e := range longest {
		result, err := machine.Apply(e.Index, e.Term, e.Data[min(8, len(e.Data)):])
		if err != nil {
			return nil, err
		}
		if len(e.Data) <= 8 {
			continue // a new leader writes an empty one
		}
		c, err := mvcc.DecodeCommand(e.Data[8:])
		if err != nil {
			return nil, err
		}
		if n := (number{c.ID.Client, c.ID.Seq}); c.Namespace != namespace || done[n] {
			continue
		} else if n.client != 0 {
			done[n] = true
		}
		if c.Grant != nil {
			c.Grant.ID = result.Lease
		}
		r, err := requestOf(&c)
		if err != nil {
			return nil, fmt.Errorf("entry %d: %w", e.Index, err)
		}
		list = append(list, r)
	}
	return list, nil
}

// nothing is the storage of a machine that is never saved.
type nothing struct{}

// Get implements mvcc.Storage.
func (nothing) Get([]byte) (value []byte, found bool, err error) { return nil, false, nil }

// Walk implements mvcc.Storage.
func (nothing) Walk(_, _ []byte, _ func(key, value []byte) bool) error { return nil }

// committed returns the entries of a peer's log that it knew to be committed.
func committed(ctx context.Context, home string, id store.ShardID) ([]raftlog.Entry, error) {
	d, err := disk.Open(ctx, filepath.Join(home, bootstrap.DataDir), disk.Options{Shards: shards})
	if err != nil {
		return nil, err
	}
	saved, err := ordered.SavedLog(ctx, d, id)
	if err = errors.Join(err, d.Close()); err != nil {
		return nil, err
	}
	if saved.Head.StartIndex != 0 {
		return nil, fmt.Errorf("the log in %s has lost its begin: the run was too long", home)
	}
	var list []raftlog.Entry
	for _, e := range saved.Entries {
		if e.Index <= saved.Head.Commit {
			list = append(list, e)
		}
	}
	return list, nil
}

func requestOf(c *mvcc.Command) (model.EtcdRequest, error) {
	switch {
	case c.Txn != nil:
		t, err := txnOf(c.Txn)
		return model.EtcdRequest{Type: model.Txn, Txn: t}, err
	case c.Grant != nil:
		return model.EtcdRequest{Type: model.LeaseGrant, LeaseGrant: &model.LeaseGrantRequest{LeaseID: c.Grant.ID}}, nil
	case c.Revoke != 0:
		return model.EtcdRequest{Type: model.LeaseRevoke, LeaseRevoke: &model.LeaseRevokeRequest{LeaseID: c.Revoke}}, nil
	case c.Compact != 0:
		return model.EtcdRequest{Type: model.Compact, Compact: &model.CompactRequest{Revision: c.Compact}}, nil
	default:
		return model.EtcdRequest{}, fmt.Errorf("no request of a client makes this command: %+v", c)
	}
}

func txnOf(t *mvcc.Txn) (*model.TxnRequest, error) {
	r := &model.TxnRequest{}
	for _, q := range t.If {
		c := model.EtcdCondition{Key: string(q.Key)}
		switch {
		case q.Relation != mvcc.Equal || len(q.End) > 0:
			return nil, fmt.Errorf("the model has no such condition: %+v", q)
		case q.Target == mvcc.TargetMod:
			c.ExpectedRevision = q.Number
		case q.Target == mvcc.TargetVersion:
			c.ExpectedVersion = q.Number
		default:
			return nil, fmt.Errorf("the model has no such condition: %+v", q)
		}
		r.Conditions = append(r.Conditions, c)
	}
	r.OperationsOnSuccess, r.OperationsOnFailure = operationsOf(t.Then), operationsOf(t.Else)
	return r, nil
}

func operationsOf(ops []mvcc.Op) (list []model.EtcdOperation) {
	for _, o := range ops {
		switch {
		case o.Put != nil:
			put := model.PutOptions{Key: string(o.Put.Key), Value: model.ToValueOrHash(string(o.Put.Value)), LeaseID: o.Put.Lease}
			list = append(list, model.EtcdOperation{Type: model.PutOperation, Put: put})
		case o.Delete != nil:
			list = append(list, model.EtcdOperation{Type: model.DeleteOperation, Delete: model.DeleteOptions{Key: string(o.Delete.Key)}})
		case o.Range != nil:
			list = append(list, model.EtcdOperation{Type: model.RangeOperation, Range: model.RangeOptions{
				Start: string(o.Range.Key), End: string(o.Range.End), Limit: o.Range.Limit, KeysOnly: o.Range.KeysOnly,
			}})
		}
	}
	return list
}
