package backupfmt

import (
	"crypto/cipher"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Writer writes a backup file.
type Writer struct {
	w       io.Writer
	header  []byte
	seal    cipher.AEAD // nil if the file is not encrypted
	number  uint64      // number of the next block
	written int64       // how many bytes were written
	room    []byte      // buffer for encrypted content
	err     error       // the first error, which all further calls return
}

// NewWriter writes the header of a file to w. If passphrase is not empty, the file is encrypted. Each write
// has a whole block, so w needs no buffer.
func NewWriter(w io.Writer, passphrase []byte) (*Writer, error) {
	b := &Writer{w: w, header: newHeader(kdf{}, nil)}
	if len(passphrase) > 0 {
		salt := make([]byte, saltSize)
		if _, err := rand.Read(salt); err != nil {
			return nil, fmt.Errorf("draw a salt: %w", err)
		}
		b.header = newHeader(defaultKDF, salt)
		var err error
		if b.seal, err = sealer(defaultKDF, passphrase, b.header); err != nil {
			return nil, err
		}
	}
	b.write(b.header)
	return b, b.err
}

// Written returns how many bytes the file has so far.
func (b *Writer) Written() int64 { return b.written }

// Block writes a block. After an error, all further calls return it.
func (b *Writer) Block(kind Kind, content []byte) error {
	switch {
	case b.err != nil:
		return b.err
	case len(content) > MaxBlock:
		return fmt.Errorf("block of %d bytes, at most %d", len(content), MaxBlock)
	}
	if b.seal != nil {
		b.room = b.seal.Seal(b.room[:0], nonce(b.number), content, append(b.header[:headerSize:headerSize], byte(kind)))
		content = b.room
	}
	head := make([]byte, blockHeader)
	head[0] = byte(kind)
	binary.BigEndian.PutUint32(head[4:], uint32(len(content)))
	binary.BigEndian.PutUint32(head[8:], blockSum(b.number, head, content))
	b.number++
	b.write(head)
	b.write(content)
	return b.err
}

// Close writes the last block, with the totals. It does not close w.
func (b *Writer) Close(totals []byte) error {
	err := b.Block(KindEnd, totals)
	if err == nil {
		b.err = errors.New("the backup is closed")
	}
	return err
}

// write writes p, unless there was an error before.
func (b *Writer) write(p []byte) {
	if b.err != nil {
		return
	}
	n, err := b.w.Write(p)
	b.written += int64(n)
	b.err = err
}
