package etcd

import (
	"context"
	"errors"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// unanswered is a namespace that carries out commands, whose answers the ring does not get in its own time limit.
type unanswered struct{ service.Service }

func (u unanswered) Do(ctx context.Context, c mvcc.Command) (mvcc.Result, error) {
	if _, err := u.Service.Do(ctx, c); err != nil {
		return mvcc.Result{}, err
	}
	return mvcc.Result{}, &client.Error{Code: client.CodeQuorumLost, Message: "change: no leader", Err: context.DeadlineExceeded}
}

// etcd's client sends each call again whose status is that of a deadline, while its own has not passed. So a write whose
// outcome is unknown must have another status, or it would count several times.
func TestUnknownOutcome(t *testing.T) {
	local := newLocal(t)
	_, addr := serve(t, Config{Service: unanswered{local}})
	c := dial(t, clientv3.Config{Endpoints: []string{addr}})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := c.Put(ctx, "key", ""); !errors.Is(err, rpctypes.ErrTimeout) {
		t.Errorf("put: %v, want %v", err, rpctypes.ErrTimeout)
	}
	res, err := local.Range(ctx, "app", mvcc.Range{Key: []byte("key")}, false)
	check(t, err)
	if len(res.KVs) != 1 || res.KVs[0].Version != 1 {
		t.Errorf("%+v, want one put", res.KVs)
	}
}
