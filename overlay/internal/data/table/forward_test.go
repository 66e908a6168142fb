package table

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/client"
)

// ledBy says that one peer leads all logs.
type ledBy struct {
	Logs
	peer chord.PeerID
}

func (l ledBy) LastLeader(context.Context, string) chord.PeerID { return l.peer }

// Appends count once, and their callers learn their positions, whatever becomes of a call to the leader.
func TestForwardedOnce(t *testing.T) {
	t.Parallel()
	type serve func() ([]byte, error)
	for name, network := range map[string]func(serve) ([]byte, error){
		"it is answered":                        func(s serve) ([]byte, error) { return s() },
		"the leader is of a release without it": func(serve) ([]byte, error) { return nil, &rpc.Error{Code: rpc.CodeUnknownMethod} },
		"the answer is lost": func(s serve) ([]byte, error) {
			_, _ = s()
			return nil, &rpc.Error{Code: rpc.CodeConnLost}
		},
		"the request comes late": func(s serve) ([]byte, error) {
			time.AfterFunc(time.Second, func() { _, _ = s() })
			return nil, context.DeadlineExceeded
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				m, leader := laid(t, 10)
				leader.mesh.Self.Peer = "leader"
				leader.logs = ledBy{peer: "leader"}
				other, forwarded := peer(t, &mortal{m, -1}), 0
				other.logs = leader.logs
				other.call = func(_ context.Context, _ chord.PeerID, _ rpc.Header, payload []byte) ([]byte, error) {
					forwarded++
					return network(func() ([]byte, error) { return leader.serveAppend(t.Context(), &rpc.Request{Payload: payload}) })
				}
				appendInTurns(t, leader, other)
				if forwarded == 0 {
					t.Error("nothing was forwarded")
				}
			})
		})
	}
}

// appendInTurns has peers append one after the other, each for several callers, and checks the table then.
func appendInTurns(t *testing.T, peers ...*Tables) {
	const rounds, callers = 12, 3
	var told sync.Map // events by their positions
	for round := range rounds {
		var all sync.WaitGroup
		for i := range callers {
			all.Go(func() {
				s := client.AppendSpec{Table: "t", Events: [][]byte{fmt.Appendf(nil, `{"round":%d,"by":%d}`, round, i)}}
				if i == 1 {
					s.Sender, s.Number = "web", uint64(round+1)
				}
				r, err := peers[round%len(peers)].Append(t.Context(), s)
				if err != nil {
					t.Error(err)
				}
				told.Store(r.First, string(s.Events[0]))
			})
		}
		all.Wait()
		time.Sleep(forwardPause)
	}
	n := 0
	for e, err := range peers[0].Read(t.Context(), client.ReadTableSpec{Table: "t"}) {
		if want, _ := told.Load(e.Position); err != nil || string(e.Data) != want {
			t.Fatalf("position %d has %s, and was told for %v; %v", e.Position, e.Data, want, err)
		}
		n++
	}
	if n != rounds*callers {
		t.Errorf("%d events, want %d", n, rounds*callers)
	}
}
