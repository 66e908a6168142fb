package mesh

import (
	"context"
	"errors"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
)

// Call calls another peer and parses the answer.
func Call[R any](ctx context.Context, m *Peer, to chord.PeerID, h rpc.Header, payload []byte, parse func([]byte) (R, error)) (R, error) {
	b, err := m.Host.Call(ctx, to, h, payload)
	if err != nil {
		var none R
		return none, err
	}
	return parse(b)
}

// Reason says in a few words why a call failed. It leaves out the name of the peer, which callers put
// beside it.
func Reason(err error) string {
	var e *rpc.Error
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return "no answer in time"
	case errors.As(err, &e) && e.Code == rpc.CodeUnreachable:
		return e.Message
	case e != nil:
		return e.Error()
	default:
		return err.Error()
	}
}

// ConfigTimeout bounds a question to another peer about the configuration of shards.
const ConfigTimeout = 2 * time.Second

// OpTimeout bounds an operation whose caller has set no deadline. It bounds each call to another peer,
// too.
const OpTimeout = 5 * time.Second

// Bounded returns a context that ends after OpTimeout without progress, unless ctx has a deadline of its own.
func Bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return rpc.WithPatience(ctx, OpTimeout)
}

// TimedOut reports whether a replica was silent until the deadline. It may still answer a later attempt,
// unlike one that is out of reach or has refused.
func TimedOut(why error) bool { return errors.Is(why, context.DeadlineExceeded) }

// RoundTrip pings a peer once and returns how long the answer took.
func (m *Peer) RoundTrip(ctx context.Context, id chord.PeerID, limit time.Duration) (time.Duration, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	start := time.Now()
	_, err := m.Host.Call(ctx, id, rpc.Header{Method: wire.MethodPing}, []byte("ping"))
	return time.Since(start), err
}
