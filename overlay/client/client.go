package client

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/sockets"
	"github.com/chorus-net/chorus/internal/wire"
)

const (
	// forever is the time-out of calls that may take as long as they like.
	forever = 365 * 24 * time.Hour
	// slack is more than the envelope of a call takes of a frame.
	slack = 4 << 10
	// maxAppends bounds the appends that a client has under way. More wait here, since the peer would refuse thousands.
	maxAppends = 512
)

// Client is a connection to a running peer.
type Client struct {
	conn   Conn
	socket *socket // of the peer; nil: conn is something else, which bounds calls by itself

	appends chan struct{} // has a token for each append under way
}

// socket is a connection to a peer's socket.
type socket struct {
	home   string
	closed chan struct{} // by Close, and not because the peer stopped
	close  func()
}

// Conn is what a client makes its calls over: a connection to a peer's socket, or what package
// overlay puts in its place.
type Conn interface {
	Call(ctx context.Context, h rpc.Header, payload []byte) ([]byte, error)
	Done() <-chan struct{}
	Close() error
}

var _ Conn = (*rpc.Conn)(nil)

// New returns a client over conn. Programs that talk to a peer use Dial.
func New(conn Conn) *Client { return &Client{conn: conn, appends: make(chan struct{}, maxAppends)} }

// Dial connects to the peer that runs in the folder home. The context bounds
// connecting only. ErrNoPeer means that no peer runs there.
func Dial(ctx context.Context, home string) (*Client, error) {
	stream, err := dialSocket(ctx, home)
	switch {
	case err == nil:
	case ctx.Err() != nil:
		return nil, fmt.Errorf("dial the peer in %s: %w", home, ctx.Err())
	case errors.Is(err, os.ErrPermission):
		return nil, &Error{
			Code:    CodeNoPeer,
			Message: fmt.Sprintf("the peer in %s belongs to another user", home),
		}
	default:
		return nil, &Error{
			Code:    CodeNoPeer,
			Message: fmt.Sprintf("no peer is running in %s", home),
			Fix:     "peer run --home " + home,
		}
	}
	closed := make(chan struct{})
	return &Client{appends: make(chan struct{}, maxAppends), socket: &socket{home, closed, sync.OnceFunc(func() { close(closed) })}, conn: rpc.NewConn(stream, rpc.Config{
		CallTimeout: forever,
		MaxFrame:    wire.MaxControl,
		MaxQueue:    2 * wire.MaxControl,
	})}, nil
}

// dialSocket connects to the control socket of a home.
func dialSocket(ctx context.Context, home string) (net.Conn, error) {
	link := filepath.Join(home, SocketName)
	if network := sockets.Mounted(link); network != nil {
		return network.Dial(ctx, "unix", link)
	}
	path, err := socketOf(home)
	if err != nil {
		return nil, err
	}
	return new(net.Dialer).DialContext(ctx, "unix", path)
}

// Close ends the connection; calls under way fail with ErrClosed. The peer
// keeps running.
func (c *Client) Close() error {
	if c.socket != nil {
		c.socket.close()
	}
	return c.conn.Close()
}

// Done is closed when the connection has ended: after Close, or because the
// peer stopped.
func (c *Client) Done() <-chan struct{} { return c.conn.Done() }

// closed is closed by Close and, if there is no home where the peer can be found again, also when the peer stops.
func (c *Client) closed() <-chan struct{} {
	if c.socket != nil {
		return c.socket.closed
	}
	return c.conn.Done()
}

// call makes one request, within the time limit of its row in package wire. The answer's document goes to
// out; in and out may be nil.
func (c *Client) call(ctx context.Context, m rpc.Method, in any, body []byte, out any) ([]byte, error) {
	if in == nil {
		in = struct{}{}
	}
	payload, err := wire.AppendControl(nil, in, body)
	if err != nil {
		return nil, err
	}
	if len(payload) > wire.MaxControl-slack {
		return nil, &Error{
			Code:    CodeValueTooLarge,
			Message: fmt.Sprintf("a request of %d bytes; a peer takes %d at once", len(payload), wire.MaxControl-slack),
		}
	}
	ctx, cancel := c.bounded(ctx, wire.CallOf(m).Limit.Client)
	defer cancel()
	answer, err := c.conn.Call(ctx, rpc.Header{Method: m}, payload)
	if err != nil {
		return nil, fromRPC(err)
	}
	return wire.ParseControl(answer, out)
}

