package tablefmt

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/klauspost/compress/s2"
)

// Batch is the metadata in a batch's key. So a List is enough to find a position, or to apply retention.
type Batch struct {
	Key   string
	Last  int64 // position of its last event
	Count int64 // of its events
	Size  int64 // of its value, in bytes
	At    int64 // when it was appended, in Unix seconds; for a merged batch, its last part
	// Merged says that it was made from several batches.
	Merged bool
}

// First returns the position of the first event.
func (b Batch) First() int64 { return b.Last - b.Count + 1 }

// Next returns the position after the last event.
func (b Batch) Next() int64 { return b.Last + 1 }

// BatchesFrom returns the key after which a List finds the batch with a position, and all later ones.
func BatchesFrom(table string, position int64) string {
	return fmt.Sprintf("%s%s%019d", table, EventsKey, position)
}

// SetKey sets Key from the other fields.
func (b *Batch) SetKey(table string) {
	b.Key = fmt.Sprintf("%s-%d-%d-%d", BatchesFrom(table, b.Last), b.Count, b.Size, b.At)
	if b.Merged {
		b.Key += mergedMark
	}
}

// mergedMark ends the key of a batch that was merged.
const mergedMark = "-m"

// ParseBatchKey reads the key of a batch. It reports false for any other key.
func ParseBatchKey(table, key string) (Batch, bool) {
	b := Batch{Key: key}
	numbers, merged := strings.CutSuffix(strings.TrimPrefix(key, table+EventsKey), mergedMark)
	b.Merged = merged
	parts := strings.Split(numbers, "-")
	ok := len(parts) == 4
	for i, to := range []*int64{&b.Last, &b.Count, &b.Size, &b.At} {
		if ok {
			var err error
			*to, err = strconv.ParseInt(parts[i], 10, 64)
			ok = err == nil
		}
	}
	b.SetKey(table) // any other spelling of the numbers would sort in the wrong place
	return b, ok && b.Key == key && b.Count >= 1 && b.First() >= 1 && b.Next() >= 1
}

// The value of a batch:
//
//	format (1 byte)   1: plain lines, 2: lines compressed as an S2 block
//	mark (8 bytes)    a random number, by which its appender recognises it
//	count (uvarint)   the number of events
//	lines             each event, followed by a newline
//
// The single byte 3 stands for a batch that was moved to the same name under MovedKey.
const (
	plainLines = 1
	s2Lines    = 2
	movedLines = 3
	// maxLines bounds the lines of a batch, in bytes.
	maxLines = 8 << 20
)

// PackBatch returns the value of a batch.
func PackBatch(mark uint64, events [][]byte) []byte {
	size := 0
	for _, e := range events {
		size += len(e) + 1
	}
	lines := make([]byte, 0, size)
	for _, e := range events {
		lines = append(append(lines, e...), '\n')
	}
	format := byte(plainLines)
	if packed := s2.EncodeBetter(nil, lines); len(packed) < len(lines) {
		format, lines = s2Lines, packed
	}
	b := binary.BigEndian.AppendUint64([]byte{format}, mark)
	return append(binary.AppendUvarint(b, uint64(len(events))), lines...)
}

// MarkOf returns the mark of a batch, or 0 if the value is too short.
func MarkOf(value []byte) uint64 {
	if len(value) < 9 {
		return 0
	}
	return binary.BigEndian.Uint64(value[1:])
}

// ParseBatch returns the events of a batch. They may share memory with the value.
func ParseBatch(value []byte) ([][]byte, error) {
	if len(value) < 10 {
		return nil, errors.New("it is too short")
	}
	count, n := binary.Uvarint(value[9:])
	if n <= 0 {
		return nil, errors.New("it has no count")
	}
	lines := value[9+n:]
	switch value[0] {
	case plainLines:
	case s2Lines:
		size, err := s2.DecodedLen(lines)
		if err != nil || size > maxLines {
			return nil, errors.New("its size is wrong")
		}
		if lines, err = s2.Decode(nil, lines); err != nil {
			return nil, err
		}
	default:
		return nil, ErrNewer
	}
	if len(lines) == 0 || lines[len(lines)-1] != '\n' || uint64(bytes.Count(lines, []byte{'\n'})) != count {
		return nil, errors.New("it does not have as many events as it says")
	}
	return bytes.Split(lines[:len(lines)-1], []byte{'\n'}), nil
}

// Events parses the value of a batch, and checks that it has as many events as its key says.
func (b Batch) Events(value []byte) ([][]byte, error) {
	events, err := ParseBatch(value)
	if err == nil && int64(len(events)) != b.Count {
		return nil, fmt.Errorf("it has %d events instead of %d", len(events), b.Count)
	}
	return events, err
}

// MovedValue replaces the value of a moved batch in the log.
var MovedValue = []byte{movedLines}

// Moved returns the key of a batch that was moved out of the log.
func (b Batch) Moved(table string) string { return table + MovedKey + b.Key[len(table+EventsKey):] }
