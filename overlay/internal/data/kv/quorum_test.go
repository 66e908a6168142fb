package kv

import (
	"errors"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// An answer that comes once the operation goes by a newer configuration is of a member that
// the newer one may not have.
func TestLateFailureOfFormerMember(t *testing.T) {
	kv, voters := openStore(t), voters("a", "b", "c", "d")
	joint := store.Config{Epoch: 2, Voters: voters[:3], Next: voters[1:]}
	later := store.Config{Epoch: 3, Voters: voters[:3]}

	var asked []replySlot[store.ReadReply]
	send := func(_ store.Voter, _ replica.CallOptions, s replySlot[store.ReadReply]) error {
		asked = append(asked, s)
		return nil
	}
	r := new(store.Read)
	run := &execution[store.ReadReply]{store: kv, op: r, send: send, ended: make(chan struct{})}
	run.step(func() store.Step { return r.Start(joint, store.LevelAll, "", "key", nil) })
	former := asked
	if len(former) != len(voters) {
		t.Fatalf("%d of %d members were asked", len(former), len(voters))
	}
	former[0].fill(store.ReadReply{Status: store.StatusReferral, Config: later}, nil)
	if r.Config().Epoch != later.Epoch {
		t.Fatalf("it goes by epoch %d", r.Config().Epoch)
	}
	former[3].fill(store.ReadReply{}, errors.New("out of reach"))
	if run.why == nil || !strings.HasPrefix(run.why.Error(), kv.mesh.FormatID(voters[3].Peer)+":") {
		t.Errorf("the reason is %v, of %s", run.why, kv.mesh.FormatID(voters[3].Peer))
	}
	for _, s := range asked[len(former):] {
		s.fill(store.ReadReply{Status: store.StatusOK}, nil)
	}
	<-run.ended
	if run.outcome != store.Done {
		t.Errorf("it ended as %v: %v", run.outcome, run.why)
	}
}

// A replica that answers is no reason for the failure, though the ring misses it.
func TestMissingReplicaAnswers(t *testing.T) {
	kv, voters := openStore(t), voters("a", "b", "c")
	var asked []replySlot[store.ReadReply]
	send := func(_ store.Voter, _ replica.CallOptions, s replySlot[store.ReadReply]) error {
		asked = append(asked, s)
		return nil
	}
	r := new(store.Read)
	run := &execution[store.ReadReply]{store: kv, op: r, send: send, ended: make(chan struct{})}
	run.step(func() store.Step {
		return r.Start(store.Config{Epoch: 1, Voters: voters}, store.LevelAll, "", "key", nil)
	})
	asked[0].fill(store.ReadReply{Status: store.StatusOK}, nil)
	run.expire()
	<-run.ended
	var why *failure
	if run.outcome != store.Failed || !errors.As(run.why, &why) || why.peer == voters[0].Peer {
		t.Errorf("it ended as %v: %v", run.outcome, run.why)
	}
}
