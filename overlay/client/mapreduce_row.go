package client

import (
	"bytes"
	"encoding/binary"
	"fmt"

	"github.com/chorus-net/chorus/internal/codec"
)

// AnyTypes is the MapReduceSpec.Types of a caller that reads rows by [MapReduceRow.Text].
const AnyTypes = "*"

// Text returns the key and the value as people read them. Numbers are in digits, and other types that are no strings are JSON.
func (r MapReduceRow) Text() (key, value []byte) {
	key = r.Key
	if _, text, ok := codec.CutTrailer(key); ok {
		key = text
	}
	value, _, _ = codec.CutTrailer(r.Value)
	return key, value
}

// BadRecord is a record at which a map function returned an error or panicked, in a run that sets such records aside. Nothing that
// the function emitted for it counts.
type BadRecord struct {
	Input  string // path of the file, or key
	Offset int64  // where it begins in the input, in bytes
	Data   []byte // without the end of the line
	Reason string // the error or the panic, up to 1,000 characters
}

// Error says where the record is, and what is wrong with it.
func (b *BadRecord) Error() string {
	return fmt.Sprintf("%s, at byte %d: %s", b.Input, b.Offset, b.Reason)
}

// badKey begins the key of a row that is a bad record, so these come after all text. Its last byte is the version of the format.
const badKey = "\xff\xffchorus-bad\x01"

// Row returns the record as a row: its key has the input and the offset, its value the reason and the data.
func (b *BadRecord) Row() MapReduceRow {
	return MapReduceRow{
		Key:   binary.BigEndian.AppendUint64([]byte(badKey+b.Input+"\x00"), uint64(b.Offset)),
		Value: AppendRow(nil, MapReduceRow{fmt.Appendf(nil, "%.1000s", b.Reason), b.Data}),
	}
}

// IsBad reports whether the row is a record that was set aside.
func (r MapReduceRow) IsBad() bool { return bytes.HasPrefix(r.Key, []byte(badKey)) }

// Bad returns the record that the row is, or nil for a row of the result.
func (r MapReduceRow) Bad() *BadRecord {
	end := len(r.Key) - 9
	if !r.IsBad() || end < len(badKey) {
		return nil
	}
	value, _, err := parseRow(r.Value)
	if err != nil {
		return nil
	}
	return &BadRecord{
		Input: string(r.Key[len(badKey):end]), Offset: int64(binary.BigEndian.Uint64(r.Key[end+1:])),
		Data: append([]byte(nil), value.Value...), Reason: string(value.Key),
	}
}
