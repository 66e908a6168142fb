package tablefmt

import (
	"fmt"
	"hash/crc32"
	"strings"
)

const (
	// sumMark precedes the checksum at the end of a key under RowsKey. The checksum is not in the value of MadeKey, because
	// peers of earlier releases drop unknown fields of that value.
	sumMark = "-crc"
	// parquetMagic begins a Parquet file.
	parquetMagic = "PAR1"
)

// RowsSum is the checksum of a value under RowsKey: a table's rows, or the result of a part of its query. The zero value is the
// checksum of no bytes.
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

// Fits reports whether the value matches the checksum in a key. Keys of earlier releases have none, so their values need only
// begin like a Parquet file.
func (s *RowsSum) Fits(key string) bool {
	suffix := s.Suffix()
	if at := len(key) - len(suffix); at >= 0 && strings.HasPrefix(key[at:], sumMark) {
		return key[at:] == suffix
	}
	return s.start == parquetMagic
}
