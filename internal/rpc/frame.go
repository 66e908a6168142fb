package rpc

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/chorus-net/chorus/internal/wire/pb"
)

// The format of a frame:
//
//	length  uint32, big-endian: the number of bytes that follow
//	format  one byte, see below
//	...     depends on the format
//
// The first frame in each direction is a hello, with the format formatHello. The rest of it is a pb.Hello.
// Most others have formatCall: one byte with the length of the envelope, the envelope as a pb.Envelope, and
// then the payload.
//
// For example, a cast to method 1 with the payload "hi":
//
//	00 00 00 08   8 bytes follow
//	01            formatCall
//	04            the envelope has 4 bytes
//	08 04 18 01   its fields: kind 4, a cast, and method 1
//	68 69         the payload
//
// A side whose hello says so also takes frames of formatPiece: one byte with the number of a lane, and then some bytes. The bytes
// of a lane's pieces make up frames of formatCall, with their lengths. Each of these begins with a new piece. A piece without
// bytes drops the frame that has begun in its lane. All other pieces are acknowledged.
const (
	formatHello byte = 0
	formatCall  byte = 1
	formatPiece byte = 2

	lengthBytes = 4        // bytes of the length
	maxEnvelope = 255      // the longest envelope whose length one byte can hold
	maxHello    = 16 << 10 // the longest hello, in bytes
)

// errFrame is wrapped by all errors about bytes that are not a valid frame.
var errFrame = errors.New("malformed frame")

// appendFrame appends a frame of format formatCall to b.
func appendFrame(b []byte, env *pb.Envelope, payload []byte) []byte {
	return append(appendHead(b, env, len(payload)), payload...)
}

// appendHead appends all of such a frame but its payload, which has n bytes.
func appendHead(b []byte, env *pb.Envelope, n int) []byte {
	h := env.SizeVT()
	b = slices.Grow(b, frameOverhead+h)
	b = binary.BigEndian.AppendUint32(b, uint32(2+h+n))
	b = append(b, formatCall, byte(h))
	b = b[:len(b)+h]
	// Marshalling fails only if the buffer is too small, and it has the size that SizeVT returned.
	_, _ = env.MarshalToSizedBufferVT(b[len(b)-h:])
	return b
}

// appendPieceHead appends all of a frame of formatPiece but its n bytes.
func appendPieceHead(b []byte, lane, n int) []byte {
	return append(binary.BigEndian.AppendUint32(b, uint32(2+n)), formatPiece, byte(lane))
}

// frameOverhead is the number of bytes that a call frame has beside its envelope and payload.
const frameOverhead = lengthBytes + 2

// appendHello appends a hello frame to b.
func appendHello(b []byte, h *pb.Hello) []byte {
	n := h.SizeVT()
	b = slices.Grow(b, lengthBytes+1+n)
	b = binary.BigEndian.AppendUint32(b, uint32(1+n))
	b = append(b, formatHello)
	b = b[:len(b)+n]
	_, _ = h.MarshalToSizedBufferVT(b[len(b)-n:])
	return b
}

// parseFrame reads the body of a call frame, which is everything behind the length. The envelope and the
// payload refer to the body, so they are valid as long as it is.
func parseFrame(body []byte, env *pb.Envelope) (payload []byte, err error) {
	if len(body) < 2 || body[0] != formatCall {
		return nil, fmt.Errorf("%w: not a call", errFrame)
	}
	h := int(body[1])
	if len(body) < 2+h {
		return nil, fmt.Errorf("%w: envelope of %d bytes in %d", errFrame, h, len(body))
	}
	env.Reset()
	if err := env.UnmarshalVTUnsafe(body[2 : 2+h]); err != nil {
		return nil, fmt.Errorf("%w: %w", errFrame, err)
	}
	return body[2+h:], nil
}

// parseHello reads the body of a hello frame. It copies the body, since the text of a refusal goes into an
// error that lives longer.
func parseHello(body []byte) (*pb.Hello, error) {
	if len(body) < 1 || body[0] != formatHello {
		return nil, fmt.Errorf("%w: no hello", errFrame)
	}
	if len(body) > maxHello {
		return nil, fmt.Errorf("%w: hello of %d bytes", errFrame, len(body))
	}
	h := new(pb.Hello)
	if err := h.UnmarshalVTUnsafe(bytes.Clone(body[1:])); err != nil {
		return nil, fmt.Errorf("%w: %w", errFrame, err)
	}
	return h, nil
}

// frameReader splits a stream into frames. Small frames are returned in place, without a copy. Large ones
// get memory of their own. The buffer is small unless much is to be read, so that thousands of idle
// connections take little memory.
type frameReader struct {
	r   io.Reader
	max int // the largest body that is accepted
	// idle is called before each read that may block.
	idle func()
	// onPartial, if not nil, is called when the first part of a frame has come. n is the length of its
	// body, 0 while that is unknown.
	onPartial func(n int)
	partial   bool // onPartial was called for the frame that is coming
	size      int  // n of that call

	buf        []byte  // either small, or a chunk
	start, end int     // the bytes of buf that were not returned yet
	small      []byte  // the connection's own buffer
	large      *[]byte // the chunk that buf is; nil if buf is small
	last       int     // bytes that the last read returned
}

