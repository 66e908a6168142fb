package table

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"strconv"
	"strings"

	"github.com/klauspost/compress/s2"

	"github.com/chorus-net/chorus/overlay/client"
)

// The keys of a table, behind its name.
const (
	headKey   = "/head"
	keptKey   = "/kept"
	eventsKey = "/e/"
	senderKey = "/sender/"
	turnKey   = "/turn"
	// movedKey begins the keys of batches that were moved out of the log. It is a namespace of its own.
	movedKey = ".events/"
)

// headFormat is the format of a table. It changes when an earlier release must not append any more.
const headFormat = 1

// tableHead is the end of a table, in JSON. Appends alone change it.
type tableHead struct {
	Format int   `json:"format"`
	Next   int64 `json:"next"`   // position of the next event that comes
	Bytes  int64 `json:"bytes"`  // of all batches that were ever appended
	Weight int64 `json:"weight"` // of them: a measure of the work that they leave for compaction
}

func parseHead(table string, value []byte) (h tableHead, err error) {
	if err := json.Unmarshal(value, &h); err != nil || h.Format < 1 || h.Next < 1 || h.Bytes < 0 {
		return h, damagedTable(table, headKey, value)
	}
	if h.Format > headFormat {
		return h, &client.Error{Code: client.CodeNotAvailable, Message: fmt.Sprintf("table %q: a newer release has written it", table), Fix: "upgrade this peer"}
	}
	return h, nil
}

func damagedTable(table, key string, value []byte) error {
	return damaged(table, "the key %s is not what a table has there: %.80q", table+key, value)
}

// damaged returns the error about a table that cannot be used any more.
func damaged(table, format string, args ...any) error {
	return &client.Error{
		Code: client.CodeValueDamaged, Message: fmt.Sprintf("table %q is damaged: ", table) + fmt.Sprintf(format, args...),
		Fix: "peer table drop " + table + " (deletes it with its events), then restore it from a backup",
	}
}

func (h tableHead) put(table string) client.Step { return putJSON(table+headKey, h) }

// tableKept says what a table keeps, and where it lies, in JSON. Compaction and Keep alone change it. Who appends need
// not know it, so neither waits for the other.
type tableKept struct {
	First int64 `json:"first"`          // position of the first event that is kept
	Gone  int64 `json:"gone"`           // what is not there any more of tableHead.Bytes
	Full  int64 `json:"full"`           // batches before this position are not merged any more
	Moved int64 `json:"moved"`          // and before this one they were moved out of the log
	Age   int64 `json:"age,omitempty"`  // in seconds, see TableKeep
	Size  int64 `json:"size,omitempty"` // see TableKeep
}

// newKept is that of a new table. It is written with the first head. So whoever compacts a table that is deleted meanwhile, and made
// again, finds another version, and changes nothing.
var newKept = tableKept{First: 1, Full: 1, Moved: 1}

func parseKept(table string, value []byte) (tableKept, error) {
	k := newKept
	if len(value) == 0 { // an earlier release has made the table, and nothing was changed since
		return k, nil
	}
	if err := json.Unmarshal(value, &k); err != nil || k.First < 1 || k.Moved > k.Full {
		return k, damagedTable(table, keptKey, value)
	}
	return k, nil
}

func (k tableKept) put(table string) client.Step { return putJSON(table+keptKey, k) }

func putJSON(key string, v any) client.Step {
	value, _ := json.Marshal(v) // all of these types can be encoded
	return client.Step{Do: "put", Key: key, Value: value}
}

// batch is what the key of a batch tells, so that a List suffices to find a position, and to know what may go.
type batch struct {
	key   string
	last  int64 // position of its last event
	count int64 // of its events
	size  int64 // of its value, in bytes
	at    int64 // when it was appended, or the last one of those that were merged, in seconds since 1970
	// merged says that it was made of several ones.
	merged bool
}

func (b batch) first() int64 { return b.last - b.count + 1 }
func (b batch) next() int64  { return b.last + 1 }

// batchesFrom returns the key behind which the batches are that have the event of a position, or later ones.
func batchesFrom(table string, position int64) string {
	return fmt.Sprintf("%s%s%019d", table, eventsKey, position)
}

func (b *batch) name(table string) {
	b.key = fmt.Sprintf("%s-%d-%d-%d", batchesFrom(table, b.last), b.count, b.size, b.at)
	if b.merged {
		b.key += mergedMark
	}
}

// mergedMark ends the key of a batch that was merged.
const mergedMark = "-m"

