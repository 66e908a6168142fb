package wasm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// The parent and the child exchange frames over two pipes:
//
//	kind (1 byte) | length of the body (4 bytes, little endian) | body
//
// The parent sends one request at a time, and each answer has the number of its request. While a module
// runs, the child may ask the parent in turn, also one question at a time.
const (
	protocolVersion = 3 // guards against a program file that was replaced while the parent runs
	frameHeader     = 5
	hashSize        = 32
	seedSize        = 32
)

// frameKind says what the body of a frame is.
type frameKind byte

const (
	// These come from the parent.
	frameSetup frameKind = 1 // version, data limit, largest memory, cache directory
	frameLoad  frameKind = 2 // sequence, hash, module
	frameDrop  frameKind = 3 // hash
	frameRun   frameKind = 4 // a runFrame
	frameReply frameKind = 5 // a replyFrame
	// These come from the child.
	frameHello  frameKind = 16 // version
	frameLoaded frameKind = 17 // a doneFrame without output
	frameLog    frameKind = 18 // sequence, bytes
	frameDone   frameKind = 19 // a doneFrame
	frameAsk    frameKind = 20 // an askFrame
)

// errShortFrame means that a frame ends too early.
var errShortFrame = errors.New("frame is too short")

// writeFrame writes a frame whose body consists of some parts.
func writeFrame(w io.Writer, kind frameKind, parts ...[]byte) error {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	var header [frameHeader]byte
	header[0] = byte(kind)
	binary.LittleEndian.PutUint32(header[1:], uint32(size))
	if _, err := w.Write(header[:]); err != nil {
		return err
	}
	for _, part := range parts {
		if len(part) == 0 {
			continue
		}
		if _, err := w.Write(part); err != nil {
			return err
		}
	}
	return nil
}

// readFrame reads a frame whose body has at most limit bytes.
func readFrame(r io.Reader, limit int) (frameKind, []byte, error) {
	var header [frameHeader]byte
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return 0, nil, err
	}
	size := binary.LittleEndian.Uint32(header[1:])
	if uint64(size) > uint64(limit) {
		return 0, nil, fmt.Errorf("frame of %d bytes, at most %d are allowed", size, limit)
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return 0, nil, io.ErrUnexpectedEOF
	}
	return frameKind(header[0]), body, nil
}

// setupFrame is the first frame that a child gets.
type setupFrame struct {
	version byte
	data    uint64 // how many bytes of writable memory the child may use, beside what it has when it starts
	memory  uint64 // size of the largest memory that a module may get, in bytes
	cache   string // path of the cache directory
}

// setupFrameSize is the size of the frame without the path.
const setupFrameSize = 1 + 2*8

// encode returns the body of the frame.
func (f *setupFrame) encode() []byte {
	b := append(make([]byte, 0, setupFrameSize+len(f.cache)), f.version)
	b = binary.LittleEndian.AppendUint64(b, f.data)
	b = binary.LittleEndian.AppendUint64(b, f.memory)
	return append(b, f.cache...)
}

// decode undoes encode.
func (f *setupFrame) decode(b []byte) error {
	if len(b) < setupFrameSize {
		return errShortFrame
	}
	f.version = b[0]
	f.data = binary.LittleEndian.Uint64(b[1:])
	f.memory = binary.LittleEndian.Uint64(b[9:])
	f.cache = string(b[setupFrameSize:])
	return nil
}
