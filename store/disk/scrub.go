package disk

import (
	"encoding/hex"
	"errors"
	"strings"

	"github.com/chorus-net/chorus/store"
)

// Scrubbed is what one step of a scrub has read.
type Scrubbed struct {
	// Next is the cursor for the next step. It is empty after the last key, and stays valid across restarts.
	Next string
	// Values counts the records and other values that were read, and Bytes their sizes, about as Totals does.
	Values, Bytes int64
	// Cost is Bytes with an allowance for each key, which takes time however small its value is.
	Cost int64
	// Damaged has each record, promise and plain value that fails its checksum, as DoubtOf returns it.
	Damaged []Doubt
	// Own has the engine's keys of damaged states of shards and named values.
	Own []string
}

// scrubKeyCost is the allowance of Scrubbed.Cost, in bytes.
const scrubKeyCost = 256

// Scrub reads and checks the values of all spaces from a cursor on, until the step's Cost has reached limit. The first cursor
// is "". It reads the files and not the cache of records, from which it drops what is damaged. It changes nothing else.
//
// After an error the step can be repeated. ErrChecking means that the walk met a damaged table. The store
// mends that, see Doubts. CheckFiles covers what no walk reads.
func (s *Store) Scrub(cursor string, limit int64) (step Scrubbed, err error) {
	err = s.read(func(e engine) error {
		var records opener
		var failed error
		err := e.walk("/", cursor, func(k []byte, value func() ([]byte, error)) bool {
			key := string(k)
			if step.Cost >= max(limit, 1) {
				step.Next = key
				return false
			}
			b, err := value()
			size, intact := 0, false
			if err == nil {
				size, intact = checkValue(&records, key, b)
			} else if errors.Is(err, errUnopened) || errors.Is(err, ErrChecking) || !errors.Is(s.classify(err), ErrCorrupt) {
				failed = err
				return false
			}
			step.Values, step.Bytes, step.Cost = step.Values+1, step.Bytes+int64(size), step.Cost+int64(size)+scrubKeyCost
			if intact {
				return true
			}
			s.cache.forget(key)
			s.damage.Add(1)
			if d, ok := doubtAt(key); ok {
				step.Damaged = append(step.Damaged, d)
			} else {
				step.Own = append(step.Own, key)
			}
			return true
		})
		return errors.Join(err, failed)
	})
	if err != nil {
		return Scrubbed{}, err
	}
	return step, nil
}

// IsDamaged reports whether a value that Scrub has found damaged still fails its checksum. One that is gone does not.
func (s *Store) IsDamaged(d Doubt) (damaged bool, err error) {
	key := string(appendHex(append(appendShard(nil, "/"+string(d.Space)+"/", d.Shard), '/'), d.From))
	err = s.read(func(e engine) error {
		_, err := e.view(key, func(b []byte) error {
			_, intact := checkValue(new(opener), key, b)
			damaged = !intact
			return nil
		})
		return err
	})
	if errors.Is(err, ErrCorrupt) {
		return true, nil
	}
	return damaged, err
}

// Replaced returns how many damaged records writes have replaced since the store was opened.
func (s *Store) Replaced() int64 { return s.replaced.Load() }

// checkValue reports whether the value at a key of the engine is intact, and returns its size.
func checkValue(records *opener, key string, b []byte) (size int, intact bool) {
	switch key[:min(len(key), len(recordSpace))] {
	case recordSpace:
		_, full, bad := recordName(key)
		v, err := records.open(key, b)
		if err != nil || bad != nil {
			return len(b), false
		}
		return len(v.Raw()), v.Is(store.SplitKey(full))
	case promiseSpace, plainSpace, stateSpace, metaSpace, doubtSpace:
		_, err := unseal(b)
		return len(b), err == nil
	}
	return len(b), true // Open checks the store's own values
}

// doubtAt returns the doubt about a key of the engine, if that is in one of the spaces of a shard.
func doubtAt(key string) (d Doubt, ok bool) {
	for _, space := range []string{recordSpace, promiseSpace, plainSpace} {
		if !strings.HasPrefix(key, space) || len(key) <= shardHead {
			continue
		}
		shard, err := shardOf(space, key)
		name, bad := hex.DecodeString(key[shardHead+1:])
		return DoubtOf(shard, Space(space[1]), string(name)), err == nil && bad == nil
	}
	return Doubt{}, false
}
