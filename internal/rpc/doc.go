// Package rpc carries calls over one long-lived stream: a libp2p stream, a Unix socket, or anything
// else that reads, writes, closes and has deadlines. Both ends of a connection may call and serve.
// Many calls share the stream, and frames that are queued at the same time are written together.
//
// It owns the frame, the hello by which both sides say who they are, the envelope of a request, the
// registry of handlers with the gate before them, deadlines, and the bounds of everything. It does
// not know what is called: the numbers and messages are package wire's. The streams are opened by
// package p2p and by the control socket.
//
//	registry := rpc.NewRegistry()
//	registry.Handle(1, rpc.Spec{Name: "echo", Role: rpc.RoleMember, Inline: true},
//		func(_ context.Context, req *rpc.Request) ([]byte, error) { return req.Payload, nil })
//
//	conn := rpc.NewConn(stream, rpc.Config{Registry: registry, Workers: workers, Admit: admit})
//	defer conn.Close()
//	reply, err := conn.Call(ctx, rpc.Header{Method: 1}, []byte("hello"))
//	if errors.Is(err, rpc.ErrBusy) {
//		// here or there, too much is under way
//	}
//
// # The life of a call
//
//  1. Conn.Call enters the call in the table of pending calls, and appends its frame to the queue of
//     the connection. If no other call is under way, the caller's goroutine writes the frame itself;
//     otherwise one goroutine at a time writes what is queued (flush.go).
//  2. The reader at the other end finds the frame (frame.go). The Registry looks up the handler by the
//     method's number, and refuses the call if the caller's role or the payload's size forbids it.
//  3. An inline handler runs at once. Any other request goes to the Workers, or waits there for its turn
//     (workers.go).
//  4. The answer goes back as a frame with the number of the call. The reader at this end takes the call
//     out of the table and wakes the caller.
//
// A call that ends earlier leaves the table, and its answer is dropped when it comes. The other side knows the
// deadline from the request. If the caller's context ends before that, a cancellation tells the other side, and
// ends the handler's context.
//
// # Who may call what from where
//
// All methods of Conn and Workers may be called from any goroutine. A Registry is filled before the
// first connection uses it, since it has no lock.
//
//   - A handler declared Inline runs on the goroutine that reads the stream, one at a time and in
//     order. It must not block, nor call Close. One that would have to wait returns ErrWouldBlock,
//     and is run again by a worker.
//   - All other handlers run on the shared Workers, in any order.
//
// A Conn has a goroutine that reads, and while there is something to write, one that writes. Both end with
// the stream.
//
// A Request is the handler's until it returns. Detach keeps the payload for longer.
//
// # What callers can rely on
//
// A call ends with its answer, at its deadline (20 ms late at worst), with its context, or at once
// when the connection is lost. It was carried out at most once. Whether it was is unknown unless it
// was answered. Casts with the same method and shard arrive in the order in which they were sent, or not at all.
//
// What exceeds a bound is refused with a named error at once; nothing queues without end. A peer
// loses its connection if it takes no bytes for WriteTimeout, if it sends what is no frame, or if a
// frame that it has begun does not arrive in time. Memory for a frame is taken as its bytes arrive,
// not as its length announces.
//
// # Slow lines
//
// What is written to a stream waits behind all that was written before, also in the buffers of the system. So between peers a frame
// of more than 16 KiB travels in pieces, between which small frames pass (lanes.go, pieces.go). The reader acknowledges each piece.
// From the delay of the pieces the sender learns how many may be on their way, so that they fill the line and wait for about
// 60 ms (pacer.go). On a fast line the window grows until frames go whole. They also do to a peer whose hello does not offer pieces.
//
// No fixed time limit suits both a silent peer and a slow line. So a limit may be patient (WithPatience, Header.Progress): it
// begins anew with progress. A call makes progress in three cases:
//
//   - Its request waits in a lane, and pieces are acknowledged.
//   - Its answer does so at the other side, which says that twice a second.
//   - Its handler has made a call that makes progress. The other side says that in the same way.
//
// Other traffic on the connection is no progress. So a small call to a peer that hangs ends in time, whatever else is sent.
//
// # Fairness
//
// No peer can use up what is there for others. All connections to one peer share a Budget.
//
//   - A peer that sends more calls or bytes a second than its Budget has is read more slowly. What
//     it sends then waits at its own end.
//   - A peer that goes on asking, and does not read its answers, is read at 1 MiB a second. It is
//     not cut off: it may not read because it is not read itself.
//   - A guest is read at 500 calls a second for each processor while members call.
//   - Requests that need a worker wait with those of the same peer, and the peers take turns. Each
//     peer has four workers that others cannot take.
//   - A peer has at most MaxRunning handlers that compute at a time. A handler that is about to
//     wait for the disk or for others says so (Request.Park), and does not count as computing.
package rpc
