package kv

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// A near peer that is busy gets no second call soon: the writes wait, and share the next one.
func TestBusyPeerGetsOneCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := openStore(t)
		kv.mesh.Group.Close() // whoever wants to start a call fails
		o, to := kv.batches, store.Voter{Peer: "b", Incarnation: 1}
		o.queues[to.Peer] = &peerQueue{peer: to.Peer, waiting: new(batch), senders: 1, lastSent: time.Now()}
		write := func() error {
			return o.send(to, 0, replica.CallOptions{}, []byte("record"), replySlot[store.WriteReply]{})
		}
		time.Sleep(nearPatience)
		if err := write(); err != nil {
			t.Errorf("while a call takes long: %v, want it to wait", err)
		}
		time.Sleep(time.Millisecond)
		if err := write(); !errors.Is(err, client.ErrClosed) {
			t.Errorf("when it takes too long: %v, want another call", err)
		}
	})
}
