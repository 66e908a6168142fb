package etcd

import (
	"context"
	"encoding/binary"
	"slices"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	grpcproto "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/chorus-net/chorus/internal/port"
)

const (
	// requestCopies is about how often the bytes of a request are in memory while it is carried out.
	requestCopies = 4
	// smallMessage is the size in bytes up to which a request or an answer is not claimed.
	smallMessage = port.Small / requestCopies
	// streamWindow is how many bytes of a request a client may send before the server reads it, and connWindow those that may be
	// on their way over a connection. gRPC's own windows grow to 16 MiB for each call.
	streamWindow, connWindow = 64 << 10, 32 << 20
	// readStep is how many bytes of a request are asked for at a time. Each step takes a round trip, and shows progress.
	readStep = 4 * port.Piece
)

// call is the memory of a call or a stream. See Memory in doc.go.
type call struct {
	claim *port.Claim
	conn  *clientConn
	http  bool // the HTTP server writes the answer, and ends the claim
	json  bool // it has read the request, too
	// keys are those of a large range, as encoded RangeResponses that have nothing else. Protocol buffers merge such parts.
	keys atomic.Pointer[[][]byte]
	// unflushed counts the messages of a stream that the gateway has yet to write as JSON, and flushed is signalled when it falls.
	unflushed atomic.Int64
	flushed   chan struct{}
}

type callKey struct{}

// callOf returns the call of a context. One whose memory is not counted has no claim.
func callOf(ctx context.Context) *call {
	if c, ok := ctx.Value(callKey{}).(*call); ok {
		return c
	}
	return &call{}
}

func (s *Server) newCall(conn *clientConn) *call {
	return &call{conn: conn, claim: s.mux.guard.Claim(s.Budget, conn.Conn.RemoteAddr(), func() { conn.Close() })}
}

// begin adds its call to the context of a gRPC handler: a new one, or that of the HTTP server.
func (s *Server) begin(ctx context.Context) (context.Context, *call) {
	c := callOf(ctx)
	if c.http {
		return ctx, c
	}
	if p, ok := peer.FromContext(ctx); ok {
		if a, ok := p.Addr.(clientAddr); ok {
			c = s.newCall(a.conn)
		} else {
			c = s.gateway.callOf(ctx)
		}
	}
	return context.WithValue(ctx, callKey{}, c), c
}

// end ends the claim of a gRPC handler.
func (c *call) end() {
	if !c.http {
		c.claim.End()
	}
}

// writing is Claim.Writing for a gRPC handler.
func (c *call) writing(waits bool) {
	if !c.http {
		c.claim.Writing(waits)
	}
}

// counting registers a service whose unary calls claim their memory. Such calls must not wait for other clients, as locks do.
type counting struct{ *Server }

// RegisterService implements grpc.ServiceRegistrar. An interceptor would not do: it runs when the request was read, and before the
// answer is sent.
func (s counting) RegisterService(service *grpc.ServiceDesc, server any) {
	wrapped := *service
	wrapped.Methods = nil
	for _, m := range service.Methods {
		handle, name := m.Handler, "/"+service.ServiceName+"/"+m.MethodName
		m.Handler = func(server any, ctx context.Context, decode func(any) error, check grpc.UnaryServerInterceptor) (any, error) {
			ctx, c := s.begin(ctx)
			if from, ok := grpc.ServerTransportStreamFromContext(ctx).(requestStream); ok && !c.json && isPlain(from) {
				decode = func(r any) error { return s.receive(ctx, from, name, r.(proto.Message)) }
			}
			response, err := handle(server, ctx, decode, check)
			if err != nil {
				c.end()
				return nil, err
			}
			return c.answer(response.(proto.Message))
		}
		wrapped.Methods = append(wrapped.Methods, m)
	}
	s.grpc.RegisterService(&wrapped, server)
}

// requestStream has methods of gRPC's streams that its interfaces leave out. They are the only way to learn the length of a
// request before it is in memory. If a release of gRPC drops them, requests are not claimed, and TestLargeRequestsWait fails.
type requestStream interface {
	RecvCompress() string
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
}

func isPlain(from requestStream) bool {
	return from.RecvCompress() == "" || from.RecvCompress() == encoding.Identity
}

// receive reads the request of a unary call, and first waits for the memory of a large one. The error is a gRPC status.
func (s *Server) receive(ctx context.Context, from requestStream, method string, r proto.Message) error {
	var header [5]byte
	if err := from.ReadMessageHeader(header[:]); err != nil {
		return unread(ctx, err)
	}
	length := binary.BigEndian.Uint32(header[1:])
	switch {
	case length > maxMessage:
		return status.Errorf(codes.ResourceExhausted, "grpc: received message larger than max (%d vs. %d)", length, maxMessage)
	case header[0] != 0:
		return status.Error(codes.Internal, "grpc: compressed flag set with identity or empty encoding")
	}
	n, claim := int(length), callOf(ctx).claim
	if n > smallMessage {
		if err := s.admit(ctx, method); err != nil { // strangers must not make others wait
			return err
		}
		if err := claim.Grow(ctx, requestCopies*n); err != nil {
			return reply(err)
		}
	}
	defer claim.Reading(false)
	var b []byte
	for len(b) < n {
		claim.Reading(true)
		step, err := from.Read(min(readStep, n-len(b)))
		if err != nil {
			return unread(ctx, err)
		}
		if len(step) == 1 && step.Len() == n { // the usual request needs no copy, since Unmarshal makes one
			b = step[0].ReadOnlyData()
			defer step.Free()
			break
		}
		b = slices.Grow(b, n-len(b))
		b = b[:len(b)+step.CopyTo(b[len(b):n])]
		step.Free()
	}
	if err := proto.Unmarshal(b, r); err != nil {
		return status.Errorf(codes.Internal, "grpc: failed to unmarshal the received message: %v", err)
	}
	return nil
}