// bounded returns a context that ends after limit without progress, unless limit is 0 or ctx has a deadline. It leaves calls that do not
// go over a socket alone, since whoever carries them out bounds them.
func (c *Client) bounded(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok || limit == 0 || c.socket == nil {
		return ctx, func() {}
	}
	return rpc.WithPatience(ctx, limit)
}

// fromRPC turns an error of a call into the Error that the peer returned, or
// into one of the connection.
func fromRPC(err error) error {
	var e *rpc.Error
	if !errors.As(err, &e) {
		return err
	}
	var cause error
	if e.Late {
		cause = context.DeadlineExceeded
	}
	switch e.Code {
	case rpc.CodeConnLost, rpc.CodeClosed, rpc.CodeUnavailable:
		return &Error{Code: CodeClosed, Message: "the peer stopped before it answered"}
	case rpc.CodeBusy:
		return &Error{Code: CodeOverloaded, Message: "the peer has too many calls under way"}
	case rpc.CodeTooLarge:
		return &Error{Code: CodeValueTooLarge, Message: e.Message}
	case rpc.CodeDeadline:
		return &Error{Code: CodeTimeout, Message: e.Message}
	case rpc.CodeCancelled:
		return &Error{Code: CodeInternal, Message: e.Message}
	case rpc.CodeUnknownMethod:
		return &Error{Code: CodeNotAvailable, Message: "the running peer is of a release that does not know this call", Fix: "restart the peer with the release of this command"}
	default:
		return &Error{Code: ErrorCode(e.Code), Message: e.Message, Fix: string(e.Detail), Err: cause}
	}
}

// Status returns the peer's state at a glance.
func (c *Client) Status(ctx context.Context) (Status, error) {
	var s Status
	_, err := c.call(ctx, wire.MethodCtlStatus, nil, nil, &s)
	return s, err
}

// Ring returns the ring as the peer sees it, and who agrees.
func (c *Client) Ring(ctx context.Context) (Ring, error) {
	var r Ring
	_, err := c.call(ctx, wire.MethodCtlRing, nil, nil, &r)
	return r, err
}

// Ping returns the round trip from the peer to another of its ring, by ID.
func (c *Client) Ping(ctx context.Context, id string) (Pong, error) {
	var p Pong
	_, err := c.call(ctx, wire.MethodCtlPing, wire.ControlName{ID: id}, nil, &p)
	return p, err
}

// Forget retires a peer that will not come back.
func (c *Client) Forget(ctx context.Context, spec ForgetSpec) (Forgotten, error) {
	var f Forgotten
	_, err := c.call(ctx, wire.MethodCtlForget, spec, nil, &f)
	return f, err
}

// Leave makes the peer hand its keys over to others, leave the ring for good
// and stop. It returns when the others hold everything. Where jobs would end with the peer it
// is refused with CodeJobsOpen, and with CodeQuorumLost where nobody takes the writes at
// LevelSloppy that it keeps for others.
func (c *Client) Leave(ctx context.Context) error {
	_, err := c.leave(ctx, LeaveSpec{})
	return err
}

// LeaveForced is [Client.Leave] although jobs end with the peer, and although nobody takes
// what it keeps for others.
func (c *Client) LeaveForced(ctx context.Context) (Left, error) {
	return c.leave(ctx, LeaveSpec{Force: true})
}

func (c *Client) leave(ctx context.Context, spec LeaveSpec) (left Left, err error) {
	_, err = c.call(ctx, wire.MethodCtlLeave, spec, nil, &left)
	return left, err
}
