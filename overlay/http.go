package overlay

import (
	"context"
	"net"
	"net/http"

	"github.com/chorus-net/chorus/internal/query"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/serve/control"
	"github.com/chorus-net/chorus/overlay/internal/serve/httpapi"
	"github.com/chorus-net/chorus/overlay/internal/work/stream"
)

// HTTPConfig says who may call the handler of Node.HTTP, and what. There are three roles, each of which includes those
// before it: "read" reads keys and tables and runs queries, "submit" runs jobs, and "member" writes, takes locks, and
// changes the peer's weight.
type HTTPConfig struct {
	// Tokens has the role of each token, which callers send as "Authorization: Bearer TOKEN". A token has 16 bytes or more.
	Tokens map[string]string
	// Role is the role of callers that send no token; "" refuses them. It is for handlers that only those can reach who may
	// have the role: behind a check of the program's own, or on a private socket.
	Role string
	// Hosts are the names under which callers reach the handler, besides localhost and IP addresses. A request to another
	// name is refused, since it may come from a page of another site in somebody's browser. "*" stands for all names.
	Hosts []string
	// Programs are the names of the programs that callers with the role "submit" may run in lists; "any" stands for all command lines.
	// The node signs such a list, so other peers take it for the node's own. By default callers run no programs.
	Programs []string
}

// HTTP returns a handler that serves the ring to programs in any language: keys, locks, tables, SQL and jobs. Its paths
// begin with /v1/, and GET /v1/openapi.json describes them all. A program can serve it beside its own:
//
//	http.Handle("/chorus/", http.StripPrefix("/chorus", api))
//
// Answers may take long, as values may be large: the server needs ReadHeaderTimeout rather than WriteTimeout.
// The error has code "usage" for a role that there is not, and for a token that is too short.
func (n *Node) HTTP(c HTTPConfig) (http.Handler, error) {
	api, err := httpapi.New(n.calls, n.control.Client(), httpapi.Parts{ID: n.ID(), Probes: n.probes, Queries: n.queries(), CheckWrite: n.checkWrite}, httpapi.Config(c))
	if err != nil {
		return nil, err
	}
	return n.mesh.Panics.Handler("http", api), nil
}

// minQueryRoom is how many bytes the files of queries may take at a peer whose quota is used up. Otherwise they get what the quota
// has left. They do not count against it, since then a caller who may only read could make writes fail.
const minQueryRoom = 256 << 20

// newQueries returns the runner that all handlers of the peer share, with its bounds.
func (n *Node) newQueries() *query.Runner {
	c := query.Config{Engine: n.cfg.SQL}
	if n.mesh.Home != nil {
		c.Cache = n.mesh.Home.Path("queries")
		if n.cfg.Quota > 0 {
			c.Room = func() int64 { return max(n.cfg.Quota-n.replica.Disk.Totals().Bytes, minQueryRoom) }
		}
	}
	return query.NewRunner(n.control.Client(), c)
}

// checkWrite refuses a write to a key that belongs to a table or a stream.
func (n *Node) checkWrite(ctx context.Context, key string, deletes bool) error {
	if err := stream.CheckWrite(key); err != nil {
		return err
	}
	return n.tables.CheckWrite(ctx, key, deletes)
}

// Probes returns a handler for GET /livez and GET /readyz, which the handler of Node.HTTP serves too. They need no token, and
// answer with 200 or 503 and no body. The peer is alive until it begins to stop. It is ready once it has caught up after its
// start, so that another peer may stop. It stays ready when other peers fail.
func (n *Node) Probes() http.Handler { return n.mesh.Panics.Handler("http", n.probes) }

// Ready tells what GET /readyz of Node.Probes tells, and why the peer is not ready.
func (n *Node) Ready(ctx context.Context) (client.Readiness, error) {
	return n.control.Client().Ready(ctx)
}

// catchingUp returns what the peer waits for before it is ready, or "".
func (n *Node) catchingUp(ctx context.Context) (string, error) {
	switch {
	case !n.access.IsGuest():
		return n.report.CatchingUp(ctx)
	case len(n.guest.Contacts()) == 0:
		return "no member of the ring answers", nil
	}
	return "", nil
}

// ListenHTTP listens on the Unix socket http.sock in the peer's home, to which only the owner of the home can connect. So
// a handler that is served there may give callers without a token the role "member".
func (n *Node) ListenHTTP() (net.Listener, error) {
	if !n.Alive() {
		return nil, client.ErrClosed
	}
	if n.mesh.Home == nil {
		return nil, &client.Error{Code: client.CodeUsage, Message: "HTTP: the peer has no home for a socket", Fix: "set Config.Home, or listen elsewhere"}
	}
	return control.ListenHTTP(n.mesh.Home.Dir())
}