// unread returns the status for a request that could not be read.
func unread(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return reply(ctx.Err())
	}
	return status.Errorf(codes.Internal, "reading the request: %v", err)
}

// answer returns what gRPC is to send for the response of a unary call. The claim ends when that is written.
func (c *call) answer(response proto.Message) (any, error) {
	keys := c.keys.Load()
	if c.json || c.claim == nil || keys == nil && proto.Size(response) <= smallMessage {
		c.end()
		return response, nil
	}
	b, err := proto.Marshal(response)
	if err != nil {
		c.end()
		return nil, err
	}
	parts := [][]byte{b}
	if keys != nil {
		parts = append(parts, *c.keys.Swap(nil)...)
	}
	closed := context.AfterFunc(c.conn.open, c.end) // gRPC frees nothing of a connection that is lost
	d := c.deliver(parts, func() {
		closed()
		c.end()
	})
	c.claim.Add(d.size - c.claim.Size())
	return d, nil
}

// countStream is the interceptor that gives each stream its claim.
func (s *Server) countStream(server any, stream grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
	ctx, c := s.begin(stream.Context())
	defer c.end()
	return handle(server, countedStream{stream, ctx, c})
}

// countedStream is a stream that claims the messages that it sends.
type countedStream struct {
	grpc.ServerStream
	ctx  context.Context
	call *call
}

func (s countedStream) Context() context.Context { return s.ctx }

// SendMsg returns only when a large message is written. gRPC alone would return when it has queued it, and the
// gateway's copies would then be in memory before they are counted.
func (s countedStream) SendMsg(m any) error {
	c := s.call
	c.writing(true)
	defer c.writing(false)
	c.unflushed.Add(1)
	message, ok := m.(proto.Message)
	if !ok || proto.Size(message) <= smallMessage {
		return s.ServerStream.SendMsg(m)
	}
	b, err := proto.Marshal(message)
	if err != nil {
		return err
	}
	c.claim.Add(len(b))
	defer c.claim.Add(-len(b))
	written := make(chan struct{})
	if err := s.ServerStream.SendMsg(c.deliver([][]byte{b}, func() { close(written) })); err != nil {
		return err
	}
	select {
	case <-written:
	case <-s.ctx.Done():
	}
	for c.json && c.unflushed.Load() > 0 && s.ctx.Err() == nil {
		select {
		case <-c.flushed:
		case <-s.ctx.Done():
		}
	}
	return reply(s.ctx.Err())
}

// delivery is an encoded message in pieces. It poses as their pool, to which gRPC returns each when it has written it.
type delivery struct {
	call   *call
	pieces mem.BufferSlice
	size   int          // in bytes
	left   atomic.Int64 // pieces that gRPC has yet to return, and one more until codec has handed them over
	done   func()
}

// deliver returns the message that consists of parts. done is called when gRPC has written or dropped it.
func (c *call) deliver(parts [][]byte, done func()) *delivery {
	d := &delivery{call: c, done: done}
	d.left.Store(1)
	for _, b := range parts {
		d.size += len(b)
		for ; len(b) > 0; b = b[min(len(b), port.Piece):] {
			piece := b[:min(len(b), port.Piece)]
			if !mem.IsBelowBufferPoolingThreshold(cap(piece)) { // gRPC does not return a smaller one
				d.left.Add(1)
			}
			d.pieces = append(d.pieces, mem.NewBuffer(&piece, d))
		}
	}
	return d
}

// Get implements mem.BufferPool. gRPC has no reason to call it.
func (d *delivery) Get(n int) *[]byte { return new(make([]byte, n)) }

// Put implements mem.BufferPool.
func (d *delivery) Put(*[]byte) {
	d.call.writing(true)
	if d.left.Add(-1) == 0 {
		d.done()
	}
}

// codec is that of protocol buffers, and also takes a delivery.
type codec struct{ encoding.CodecV2 }

func newCodec() codec { return codec{encoding.GetCodecV2(grpcproto.Name)} }

// Marshal implements encoding.CodecV2.
func (c codec) Marshal(m any) (mem.BufferSlice, error) {
	switch m := m.(type) {
	case *delivery:
		m.Put(nil)
		return m.pieces, nil
	case proto.Message:
		// For a message of more than 32 KiB, gRPC's own codec would clear and hold a buffer of 1 MiB.
		b, err := proto.Marshal(m)
		return mem.BufferSlice{mem.SliceBuffer(b)}, err
	}
	return c.CodecV2.Marshal(m)
}
