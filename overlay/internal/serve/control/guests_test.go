package control

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/serve/guest"
)

// fakeNetwork leads from one guest to the methods of a member. Like the real one it tells the
// member who calls, and lets nobody call a method without its role.
type fakeNetwork struct {
	from   chord.PeerID
	role   rpc.Role
	member map[rpc.Method]registered
}

// registered is a method as a member has registered it.
type registered struct {
	spec   rpc.Spec
	handle rpc.Handler
}

func (n *fakeNetwork) Call(ctx context.Context, _ chord.PeerID, h rpc.Header, payload []byte) ([]byte, error) {
	m, ok := n.member[h.Method]
	switch {
	case !ok:
		return nil, &rpc.Error{Code: rpc.CodeUnknownMethod}
	case !n.role.Allows(m.spec.Role):
		return nil, &rpc.Error{Code: rpc.CodeRefused}
	case len(payload) > m.spec.MaxBytes && m.spec.MaxBytes > 0:
		return nil, rpc.ErrTooLarge
	}
	h.Role = n.role
	return m.handle(ctx, &rpc.Request{From: n.from, Header: h, Payload: payload})
}

// newPeer returns a peer without a host, in a ring with one other peer.
func newPeer(t *testing.T, id, other chord.PeerID) *mesh.Peer {
	t.Helper()
	peer := mesh.New(string(id), time.Now, nil)
	peer.Ctx, peer.Self.Peer = t.Context(), id
	peer.Current.Store(chord.NewView(id, []chord.Peer{{ID: other, Indexes: []uint32{0}}}))
	return peer
}

// A guest gets the results of its own job, however large they are. To another guest it looks as if
// there were no such job, and neither can write.
func TestGuestsSeeTheirJobs(t *testing.T) {
	f := &fakeCalls{results: bytes.Repeat([]byte("chorus"), wire.MaxParcel/2)}
	server := NewGuestServer(newServer(f, newPeer(t, "ada", "gil")))
	network := fakeNetwork{role: rpc.RoleSubmit, member: make(map[rpc.Method]registered)}
	server.Register(func(id rpc.Method, spec rpc.Spec, h rpc.Handler) { network.member[id] = registered{spec, h} })
	id := compute.ID{1}
	server.Submitters[id] = "gil"
	for _, name := range []chord.PeerID{"gil", "eve"} {
		own := network
		own.from = name
		g := guest.New(newPeer(t, name, "ada"), nil, nil)
		g.Caller = &own
		j, err := g.Job(t.Context(), id.String())
		if name == "eve" {
			if !errors.Is(err, client.ErrNotFound) || !strings.Contains(err.Error(), "a guest sees only") {
				t.Errorf("another guest's job: %+v, %v", j, err)
			}
		} else if err != nil || len(j.Results) != 1 || !bytes.Equal(j.Results[0].Output, f.results) {
			t.Errorf("its own job has %d results, %v", len(j.Results), err)
		}
		if left := server.parts.bytes; left != 0 {
			t.Errorf("%d bytes of messages are left", left)
		}
	}
	for m, want := range map[rpc.Method]string{wire.MethodCtlPut: rpc.CodeRefused, wire.MethodCtlInvite: rpc.CodeUnknownMethod} {
		var e *rpc.Error
		if _, err := network.Call(t.Context(), "ada", rpc.Header{Method: m}, nil); !errors.As(err, &e) || e.Code != want {
			t.Errorf("method %d: %v, want %s", m, err, want)
		}
	}
}
