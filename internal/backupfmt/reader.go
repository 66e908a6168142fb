package backupfmt

import (
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// Reader reads a backup file. It checks each block before it returns it.
type Reader struct {
	r      io.Reader
	header []byte
	seal   cipher.AEAD // nil if the file is not encrypted
	number uint64      // number of the next block
	room   []byte      // buffer for the content of a block
	ended  bool        // the block KindEnd was read
	offset int64       // how many bytes were read
}

// NewReader reads the header of a file. If the file is encrypted it calls passphrase. If that is nil, the
// error is ErrEncrypted. It reads in small pieces, so r should be buffered.
func NewReader(r io.Reader, passphrase func() ([]byte, error)) (*Reader, error) {
	b := &Reader{r: r, header: make([]byte, headerSize), offset: headerSize}
	if n, err := io.ReadFull(r, b.header); err != nil {
		if !isEnd(err) {
			return nil, err
		}
		if n < len(magic) || string(b.header[:len(magic)]) != magic {
			return nil, ErrNoBackup
		}
		return nil, ErrCut
	}
	k, encrypted, err := checkHeader(b.header)
	if err != nil || !encrypted {
		return b, err
	}
	if passphrase == nil {
		return nil, ErrEncrypted
	}
	secret, err := passphrase()
	if err != nil {
		return nil, err
	}
	b.seal, err = sealer(k, secret, b.header)
	return b, err
}

// Offset returns how many bytes of the file have been read.
func (b *Reader) Offset() int64 { return b.offset }

// Encrypted reports whether the file is encrypted.
func (b *Reader) Encrypted() bool { return b.seal != nil }

// Next returns the next block. Its content is valid until the next call. After the block KindEnd it returns
// io.EOF. If the file ends before that, the error is ErrCut.
func (b *Reader) Next() (Kind, []byte, error) {
	head := make([]byte, blockHeader)
	if b.ended {
		if _, err := io.ReadFull(b.r, head[:1]); !errors.Is(err, io.EOF) {
			return 0, nil, errors.Join(fmt.Errorf("%w: something follows its end", ErrDamaged), err)
		}
		return 0, nil, io.EOF
	}
	if _, err := io.ReadFull(b.r, head); err != nil {
		return 0, nil, b.cut(err)
	}
	length := binary.BigEndian.Uint32(head[4:])
	most := uint32(MaxBlock)
	if b.seal != nil {
		most += uint32(b.seal.Overhead())
	}
	if length > most {
		return 0, nil, fmt.Errorf("%w: block %d has no length", ErrDamaged, b.number)
	}
	if cap(b.room) < int(length) {
		b.room = make([]byte, length)
	}
	content := b.room[:length]
	if _, err := io.ReadFull(b.r, content); err != nil {
		return 0, nil, b.cut(err)
	}
	if binary.BigEndian.Uint32(head[8:]) != blockSum(b.number, head, content) {
		return 0, nil, fmt.Errorf("%w: the checksum of block %d is wrong", ErrDamaged, b.number)
	}
	kind := Kind(head[0])
	if b.seal != nil {
		plain, err := b.seal.Open(content[:0], nonce(b.number), content, append(b.header[:headerSize:headerSize], byte(kind)))
		switch {
		case err == nil:
			content = plain
		case b.number == 0: // the checksum is right, so the key must be wrong
			return 0, nil, ErrPassphrase
		default:
			return 0, nil, fmt.Errorf("%w: block %d was changed", ErrDamaged, b.number)
		}
	}
	b.number++
	b.offset += blockHeader + int64(length)
	b.ended = kind == KindEnd
	return kind, content, nil
}

// cut returns ErrCut if err says that the file has ended, and otherwise err.
func (b *Reader) cut(err error) error {
	if isEnd(err) {
		return fmt.Errorf("%w: it ends in block %d", ErrCut, b.number)
	}
	return err
}

// isEnd reports whether an error says that the file has ended.
func isEnd(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) }
