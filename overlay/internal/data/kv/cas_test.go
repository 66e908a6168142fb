package kv

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// countingSyncer counts the reads of keys and the requests about registers. The replica refuses them from a number on.
type countingSyncer struct {
	replica.Syncer
	requests   atomic.Int32
	refuseFrom int32
	refused    func() // called at each refusal
}

func (s *countingSyncer) CheckKey(store.ShardID, string, string) error {
	if s.requests.Add(1) < s.refuseFrom {
		return nil
	}
	s.refused()
	return errors.New("refused")
}

// A change of which nobody knows whether it was made is repeated with pauses, while its replicas refuse.
func TestInsistentChangePauses(t *testing.T) { bubble.Parallel(t, testInsistentChangePauses) }

func testInsistentChangePauses(t *testing.T) {
	kv := openStore(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	limit := sync.OnceFunc(func() { time.AfterFunc(time.Second, cancel) })
	s := &countingSyncer{Syncer: kv.replica.Server.Syncer, refuseFrom: 2, refused: limit}
	kv.replica.Server.Syncer = s
	_, err := kv.SetRegister(ctx, "k", 0, []byte("v"))
	if !errors.Is(err, client.ErrUnknownOutcome) {
		t.Errorf("the error is %v", err)
	}
	if requests := s.requests.Load(); requests < 4 || requests > 40 {
		t.Errorf("%d requests in a second", requests)
	}
}
