package overlay

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/sockets"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// Every call of the table is made at the socket of a guest of each role, and of a member. It reaches a handler, or is
// refused as its row says.
func TestEveryCall(t *testing.T) { virtual(t, testEveryCall) }

func testEveryCall(t *testing.T) {
	atHome := func(c *Config) { c.Home, c.Engine = t.TempDir(), "memory" }
	member := closedRing(t, 1, atHome)[0]
	for _, role := range []rpc.Role{rpc.RoleRead, rpc.RoleSubmit} {
		makeEveryCall(t, asGuest(t, member, role.String(), atHome), role)
	}
	makeEveryCall(t, member, rpc.RoleControl) // last, since it replaces the key of the ring
}

// makeEveryCall makes all calls at a peer with a role. The request names a job and a key that do not exist, so many
// handlers answer with an error of their own.
func makeEveryCall(t *testing.T, n *Node, role rpc.Role) {
	t.Helper()
	path := filepath.Join(n.cfg.Home, client.SocketName)
	stream, err := sockets.Mounted(path).Dial(t.Context(), "unix", path)
	if err != nil {
		t.Fatal(err)
	}
	conn := rpc.NewConn(stream, rpc.Config{MaxFrame: wire.MaxControl})
	defer conn.Close()
	request, err := wire.AppendControl(nil, map[string]string{"id": compute.ID{1}.String(), "key": "k"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, call := range wire.Calls() {
		ctx, cancel := context.WithTimeout(t.Context(), giveUp)
		_, err := conn.Call(ctx, rpc.Header{Method: call.Method}, request)
		cancel()
		e := new(rpc.Error)
		if err != nil && !errors.As(err, &e) {
			t.Fatalf("%s with role %s: %v", call.Name, role, err)
		}
		refused := e.Code == rpc.CodeRefused
		var ok bool
		switch {
		case e.Code == rpc.CodeUnknownMethod, refused && len(e.Detail) == 0: // no handler, or no advice
		case role == rpc.RoleControl:
			ok = !refused
		case call.Guest == wire.GuestRefuses:
			ok = refused && strings.HasPrefix(e.Message, call.Name+": this peer is a guest")
		case call.Role == rpc.RoleControl:
			ok = true // the guest answers, and the member may refuse what that needs
		case role.Allows(call.Role):
			ok = !refused
		case call.Guest == wire.GuestForwards:
			ok = refused && strings.Contains(e.Message, "needs role "+call.Role.String())
		default:
			ok = refused || strings.HasPrefix(call.Name, "mapreduce") // whose refusal comes in place of its rows
		}
		if !ok {
			t.Errorf("%s with role %s: code %q, %q, fix %q", call.Name, role, e.Code, e.Message, e.Detail)
		}
	}
	if count := n.mesh.Panics.Count(); count != 0 {
		t.Errorf("%d handlers panicked with role %s", count, role)
	}
}
