package httpapi

import (
	"errors"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// recordsAtOnce is how many values of a listing are read at the same time.
	recordsAtOnce = 8
	// recordBytes is from how many bytes of values on a page is full.
	recordBytes = 8 << 20
)

// recordDoc is a key of a listing with its value.
type recordDoc struct {
	Key     string    `json:"key"`
	Version string    `json:"version,omitempty"`
	Value   []byte    `json:"value"`
	Expires time.Time `json:"expires,omitzero"`
	// Omitted says why Value is null: the value is "large", or it has a "binary-key", which no call can name.
	Omitted string `json:"omitted,omitempty"`
}

// readRecords reads the values of the first keys, until a page is full. It returns how many keys it has read, and leaves out
// those that were deleted meanwhile.
func (r request) readRecords(keys []string) (records []recordDoc, read int, err error) {
	records, size := []recordDoc{}, 0
	for batch := range slices.Chunk(keys, recordsAtOnce) {
		var wg sync.WaitGroup
		var got [recordsAtOnce]client.Record
		var errs [recordsAtOnce]error
		for i, key := range batch {
			wg.Go(func() { got[i], errs[i] = r.api.calls.Get(r.Context(), key) })
		}
		wg.Wait()
		for i, key := range batch {
			switch err := errs[i]; {
			case err == nil:
				records = append(records, recordDoc{Key: key, Version: got[i].Version, Value: orEmpty(got[i].Value), Expires: got[i].Expires})
				size += len(got[i].Value)
			case !utf8.ValidString(key):
				records = append(records, recordDoc{Key: key, Omitted: "binary-key"})
			case errors.Is(err, client.ErrTooLarge):
				records = append(records, recordDoc{Key: key, Omitted: "large"})
			case !errors.Is(err, client.ErrNotFound):
				return nil, 0, err
			}
		}
		if read += len(batch); size >= recordBytes {
			break
		}
	}
	return records, read, nil
}
