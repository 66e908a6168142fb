package sst

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"runtime/debug"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/y"
)

// A block has its entries, their offsets (4 bytes each, little-endian), their number (4 bytes), and a trailer. The trailer has
// the checksum of all that as a message of Protocol Buffers, and the length of this message (4 bytes). The file ends with the index,
// its length (4 bytes), and a trailer for the index alone.
const (
	sumTag = 0x10 // begins the message, unless the checksum is 0 and the message is empty
	maxSum = 6    // length of the message
	// maxBlock is more than the length of any block. One may be a single entry of 1 MiB.
	maxBlock = 1<<20 + 128<<10
	// maxCorrected is up to what length a block is corrected. The chance of a wrong correction grows with the length.
	maxCorrected = 64 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// try calls fn, and reports whether it returned true without a panic. Damaged bytes lead to panics, and so do pages of a mapped
// file that cannot be read.
func try(fn func() bool) (ok bool) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() { _ = recover() }()
	return fn()
}

// cutTrailer returns what is before the trailer at the end of b, and the checksum in that.
func cutTrailer(b []byte) (body []byte, sum uint32, ok bool) {
	if len(b) < maxSum+8 || binary.BigEndian.Uint32(b[len(b)-4:]) > maxSum {
		return nil, 0, false
	}
	at := len(b) - 4 - int(b[len(b)-1])
	message := b[at : len(b)-4]
	if len(message) == 0 {
		return b[:at], 0, true
	}
	v, n := binary.Uvarint(message[1:])
	return b[:at], uint32(v), message[0] == sumTag && n > 0 && n == len(message)-1 && v>>32 == 0
}

// intact reports whether a block passes its checksum.
func intact(block []byte) bool {
	body, sum, ok := cutTrailer(block)
	return ok && crc32.Checksum(body, castagnoli) == sum
}

// readIndex returns the index of a table, or nil if it fails its checksum.
func readIndex(file []byte) *fb.TableIndex {
	rest, sum, ok := cutTrailer(file)
	if !ok {
		return nil
	}
	end := len(rest) - 4
	from := end - int(binary.BigEndian.Uint32(rest[end:]))
	if from < 0 || from+8 > end || crc32.Checksum(rest[from:end], castagnoli) != sum {
		return nil
	}
	return fb.GetRootAsTableIndex(rest[from:end], 0)
}

// blockAt returns the bytes of block i of a table.
func blockAt(file []byte, index *fb.TableIndex, i int) []byte {
	var at fb.BlockOffset
	index.Offsets(&at, i)
	return file[at.Offset():][:at.Len()]
}

// whole reports whether the index and all blocks of a table pass their checksums.
func whole(file []byte) bool {
	return try(func() bool {
		index := readIndex(file)
		for i := 0; index != nil && i < index.OffsetsLength(); i++ {
			if !intact(blockAt(file, index, i)) {
				return false
			}
		}
		return index != nil
	})
}

// split returns the blocks of a damaged table. Some may be damaged, or be parts of blocks. The last one is empty if blocks may be
// missing at the end. Without an index it finds the blocks by their trailers.
func split(file []byte) (blocks [][]byte) {
	if index := readIndex(file); index != nil {
		for i := range index.OffsetsLength() {
			blocks = append(blocks, blockAt(file, index, i))
		}
		return blocks
	}
	var ends []int // a value may look like a trailer, so not each of these is the end of a block
	for end := 1; end <= len(file); end++ {
		if file[end-1] >= 2 && file[end-1] <= maxSum {
			if _, _, ok := cutTrailer(file[:end]); ok {
				ends = append(ends, end)
			}
		}
	}
	for from := 0; ; {
		if from > 0 && beginsIndex(file, from) {
			return blocks
		}
		if len(ends) == 0 {
			return append(blocks, nil)
		}
		next := 0
		for i := 0; i < len(ends) && ends[i]-from <= maxBlock; i++ {
			if intact(file[from:ends[i]]) {
				next = i
				break
			}
		}
		blocks, from, ends = append(blocks, file[from:ends[next]]), ends[next], ends[next+1:]
	}
}

// beginsIndex reports whether the damaged index of a table begins at an offset. Near its start it has the length of all blocks, and
// after its end its own length.
func beginsIndex(file []byte, at int) bool {
	if rest, _, ok := cutTrailer(file); ok && len(rest)-4-int(binary.BigEndian.Uint32(rest[len(rest)-4:])) == at {
		return true
	}
	return try(func() bool { return int(fb.GetRootAsTableIndex(file[at:], 0).UncompressedSize()) == at })
}

// corrections returns the bodies that a block may have had, if one of its bytes is wrong.
func corrections(block []byte) (bodies [][]byte) {
	if len(block) < maxSum+8 || len(block) > maxCorrected {
		return nil
	}
	for n := 2; n <= maxSum; n++ { // the byte may be in the trailer
		at, wrong := len(block)-4-n, 0
		want := binary.AppendUvarint([]byte{sumTag}, uint64(crc32.Checksum(block[:at], castagnoli)))
		if len(want) != n {
			continue
		}
		for i, b := range binary.BigEndian.AppendUint32(want, uint32(n)) {
			if b != block[at+i] {
				wrong++
			}
		}
		if wrong <= 1 {
			bodies = append(bodies, block[:at])
		}
	}
	body, sum, ok := cutTrailer(block)
	if !ok {
		return bodies
	}
	// A CRC is linear. So the difference of the two checksums is the CRC of the wrong bits with zeros after them. Each step takes
	// one byte back, until only these bits are left.
	var byTop [256]byte
	for i, v := range castagnoli {
		byTop[v>>24] = byte(i)
	}
	rest := crc32.Checksum(body, castagnoli) ^ sum
	for at := len(body) - 1; at >= 0; at-- {
		i := byTop[rest>>24]
		if rest = (rest^castagnoli[i])<<8 | uint32(i); rest < 256 {
			mended := bytes.Clone(body)
			mended[at] ^= byte(rest)
			bodies = append(bodies, mended)
		}
	}
	return bodies
}

// entry is a key, with its version at the end, and its value.
type entry struct {
	key   []byte
	value y.ValueStruct
}

// entries returns what can be read of the entries in the body of a block, and whether these are all, in order. An entry has two lengths
// (2 bytes each): of the part that its key shares with the first key, and of the rest. That rest and the value follow.
func entries(body []byte) (list []entry, all bool) {
	if len(body) < 4 {
		return nil, false
	}
	count := int(binary.BigEndian.Uint32(body[len(body)-4:]))
	if count > len(body)/8 {
		return nil, false
	}
	end := len(body) - 4 - 4*count
	offset := func(i int) int {
		if i == count {
			return end
		}
		return int(binary.LittleEndian.Uint32(body[end+4*i:]))
	}
	for i := range count {
		try(func() bool {
			b, first := body[:end:end][offset(i):offset(i+1):offset(i+1)], body[4:]
			shared, rest := int(binary.LittleEndian.Uint16(b)), int(binary.LittleEndian.Uint16(b[2:]))
			e := entry{key: append(first[:shared:shared], b[4:4+rest]...)}
			e.value.Decode(b[4+rest:])
			if len(e.key) > 8 && (len(list) == 0 || y.CompareKeys(list[len(list)-1].key, e.key) < 0) {
				list = append(list, e)
			}
			return true
		})
	}
	return list, count > 0 && len(list) == count
}
