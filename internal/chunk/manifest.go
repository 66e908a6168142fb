package chunk

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
)

// Bounds of a large value.
const (
	// Size is the length of a chunk in bytes. The last chunk of a value may be shorter.
	Size = 256 << 10
	// MaxChunks is how many chunks a value may have, so that their list fits into a record.
	MaxChunks = 16383
	// MaxValue is how many bytes a value may have: 4 GiB less one chunk.
	MaxValue = MaxChunks * Size
)

// Errors of this package.
var (
	// ErrTooLarge means that a value is larger than MaxValue.
	ErrTooLarge = fmt.Errorf("value is larger than %d bytes", int64(MaxValue))
	// ErrMalformed means that an encoded manifest is not valid.
	ErrMalformed = errors.New("malformed")
	// ErrMismatch means that the bytes of a chunk do not match its hash.
	ErrMismatch = errors.New("chunk does not match its hash")
)

// Hash is the SHA-256 of the bytes of a chunk, which is also its name.
type Hash [sha256.Size]byte

// Manifest lists the chunks of a value in order.
type Manifest struct {
	Size   int64 // length of the value in bytes, at least 1
	Chunk  int   // length of each chunk but the last, from 1 to Size
	Hashes []Hash
}

// Span returns the part of the value that is in chunk i: the offset of its first byte, and that after its
// last.
func (m *Manifest) Span(i int) (from, to int64) {
	from = int64(i) * int64(m.Chunk)
	return from, min(from+int64(m.Chunk), m.Size)
}

// An encoded manifest, integers big-endian:
//
//	0  format    1  bytes of a chunk (4)    5  bytes of the value (8)    13  hashes
const (
	manifestFormat = 1
	manifestHeader = 13
)

// AppendTo appends the encoding of m to b.
func (m *Manifest) AppendTo(b []byte) []byte {
	b = append(b, manifestFormat)
	b = binary.BigEndian.AppendUint32(b, uint32(m.Chunk))
	b = binary.BigEndian.AppendUint64(b, uint64(m.Size))
	for i := range m.Hashes {
		b = append(b, m.Hashes[i][:]...)
	}
	return b
}

// Header returns what a manifest of a value of that size has before its hashes.
func Header(size int64) []byte { return (&Manifest{Size: size, Chunk: Size}).AppendTo(nil) }

// SizeOf returns the size of the value from an encoded manifest, or from its Header alone.
func SizeOf(b []byte) (int64, error) {
	if len(b) < manifestHeader || b[0] != manifestFormat || binary.BigEndian.Uint64(b[5:]) > MaxValue {
		return 0, fmt.Errorf("manifest header: %w", ErrMalformed)
	}
	return int64(binary.BigEndian.Uint64(b[5:])), nil
}

// ParseManifest decodes a manifest. It is an error if anything follows, or if the number of chunks does not
// fit the size.
func ParseManifest(b []byte) (Manifest, error) {
	if len(b) < manifestHeader || b[0] != manifestFormat {
		return Manifest{}, fmt.Errorf("manifest format: %w", ErrMalformed)
	}
	size, whole := uint64(binary.BigEndian.Uint32(b[1:])), binary.BigEndian.Uint64(b[5:])
	hashes := b[manifestHeader:]
	switch {
	case size < 1 || size > Size:
		return Manifest{}, fmt.Errorf("manifest with chunks of %d bytes: %w", size, ErrMalformed)
	case whole < 1 || whole > MaxChunks*size:
		return Manifest{}, fmt.Errorf("manifest of a value of %d bytes: %w", whole, ErrMalformed)
	case uint64(len(hashes)) != (whole+size-1)/size*sha256.Size:
		return Manifest{}, fmt.Errorf("manifest of %d bytes in chunks of %d lists %d bytes of hashes: %w", whole, size, len(hashes), ErrMalformed)
	}
	m := Manifest{Size: int64(whole), Chunk: int(size), Hashes: make([]Hash, len(hashes)/sha256.Size)}
	for i := range m.Hashes {
		m.Hashes[i] = Hash(hashes[i*sha256.Size:])
	}
	return m, nil
}

// Check returns ErrMismatch if data are not the bytes of chunk i.
func (m *Manifest) Check(i int, data []byte) error {
	from, to := m.Span(i)
	return Check(m.Hashes[i], int(to-from), data)
}

// Check returns ErrMismatch if data do not have the given size and hash.
func Check(h Hash, size int, data []byte) error {
	if len(data) != size || sha256.Sum256(data) != h {
		return ErrMismatch
	}
	return nil
}
