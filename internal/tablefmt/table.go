package tablefmt

import (
	"encoding/json"
	"errors"
	"fmt"
)

// The keys of a table. Each follows the table's name.
const (
	HeadKey   = "/head"
	KeptKey   = "/kept"
	EventsKey = "/e/"
	SenderKey = "/sender/"
	TurnKey   = "/turn"
	// MovedKey begins the keys of batches that were moved out of the log. They form a namespace of their own.
	MovedKey = ".events/"
	// MadeKey is the only key of a materialised table, and RowsKey begins the keys of its rows.
	MadeKey = "/made"
	RowsKey = ".rows/"
)

// ErrNewer says that a newer release has written a value. All other errors of this package mean damage.
var ErrNewer = errors.New("a newer release has written it")

// HeadFormat is the format of a table. Raising it keeps earlier releases from appending.
const HeadFormat = 1

// Head is the end of a table, stored as JSON. Only appends change it.
type Head struct {
	Format int   `json:"format"`
	Next   int64 `json:"next"`   // position of the next event
	Bytes  int64 `json:"bytes"`  // of all batches that were ever appended
	Weight int64 `json:"weight"` // of those batches: an estimate of the work for compaction
	// ID is random, and Sum is the checksum of the events since it was drawn. A reader checks its cached copy of the table with
	// them. An append by an earlier release drops both, and the next append by this one draws a new ID.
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

// Kept is a table's retention and the progress of its compaction, stored as JSON. Only compaction and Keep change it. Appends
// do not read it, so they never conflict with compaction.
type Kept struct {
	First int64 `json:"first"`          // position of the first event that is kept
	Gone  int64 `json:"gone"`           // how much of Head.Bytes was deleted or saved by merging
	Full  int64 `json:"full"`           // batches before this position are not merged any more
	Moved int64 `json:"moved"`          // batches before this position were moved out of the log
	Age   int64 `json:"age,omitempty"`  // in seconds, see client.TableKeep
	Size  int64 `json:"size,omitempty"` // see client.TableKeep
}

// NewKept is written with a new table's first head. So a compaction that began before the table was dropped and created again
// finds another version, and changes nothing.
var NewKept = Kept{First: 1, Full: 1, Moved: 1}

// ParseKept reads the value of KeptKey, which may be missing.
func ParseKept(value []byte) (Kept, error) {
	k := NewKept
	if len(value) == 0 { // an earlier release created the table, and never wrote this key
		return k, nil
	}
	if err := json.Unmarshal(value, &k); err != nil || k.First < 1 || k.Moved > k.Full {
		return k, malformed(value)
	}
	return k, nil
}

// The formats of the value of MadeKey.
const (
	MadeFormat  = 1
	SavedFormat = 2 // it has Files, and its Key has no value
)

// Made says where the rows of a materialised table are. The value of MadeKey is JSON with these fields, and those of
// client.MadeTable.
type Made struct {
	Format int      `json:"format"`
	Key    string   `json:"key"`           // the rows, as a Parquet file
	Kept   []string `json:"kept"`          // keys of the results of the query's parts
	Old    []string `json:"old,omitempty"` // keys that only the previous version needs
	Files  []struct {
		Key string `json:"key"`
	} `json:"files,omitempty"` // the rows of a saved dataset, as Parquet files
}

// RowKeys returns the keys that have the rows.
func (m Made) RowKeys() (keys []string) {
	if len(m.Files) == 0 {
		return []string{m.Key}
	}
	for _, f := range m.Files {
		keys = append(keys, f.Key)
	}
	return keys
}

// ParseMade reads the value of MadeKey.
func ParseMade(value []byte) (m Made, err error) {
	if err := json.Unmarshal(value, &m); err != nil || m.Format < 1 || m.Key == "" {
		return m, malformed(value)
	}
	if m.Format > SavedFormat {
		return m, ErrNewer
	}
	return m, nil
}
