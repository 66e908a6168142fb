package control

import (
	"context"
	"sync"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/blob"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/data/table"
	"github.com/chorus-net/chorus/overlay/internal/member/access"
	"github.com/chorus-net/chorus/overlay/internal/member/backup"
	"github.com/chorus-net/chorus/overlay/internal/member/report"
	"github.com/chorus-net/chorus/overlay/internal/member/ring"
	"github.com/chorus-net/chorus/overlay/internal/member/scrub"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/overlay/internal/serve/guest"
	"github.com/chorus-net/chorus/overlay/internal/work/job"
	"github.com/chorus-net/chorus/overlay/internal/work/list"
	"github.com/chorus-net/chorus/overlay/internal/work/stream"
)

// Server carries out the calls of the peer's owner and of guests, with the parts of the peer.
type Server struct {
	calls   Calls
	mesh    *mesh.Peer
	replica *replica.Local
	kv      *kv.Store
	ordered *ordered.Logs
	blob    *blob.Blobs
	tables  *table.Tables
	streams *stream.Catalog
	job     *job.Driver
	ring    *ring.Membership
	access  *access.Access
	report  *report.Reporter
	guest   *guest.Guest
	backups *backup.Backups
	leave   func(context.Context, client.LeaveSpec) (client.Left, error)

	localOnce sync.Once
	local     *localConn

	Lists    *list.Lists     // runs lists; it must be set before the first call
	Scrubber *scrub.Scrubber // likewise
	// Waiting returns what the peer waits for before it is ready, or "".
	Waiting func(context.Context) string

	Socket *SocketServer // serves the control socket; nil without a home
}

// New returns a Server that makes calls through calls, and uses the other parts for all that Calls lacks. leave hands
// the peer's keys over to others, and closes the peer after it has returned.
func New(
	calls Calls, mesh *mesh.Peer, replica *replica.Local, kv *kv.Store, ordered *ordered.Logs, blob *blob.Blobs,
	tables *table.Tables, streams *stream.Catalog, job *job.Driver, ring *ring.Membership, access *access.Access, report *report.Reporter,
	guest *guest.Guest, backups *backup.Backups, leave func(context.Context, client.LeaveSpec) (client.Left, error),
) *Server {
	return &Server{
		calls: calls, mesh: mesh, replica: replica, kv: kv, ordered: ordered, blob: blob, tables: tables, streams: streams,
		job: job, ring: ring, access: access, report: report, guest: guest, backups: backups, leave: leave,
	}
}
