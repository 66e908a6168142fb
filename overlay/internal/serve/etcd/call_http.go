package etcd

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"net/http"
	"strconv"
	"strings"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/chorus-net/chorus/internal/port"
)

// requestNumber is the metadata by which the gateway's gRPC call names its HTTP request.
const requestNumber = "chorus-request"

// countHTTP gives each request of the HTTP server its claim, which the gRPC handler that serves it shares.
func (s *Server) countHTTP(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := s.newCall(r.Context().Value(remoteAddr{}).(clientAddr).conn)
		c.http, c.json, c.flushed = true, !isGRPC(r), make(chan struct{}, 1)
		defer c.claim.End()
		ctx := context.WithValue(r.Context(), callKey{}, c)
		r = r.Clone(ctx)
		if c.json {
			number := strconv.FormatUint(s.gateway.numbers.Add(1), 10)
			s.gateway.requests.Store(number, c)
			defer s.gateway.requests.Delete(number)
			r.Header.Set(runtime.MetadataHeaderPrefix+requestNumber, number)
			// Other calls may last for hours, and strangers must not make others wait.
			if strings.Contains(r.URL.Path, "/kv/") && (s.Token == "" || s.showsToken(r)) {
				r.Body = &countedBody{ReadCloser: r.Body, ctx: ctx, step: int(min(max(r.ContentLength, smallMessage/4), maxBody)), left: -1}
			}
		}
		next.ServeHTTP(&countedWriter{ResponseWriter: w, call: c}, r)
	})
}

// callOf returns the call of the HTTP request for which the gateway has made a gRPC call. If that has ended, it has no claim.
func (g *gateway) callOf(ctx context.Context) *call {
	for _, number := range metadata.ValueFromIncomingContext(ctx, requestNumber) {
		if c, ok := g.requests.Load(number); ok {
			return c.(*call)
		}
	}
	return &call{}
}

// countedBody is the body of a request, whose memory is claimed before it is read.
type countedBody struct {
	io.ReadCloser
	ctx  context.Context
	step int // bytes to claim at a time: all, if the client has told the length
	left int // bytes that are claimed, and not read yet
}

func (b *countedBody) Read(p []byte) (int, error) {
	claim := callOf(b.ctx).claim
	for b.left < 0 {
		if err := claim.Grow(b.ctx, requestCopies*b.step); err != nil {
			return 0, err
		}
		b.left += b.step + 1
	}
	claim.Reading(true)
	defer claim.Reading(false)
	n, err := b.ReadCloser.Read(p)
	b.left -= n
	return n, err
}

// countedWriter claims what it writes, notes the client's progress, and adds the keys of a large range to its JSON.
type countedWriter struct {
	http.ResponseWriter
	call   *call
	failed bool // the status is that of an error
}

func (w *countedWriter) WriteHeader(status int) {
	w.failed = status != http.StatusOK
	w.ResponseWriter.WriteHeader(status)
}

func (w *countedWriter) Write(b []byte) (int, error) {
	err := w.write(b)
	switch {
	case err == nil:
		return len(b), nil
	case w.call.json:
		// The client must not take a part for the whole. The gateway would also print the error, past the peer's log.
		panic(http.ErrAbortHandler)
	}
	return 0, err
}

func (w *countedWriter) write(b []byte) error {
	c := w.call
	to := c.claim.Writer(w.ResponseWriter)
	if c.json && !w.failed {
		if keys := c.keys.Swap(nil); keys != nil {
			w.Header().Del("Content-Length")
			return writeRange(to, b, *keys)
		}
	}
	if len(b) > smallMessage {
		c.claim.Add(2 * len(b)) // the message, and its JSON
		defer c.claim.Add(-2 * len(b))
	}
	_, err := to.Write(b)
	return err
}

// Flush implements http.Flusher. The gateway calls it after each message of a stream.
func (w *countedWriter) Flush() {
	w.call.claim.Writing(true)
	defer w.call.claim.Writing(false)
	_ = http.NewResponseController(w.ResponseWriter).Flush() // an error also ends the request's context
	w.call.unflushed.Add(-1)
	signal(w.call.flushed)
}

// Unwrap is for http.ResponseController.
func (w *countedWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// writeRange writes the JSON of a RangeResponse with the keys after its header, which is its first field, and has no objects in it.
// It converts a few keys at a time, and drops them from keys.
func writeRange(w io.Writer, response []byte, keys [][]byte) error {
	out := bufio.NewWriterSize(w, port.Piece) // keeps the first error
	header := bytes.IndexByte(response, '}') + 1
	_, _ = out.Write(response[:header])
	before, after := `,"kvs":[`, ""
	var b []byte
	for i := range keys {
		var part pb.RangeResponse
		if err := proto.Unmarshal(keys[i], &part); err != nil {
			return err
		}
		keys[i] = nil
		for _, kv := range part.Kvs {
			var err error
			if b, err = asJSON.MarshalAppend(append(b[:0], before...), kv); err == nil {
				_, err = out.Write(b)
			}
			if err != nil {
				return err
			}
			before, after = ",", "]"
		}
	}
	_, _ = out.WriteString(after)
	_, _ = out.Write(response[header:])
	return out.Flush()
}
