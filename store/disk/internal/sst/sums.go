package sst

import (
	"hash/crc32"
	"slices"
	"sort"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
)

// filterPiece is how many bytes of a Bloom filter have one checksum.
const filterPiece = 64

// sums has checksums of the small parts of a table's index, in memory. With them a lookup checks only the parts that it uses. They
// take about a thousandth of the table's size. Its methods may panic if the table is damaged.
type sums struct {
	file   []byte // mapped, like index and filter
	index  *fb.TableIndex
	blocks []uint32 // of the first key, the offset and the length of each block
	filter []byte   // without its last byte, which is probes
	probes int      // how many bits a key has in the filter
	pieces []uint32 // of the filter
}

// newSums returns the sums of a table, or nil if its index is damaged.
func newSums(file []byte) *sums {
	s := &sums{file: file, index: readIndex(file)}
	if s.index == nil {
		return nil
	}
	s.blocks = make([]uint32, s.index.OffsetsLength())
	for i := range s.blocks {
		_, s.blocks[i] = s.entry(i)
	}
	if f := s.index.BloomFilterBytes(); len(f) >= 2 {
		s.filter, s.probes = f[:len(f)-1], int(f[len(f)-1])
	}
	for piece := range slices.Chunk(s.filter, filterPiece) {
		s.pieces = append(s.pieces, crc32.Checksum(piece, castagnoli))
	}
	return s
}

// entry returns the first key of block i as the index has it now, and the checksum of the block's entry there.
func (s *sums) entry(i int) (first []byte, sum uint32) {
	var at fb.BlockOffset
	if !s.index.Offsets(&at, i) {
		return nil, 0
	}
	first = at.KeyBytes()
	return first, crc32.Checksum(first, castagnoli) ^ at.Offset()*0x9e3779b1 ^ at.Len()*0x85ebca6b
}

// first returns the first key of block i, or nil if its entry in the index is damaged.
func (s *sums) first(i int) []byte {
	if first, sum := s.entry(i); sum == s.blocks[i] {
		return first
	}
	return nil
}

// intact reports whether block i passes its checksum. Its entry in the index must have been checked.
func (s *sums) intact(i int) bool { return intact(blockAt(s.file, s.index, i)) }

// search returns the first block that begins after a key with a version. It looks at the same entries of the index as Badger will,
// and returns -1 if one of them is damaged.
func (s *sums) search(key []byte) int {
	ok := s.index.OffsetsLength() == len(s.blocks)
	i := sort.Search(len(s.blocks), func(i int) bool {
		first := s.first(i)
		ok = ok && first != nil
		return !ok || y.CompareKeys(first, key) > 0
	})
	if !ok {
		return -1
	}
	return i
}

// checkKey reports whether all is intact that Badger reads of a table to look up a key with a version. hash is that of the key alone.
func (s *sums) checkKey(t *table.Table, key []byte, hash uint32) bool {
	// One bit that is not set proves that the table lacks the key.
	for h, i := hash, 0; i < s.probes; h, i = h+(hash>>17|hash<<15), i+1 {
		if bit := h % uint32(8*len(s.filter)); s.filter[bit/8]>>(bit%8)&1 == 0 {
			at := int(bit/8) / filterPiece
			return crc32.Checksum(s.filter[at*filterPiece:min((at+1)*filterPiece, len(s.filter))], castagnoli) == s.pieces[at]
		}
	}
	i := s.search(key)
	if i < 0 || t.DoesNotHave(hash) || i > 0 && !s.intact(i-1) {
		return false
	}
	return i == len(s.blocks) || !y.SameKey(s.first(i), key) || s.intact(i)
}