const (
	smallBuffer = 2 << 10
	largeBuffer = chunkSize
	// keepLarge is the number of bytes in one read from which on the large buffer is kept for the next one.
	keepLarge = largeBuffer / 4
)

// newFrameReader returns a reader of frames with bodies of up to max bytes.
func newFrameReader(r io.Reader, max int, idle func()) *frameReader {
	small := make([]byte, smallBuffer)
	return &frameReader{r: r, max: max, idle: idle, buf: small, small: small}
}

// next returns the body of the next frame. If owned is false, the body is valid only until the next call.
func (f *frameReader) next() (body []byte, owned bool, err error) {
	f.partial = false
	if err := f.fill(lengthBytes, false); err != nil {
		if f.start != f.end {
			err = midFrame(err)
		}
		return nil, false, err
	}
	n := int(binary.BigEndian.Uint32(f.buf[f.start:]))
	if n < 1 || n > f.max {
		return nil, false, fmt.Errorf("%w: %d bytes, bound is %d", errFrame, n, f.max)
	}
	f.start += lengthBytes
	// A large body would not fit behind others in the buffer.
	if n > largeBuffer/2 {
		body, err = f.readLarge(n)
		return body, true, err
	}
	if err := f.fill(n, true); err != nil {
		return nil, false, midFrame(err)
	}
	body = f.buf[f.start : f.start+n : f.start+n]
	f.start += n
	return body, false, nil
}

// begin calls onPartial, unless that was done for this frame already with the same length.
func (f *frameReader) begin(n int) {
	if f.onPartial != nil && (!f.partial || n > f.size) {
		f.partial, f.size = true, n
		f.onPartial(n)
	}
}

// fill reads until n bytes are in the buffer. n is at most half of the large buffer. body says that these
// are the body of a frame, and not its length.
func (f *frameReader) fill(n int, body bool) error {
	if f.end-f.start >= n {
		return nil
	}
	if f.start == f.end {
		f.start, f.end = 0, 0
		f.shrink()
	}
	if f.start+n > len(f.buf) {
		f.makeRoom(n)
	}
	for f.end-f.start < n {
		switch {
		case body:
			f.begin(n)
		case f.start != f.end:
			f.begin(0)
		}
		f.idle()
		got, err := f.r.Read(f.buf[f.end:])
		f.end += got
		f.last = got
		if err != nil && f.end-f.start < n {
			return err
		}
		// The buffer was filled by one read, so probably more is to come.
		if f.large == nil && f.end == len(f.buf) {
			f.makeRoom(len(f.buf) + 1)
		}
	}
	return nil
}

// makeRoom moves the bytes in the buffer to the front, of a large buffer if n bytes do not fit into the
// present one.
func (f *frameReader) makeRoom(n int) {
	to := f.buf
	if n > len(to) {
		f.large = getChunk(0)
		to = (*f.large)[:largeBuffer]
	}
	f.end = copy(to, f.buf[f.start:f.end])
	f.start, f.buf = 0, to
}

// shrink goes back to the small buffer if the last read did not need the large one. The buffer must be
// empty.
func (f *frameReader) shrink() {
	if f.large != nil && f.last < keepLarge {
		putChunk(f.large)
		f.large, f.buf = nil, f.small
	}
}

// readLarge reads a body of n bytes into memory of its own. The memory grows with the bytes that have come.
// So a peer that only announces a large frame does not make this one take memory.
func (f *frameReader) readLarge(n int) ([]byte, error) {
	body := make([]byte, min(n, max(firstLarge, f.end-f.start)))
	have := copy(body, f.buf[f.start:f.end])
	f.start += have
	for have < n {
		f.begin(n)
		if have == len(body) {
			longer := make([]byte, min(n, 8*len(body)))
			copy(longer, body)
			body = longer
		}
		f.idle()
		got, err := io.ReadFull(f.r, body[have:])
		if have += got; err != nil {
			return nil, midFrame(err)
		}
	}
	return body[:n], nil
}

// firstLarge is the memory that a large body gets before any of it has come. A frame with a value of 64 KiB
// fits, so it is never copied. One with 512 KiB is copied once.
const firstLarge = 68 << 10

// midFrame turns the end of a stream within a frame into an error that says so.
func midFrame(err error) error {
	switch {
	case errors.Is(err, io.EOF):
		return io.ErrUnexpectedEOF
	case timedOut(err):
		return fmt.Errorf("a frame comes too slowly: %w", err)
	}
	return err
}