func parseBatchKey(table, key string) (batch, error) {
	b := batch{key: key}
	numbers, merged := strings.CutSuffix(strings.TrimPrefix(key, table+eventsKey), mergedMark)
	b.merged = merged
	parts := strings.Split(numbers, "-")
	ok := len(parts) == 4
	for i, to := range []*int64{&b.last, &b.count, &b.size, &b.at} {
		if ok {
			var err error
			*to, err = strconv.ParseInt(parts[i], 10, 64)
			ok = err == nil
		}
	}
	b.name(table) // a key that spells its numbers in another way would sort in a wrong place
	if !ok || b.key != key || b.count < 1 || b.first() < 1 || b.next() < 1 {
		return b, &client.Error{Code: client.CodeValueDamaged, Message: fmt.Sprintf("table %q: %q is no key of a table", table, key), Fix: "peer del " + key}
	}
	return b, nil
}

// The value of a batch:
//
//	format (1 byte)   1: the lines as they are, 2: compressed as an S2 block
//	mark (8 bytes)    a random number, by which the one who appended it recognises it
//	count (uvarint)   of the events
//	lines             each event, with a line end behind it
//
// A value that is the byte 3 alone stands for one that was moved: to the same name behind movedKey.
const (
	plainLines = 1
	s2Lines    = 2
	movedLines = 3
	// maxLines bounds the lines of a batch, in bytes.
	maxLines = 8 << 20
)

// packBatch returns the value of a batch.
func packBatch(mark uint64, events [][]byte) []byte {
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

// markOf returns the mark of a batch, or 0 if the value is none.
func markOf(value []byte) uint64 {
	if len(value) < 9 {
		return 0
	}
	return binary.BigEndian.Uint64(value[1:])
}

// parseBatch returns the events of a batch. They may share memory with the value.
func parseBatch(value []byte) ([][]byte, error) {
	bad := func(why string) ([][]byte, error) {
		return nil, &client.Error{Code: client.CodeValueDamaged, Message: "a batch of events is damaged: " + why}
	}
	if len(value) < 10 {
		return bad("it is too short")
	}
	count, n := binary.Uvarint(value[9:])
	if n <= 0 {
		return bad("it has no count")
	}
	lines := value[9+n:]
	switch value[0] {
	case plainLines:
	case s2Lines:
		size, err := s2.DecodedLen(lines)
		if err != nil || size > maxLines {
			return bad("its size is wrong")
		}
		if lines, err = s2.Decode(nil, lines); err != nil {
			return bad(err.Error())
		}
	default:
		return nil, &client.Error{Code: client.CodeNotAvailable, Message: "a batch of events is of a newer release", Fix: "upgrade this peer"}
	}
	if len(lines) == 0 || lines[len(lines)-1] != '\n' || uint64(bytes.Count(lines, []byte{'\n'})) != count {
		return bad("it does not have as many events as it says")
	}
	return bytes.Split(lines[:len(lines)-1], []byte{'\n'}), nil
}

// events returns the events in the value of a batch, which must be as many as its key says.
func (b batch) events(table string, value []byte) ([][]byte, error) {
	events, err := parseBatch(value)
	if err == nil && int64(len(events)) != b.count {
		err = &client.Error{Code: client.CodeValueDamaged, Message: fmt.Sprintf("it has %d events instead of %d", len(events), b.count)}
	}
	if errors.Is(err, client.ErrDamaged) {
		return nil, &client.Error{
			Code: client.CodeValueDamaged, Message: fmt.Sprintf("table %q: %s: %v", table, b.key, err),
			Fix: fmt.Sprintf("peer table read %s --from %d (goes on behind these events)", table, b.next()),
		}
	}
	return events, err
}

const (
	// senderSlots is how many keys hold the senders, and slotSenders how many senders one has. The one that was quiet for
	// longest makes room for a new one.
	senderSlots = 256
	slotSenders = 16
)

// sender is what a table remembers of a sender, in JSON.
type sender struct {
	Name   string `json:"name"`
	Number uint64 `json:"number"` // of its last append
	First  int64  `json:"first"`  // where that is
	Next   int64  `json:"next"`
}

// senders are those of one key, the one that appended last at the end.
type senders []sender

func slotOf(name string) string {
	h := fnv.New32a()
	h.Write([]byte(name))
	return senderKey + fmt.Sprintf("%02x", h.Sum32()%senderSlots)
}

func parseSenders(value []byte) (senders, error) {
	var s senders
	if len(value) == 0 {
		return nil, nil
	}
	if err := json.Unmarshal(value, &s); err != nil {
		return nil, &client.Error{Code: client.CodeValueDamaged, Message: fmt.Sprintf("the senders of a table are damaged: %v", err)}
	}
	return s, nil
}

// find returns what is known of a sender. The zero sender means nothing.
func (s senders) find(name string) sender {
	for _, one := range s {
		if one.Name == name {
			return one
		}
	}
	return sender{}
}

// with returns a copy that has the sender at its end.
func (s senders) with(now sender) senders {
	list := make(senders, 0, len(s)+1)
	for _, one := range s {
		if one.Name != now.Name {
			list = append(list, one)
		}
	}
	list = append(list, now)
	return list[max(0, len(list)-slotSenders):]
}

func (s senders) put(key string) client.Step { return putJSON(key, s) }
