package raftlog

import (
	"errors"
	"math"
	"math/rand/v2"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/chorus-net/chorus/store"
)

// ledGroup returns three members that have committed some entries. The first one leads.
func ledGroup(t *testing.T) []*Group {
	t.Helper()
	voters := []store.Voter{{Peer: "a", Incarnation: 1}, {Peer: "b", Incarnation: 2}, {Peer: "c", Incarnation: 3}}
	all, list := make(members), make([]*Group, len(voters))
	for i, v := range voters {
		g, err := New(v, store.Config{Epoch: 1, Voters: voters}, Saved{}, 0)
		if err != nil {
			t.Fatal(err)
		}
		all[v], list[i] = g, g
	}
	deliver := func(_, _ store.Voter) bool { return true }
	if err := list[0].Campaign(); err != nil {
		t.Fatal(err)
	}
	all.work(t, deliver)
	if _, err := list[0].ProposeAll([][]byte{{1}, {2}, {3}}); err != nil {
		t.Fatal(err)
	}
	all.work(t, deliver)
	return list
}

// tell has a member take in a message of another one.
func tell(t *testing.T, from, to *Group, m *raftpb.Message) error {
	t.Helper()
	m.From, m.To = new(from.self.Incarnation), new(to.self.Incarnation)
	data, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return to.Step(from.self, data)
}

// Messages that no honest member sends are refused by name, and change nothing.
func TestLiesAreRefused(t *testing.T) {
	one, far := new(uint64(1)), new(uint64(100))
	for name, m := range map[string]*raftpb.Message{
		"no term":                  {Type: raftpb.MsgHeartbeat.Enum()},
		"the last term":            {Type: raftpb.MsgVote.Enum(), Term: new(uint64(math.MaxUint64))},
		"a commit beyond the log":  {Type: raftpb.MsgHeartbeat.Enum(), Term: far, Commit: far},
		"entries beyond the log":   {Type: raftpb.MsgAppResp.Enum(), Term: one, Index: far},
		"a short context":          {Type: raftpb.MsgHeartbeatResp.Enum(), Term: one, Context: make([]byte, 3)},
		"a long context":           {Type: raftpb.MsgHeartbeatResp.Enum(), Term: one, Context: make([]byte, 4096)},
		"a gap between entries":    {Type: raftpb.MsgApp.Enum(), Term: far, Index: one, Entries: []*raftpb.Entry{{Index: far, Term: far}}},
		"a change of the voters":   {Type: raftpb.MsgApp.Enum(), Term: far, Entries: []*raftpb.Entry{{Index: one, Term: far, Type: raftpb.EntryConfChange.Enum()}}},
		"a proposal from a member": {Type: raftpb.MsgProp.Enum(), Term: one, Entries: []*raftpb.Entry{{}}},
	} {
		group := ledGroup(t)
		for _, to := range group[:2] {
			if err := tell(t, group[2], to, m); !errors.Is(err, ErrBadMessage) || to.HasWork() || to.Term() != 1 {
				t.Errorf("%s: %v, and the term is %d", name, err, to.Term())
			}
		}
	}
}

// Whatever a member sends, the process does not panic. At worst the replica is broken, and its driver reads the disk again.
func TestRandomLies(t *testing.T) {
	broken := 0
	for seed := range uint64(1000) {
		random := rand.New(rand.NewPCG(seed, 1))
		number := func() *uint64 {
			return new([]uint64{0, 1, 2, 3, 4, 5, 6, 1<<32 - 1, math.MaxUint64}[random.IntN(9)])
		}
		group := ledGroup(t)
		to := group[random.IntN(2)]
		for range 30 {
			m := &raftpb.Message{
				Type: raftpb.MessageType(3 + random.IntN(16)).Enum(), Term: number(), LogTerm: number(), Index: number(), Commit: number(),
				Reject: new(random.IntN(3) == 0), RejectHint: number(), Context: make([]byte, 8*random.IntN(2)),
				Snapshot: &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{Index: number(), Term: number()}},
			}
			for i := range uint64(random.IntN(3)) {
				m.Entries = append(m.Entries, &raftpb.Entry{Index: new(m.GetIndex() + 1 + i), Term: m.Term})
			}
			err := tell(t, group[2], to, m)
			for steps := 0; err == nil && to.HasWork(); steps++ {
				if steps == 1000 {
					t.Fatalf("seed %d: the work does not end after %v", seed, m)
				}
				err = workOnce(to)
			}
			if errors.Is(err, ErrBroken) {
				broken++
				break
			} else if err != nil && !errors.Is(err, ErrBadMessage) {
				t.Fatalf("seed %d: %v, after %v", seed, err, m)
			}
		}
	}
	t.Logf("%d replicas were broken", broken)
}

// workOnce has a member save and apply what there is. Its messages are lost.
func workOnce(g *Group) error {
	w, err := g.Work()
	if err == nil && w.Save != nil {
		_, err = g.Saved(w.Save)
	}
	if err != nil {
		return err
	}
	return g.Done()
}
