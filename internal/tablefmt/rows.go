package tablefmt

import (
	"fmt"
	"hash/crc32"
	"strings"
)

const (
	// sumMark stands before the checksum that ends a key under RowsKey. The key carries it, and not the value of MadeKey, because
	// peers of earlier releases drop the fields of that value which they do not know.
	sumMark = "-crc"
	// parquetMagic begins a Parquet file.
	parquetMagic = "PAR1"
)

// RowsSum is the checksum of a value under RowsKey: the rows of a table, or the answer of a part of its query. The zero value is that
// of no bytes.
type RowsSum struct {
	crc   uint32
	start string // the first bytes
}

// Write adds the next bytes of the value. It never fails.
func (s *RowsSum) Write(p []byte) (int, error) {
	s.crc = crc32.Update(s.crc, crc32.IEEETable, p)
	s.start += string(p[:min(len(p), len(parquetMagic)-len(s.start))])
	return len(p), nil
}

// Suffix returns what the key of the value must end with.
func (s *RowsSum) Suffix() string { return fmt.Sprintf("%s%08x", sumMark, s.crc) }

// Fits reports whether the value is the one that was stored under a key. Keys of earlier releases have no checksum, so their values
// only have to begin as a Parquet file does.
func (s *RowsSum) Fits(key string) bool {
	suffix := s.Suffix()
	if at := len(key) - len(suffix); at >= 0 && strings.HasPrefix(key[at:], sumMark) {
		return key[at:] == suffix
	}
	return s.start == parquetMagic
}
