package backupfmt

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"golang.org/x/crypto/argon2"
)

// Kind says what a block contains. The numbers are in files, so none may be used again for something else.
// A reader skips blocks of kinds that it does not know.
type Kind uint8

// The kinds of blocks.
const (
	KindInfo    Kind = 1 // a JSON document: of which ring, when; the first block
	KindFile    Kind = 2 // a file of the peer's home, see AppendFile
	KindShard   Kind = 3 // the configuration of a shard, see AppendShardNumber; it is encoded as package store does
	KindRecords Kind = 4 // records of a shard, see AppendItem
	KindChunk   Kind = 5 // a chunk of a large value, see AppendChunk
	KindEnd     Kind = 6 // a JSON document: the totals; the last block

	// The blocks of ordered namespaces, see Ordered. Each namespace has its keys, then its guards, then its end. If it
	// could not be read to its end at one revision, it begins again with a later one: what counts is the revision of the end.
	KindLog         Kind = 7  // the configuration of a shard that has a log, like KindShard
	KindOrdered     Kind = 8  // keys of an ordered namespace, with their values alone, see Entry
	KindGuards      Kind = 9  // prefixes that are guarded, each with its lock
	KindOrderedDone Kind = 10 // the namespace is whole
	KindKeys        Kind = 11 // in place of KindOrdered: keys with all that clients can see of them, see Key

	KindDeleted Kind = 12 // a JSON document: a table or a stream was deleted before all its parts were read
)

// MaxBlock is how many bytes the content of a block may have.
const MaxBlock = 4 << 20

// These are the errors of damaged or unsuitable files. Other errors wrap them, with details.
var (
	ErrNoBackup   = errors.New("it is no backup")
	ErrNewer      = errors.New("it is of a newer version")
	ErrCut        = errors.New("it is cut short")
	ErrDamaged    = errors.New("it is damaged")
	ErrEncrypted  = errors.New("it is encrypted")
	ErrPassphrase = errors.New("the passphrase is another one")
)

const (
	// magic is the beginning of each backup file.
	magic = "\x89CHORUS\n"
	// format is the number of the file format. Format 1 is the same without KindKeys and KindDeleted.
	format = 2
	// headerSize is the length of the header, in bytes. It has: magic (8), format (2), flags (1), and, if
	// the file is encrypted, passes, memory and lanes of the key derivation and the salt, then a CRC-32C of
	// all before.
	headerSize = 64
	// blockHeader is the length of a block's header: kind (1), zeros (3), length of the content (4),
	// checksum (4).
	blockHeader = 12
	// flagEncrypted says that the file is encrypted.
	flagEncrypted = 1
	// saltAt is the offset of the salt in the header.
	saltAt = 24
	// saltSize is its length.
	saltSize = 32
	// sumAt is the offset of the header's checksum.
	sumAt = headerSize - 4
)

// castagnoli is the table for CRC-32C.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// kdf are the parameters of Argon2id, which derives the key of an encrypted file from a passphrase.
type kdf struct {
	passes, memory uint32 // memory in KiB
	lanes          uint8
}

// RFC 9106 recommends the first where 2 GiB are too much. Files that ask for more than the second are refused:
// whoever reads one should not run out of memory before its first byte is checked.
var (
	// defaultKDF is what RFC 9106 recommends where 2 GiB of memory are too much.
	defaultKDF = kdf{passes: 3, memory: 64 << 10, lanes: 4}
	// mostKDF is the limit for files that are read. Otherwise a damaged header could use up the memory
	// before anything is checked.
	mostKDF = kdf{passes: 64, memory: 1 << 20, lanes: 64}
)

// valid reports whether the parameters are within the limits.
func (k kdf) valid() bool {
	return k.passes >= 1 && k.passes <= mostKDF.passes && k.lanes >= 1 && k.lanes <= mostKDF.lanes &&
		k.memory >= 8*uint32(k.lanes) && k.memory <= mostKDF.memory
}

// newHeader returns the header of a file. salt is nil if the file is not encrypted.
func newHeader(k kdf, salt []byte) []byte {
	h := make([]byte, headerSize)
	copy(h, magic)
	binary.BigEndian.PutUint16(h[8:], format)
	if salt != nil {
		h[10] = flagEncrypted
		binary.BigEndian.PutUint32(h[12:], k.passes)
		binary.BigEndian.PutUint32(h[16:], k.memory)
		h[20] = k.lanes
		copy(h[saltAt:saltAt+saltSize], salt)
	}
	binary.BigEndian.PutUint32(h[sumAt:], crc32.Checksum(h[:sumAt], castagnoli))
	return h
}

// checkHeader checks a header. If the file is encrypted, it returns how its key is derived.
func checkHeader(h []byte) (k kdf, encrypted bool, err error) {
	switch f := binary.BigEndian.Uint16(h[8:]); {
	case string(h[:len(magic)]) != magic:
		return k, false, ErrNoBackup
	case f > format:
		return k, false, fmt.Errorf("%w: format %d, this program knows up to %d", ErrNewer, f, format)
	case binary.BigEndian.Uint32(h[sumAt:]) != crc32.Checksum(h[:sumAt], castagnoli), f == 0, h[10]&^flagEncrypted != 0:
		return k, false, fmt.Errorf("%w: its header is wrong", ErrDamaged)
	}
	if h[10]&flagEncrypted == 0 {
		return k, false, nil
	}
	k = kdf{binary.BigEndian.Uint32(h[12:]), binary.BigEndian.Uint32(h[16:]), h[20]}
	if !k.valid() {
		return k, true, fmt.Errorf("%w: its header asks for %d KiB of memory and %d passes", ErrDamaged, k.memory, k.passes)
	}
	return k, true, nil
}

// sealer returns the cipher of an encrypted file with this header.
func sealer(k kdf, passphrase, header []byte) (cipher.AEAD, error) {
	key := argon2.IDKey(passphrase, header[saltAt:saltAt+saltSize], k.passes, k.memory, k.lanes, 32)
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// nonce returns the nonce of a block. It is made of the block's number, so no two blocks of a file have the
// same.
func nonce(number uint64) []byte { return binary.BigEndian.AppendUint64(make([]byte, 4, 12), number) }

// blockSum returns the checksum of a block. It covers the number of the block, so that blocks cannot change
// places, the first 8 bytes of its header, and its content.
func blockSum(number uint64, head, content []byte) uint32 {
	var n [8]byte
	binary.BigEndian.PutUint64(n[:], number)
	sum := crc32.Update(crc32.Checksum(n[:], castagnoli), castagnoli, head[:8])
	return crc32.Update(sum, castagnoli, content)
}
