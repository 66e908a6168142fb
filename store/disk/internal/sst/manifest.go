package sst

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"

	"github.com/dgraph-io/badger/v4/pb"
	"google.golang.org/protobuf/proto"
)

// The manifest lists the tables. After its head come sets of changes, each with its length and its CRC-32C (4 bytes each) before it.
const manifestHead = "Bdgr\x00\x00\x00\x08"

// undoFile has the length and the CRC-32C that the manifest had when a compaction was found to have read a damaged table.
const undoFile = "UNDO"

// undoMark returns the content of undoFile for a manifest.
func undoMark(manifest []byte) []byte {
	return binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(nil, uint64(len(manifest))), crc32.Checksum(manifest, castagnoli))
}

// undoFrom returns the length that a mark has, if it is of this manifest.
func undoFrom(mark, manifest []byte) (length int, ok bool) {
	if len(mark) != 12 || binary.BigEndian.Uint64(mark) > uint64(len(manifest)) {
		return 0, false
	}
	length = int(binary.BigEndian.Uint64(mark))
	return length, bytes.Equal(mark, undoMark(manifest[:length]))
}

// readManifest returns the level of each table, by its number. It leaves out the compactions from the offset undo on. ok is false
// if the manifest is damaged. A torn last set does not count, as in Badger.
func readManifest(file []byte, undo int) (levels map[uint64]uint32, torn, ok bool) {
	b, ok := bytes.CutPrefix(file, []byte(manifestHead))
	levels = make(map[uint64]uint32)
	for ok && len(b) >= 8 {
		n := int(binary.BigEndian.Uint32(b))
		if n > len(b)-8 {
			return levels, true, n <= len(file)
		}
		if n == 0 && len(file)-len(b) > len(manifestHead) { // zeros pass for a set without changes, which only the first may be
			return levels, true, len(bytes.Trim(b, "\x00")) == 0
		}
		var set pb.ManifestChangeSet
		if crc32.Checksum(b[8:8+n], castagnoli) != binary.BigEndian.Uint32(b[4:]) || proto.Unmarshal(b[8:8+n], &set) != nil {
			return nil, false, false
		}
		flush := len(set.Changes) == 1 && set.Changes[0].Op == pb.ManifestChange_CREATE
		for _, c := range set.Changes {
			switch {
			case len(file)-len(b) >= undo && !flush:
			case c.Op == pb.ManifestChange_CREATE:
				levels[c.Id] = c.Level
			default:
				delete(levels, c.Id)
			}
		}
		b = b[8+n:]
	}
	return levels, len(b) > 0, ok
}

// encodeManifest returns a manifest with these tables.
func encodeManifest(levels map[uint64]uint32) ([]byte, error) {
	var set pb.ManifestChangeSet
	for id, level := range levels {
		set.Changes = append(set.Changes, &pb.ManifestChange{Id: id, Op: pb.ManifestChange_CREATE, Level: level})
	}
	changes, err := proto.Marshal(&set)
	b := binary.BigEndian.AppendUint32([]byte(manifestHead), uint32(len(changes)))
	return append(binary.BigEndian.AppendUint32(b, crc32.Checksum(changes, castagnoli)), changes...), err
}
