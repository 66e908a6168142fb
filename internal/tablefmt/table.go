package tablefmt

import (
	"encoding/json"
	"errors"
	"fmt"
)

// The keys of a table, behind its name.
const (
	HeadKey   = "/head"
	KeptKey   = "/kept"
	EventsKey = "/e/"
	SenderKey = "/sender/"
	TurnKey   = "/turn"
	// MovedKey begins the keys of batches that were moved out of the log. It is a namespace of its own.
	MovedKey = ".events/"
	// MadeKey is the only key of a table that a query has made, and RowsKey begins the keys of its rows.
	MadeKey = "/made"
	RowsKey = ".rows/"
)

// ErrNewer says that a newer release has written a value. All other errors of this package mean damage.
var ErrNewer = errors.New("a newer release has written it")

// HeadFormat is the format of a table. It changes when an earlier release must not append any more.
const HeadFormat = 1

// Head is the end of a table, in JSON. Appends alone change it.
type Head struct {
	Format int   `json:"format"`
	Next   int64 `json:"next"`   // position of the next event that comes
	Bytes  int64 `json:"bytes"`  // of all batches that were ever appended
	Weight int64 `json:"weight"` // of them: a measure of the work that they leave for compaction
	// Sum is the checksum of the events since ID was drawn at random. By these a reader proves that its copy of the table is still
	// right. An append by an earlier release drops both, and the next append by this one draws a new ID.
	ID  uint64   `json:"id,omitempty"`
	Sum EventSum `json:"sum,omitempty"`
}

// ParseHead reads the value of HeadKey.
func ParseHead(value []byte) (h Head, err error) {
	if err := json.Unmarshal(value, &h); err != nil || h.Format < 1 || h.Next < 1 || h.Bytes < 0 {
		return h, malformed(value)
	}
	if h.Format > HeadFormat {
		return h, ErrNewer
	}
	return h, nil
}

func malformed(value []byte) error {
	return fmt.Errorf("its value is not what a table has there: %.80q", value)
}

// Kept says what a table keeps, and where it lies, in JSON. Compaction and Keep alone change it. Who appends need
// not know it, so neither waits for the other.
type Kept struct {
	First int64 `json:"first"`          // position of the first event that is kept
	Gone  int64 `json:"gone"`           // what is not there any more of Head.Bytes
	Full  int64 `json:"full"`           // batches before this position are not merged any more
	Moved int64 `json:"moved"`          // and before this one they were moved out of the log
	Age   int64 `json:"age,omitempty"`  // in seconds, see client.TableKeep
	Size  int64 `json:"size,omitempty"` // see client.TableKeep
}

// NewKept is that of a new table. It is written with the first head. So whoever compacts a table that is deleted meanwhile, and made
// again, finds another version, and changes nothing.
var NewKept = Kept{First: 1, Full: 1, Moved: 1}

// ParseKept reads the value of KeptKey, which may be missing.
func ParseKept(value []byte) (Kept, error) {
	k := NewKept
	if len(value) == 0 { // an earlier release has made the table, and nothing was changed since
		return k, nil
	}
	if err := json.Unmarshal(value, &k); err != nil || k.First < 1 || k.Moved > k.Full {
		return k, malformed(value)
	}
	return k, nil
}

// MadeFormat is the format of the value of MadeKey.
const MadeFormat = 1

// Made says where the rows are of a table that a query has made. The value of MadeKey has these fields in JSON, and those of
// client.MadeTable.
type Made struct {
	Format int      `json:"format"`
	Key    string   `json:"key"`           // the rows, as a Parquet file
	Kept   []string `json:"kept"`          // keys with the answers of parts of the query
	Old    []string `json:"old,omitempty"` // keys of the version before that this one does not need
}

// ParseMade reads the value of MadeKey.
func ParseMade(value []byte) (m Made, err error) {
	if err := json.Unmarshal(value, &m); err != nil || m.Format < 1 || m.Key == "" {
		return m, malformed(value)
	}
	if m.Format > MadeFormat {
		return m, ErrNewer
	}
	return m, nil
}
