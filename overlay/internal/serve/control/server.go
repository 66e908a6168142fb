package control

import (
	"context"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Server carries out the calls of the peer's owner and of guests, with the parts of the peer.
type Server struct {
	calls    Calls
	mesh     *mesh.Peer
	replica  *replica.Local
	kv       Store
	blob     Blobs
	job      Jobs
	access   Access
	report   Reporter
	guest    Relay
	snapshot Snapshots

	Socket  *SocketServer // serves the control socket; nil without a home
	Locks   Locks         // of ordered namespaces
	Tables  Tables
	Streams Streams
	// Leave hands the peer's keys over to others, and closes the peer after it has returned.
	Leave func(context.Context, client.LeaveSpec) (client.Left, error)
}

// New returns a Server that makes calls through calls. The other parts do what only a member does.
func New(calls Calls, mesh *mesh.Peer, replica *replica.Local, kv Store, blob Blobs, job Jobs, access Access, report Reporter, guest Relay, snapshot Snapshots) *Server {
	return &Server{calls: calls, mesh: mesh, replica: replica, kv: kv, blob: blob, job: job, access: access, report: report, guest: guest, snapshot: snapshot}
}
