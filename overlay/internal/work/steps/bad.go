package steps

import (
	"encoding/json"
	"iter"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/overlay/client"
)

// A record that is set aside becomes a row with a key of its own, which the user's functions never see. So it reaches the caller
// exactly once, whichever tasks run again, and a durable run keeps it.

// badParams is a part of the parameters of a MapReduce, as JSON. Only variants of functions get it, since older peers would ignore it.
type badParams struct {
	SkipBad bool `json:"skip_bad,omitempty"`
}

// SkipsBad reports whether the parameters of a task ask for bad records to be set aside.
func SkipsBad(params []byte) bool {
	var p badParams
	return json.Unmarshal(params, &p) == nil && p.SkipBad
}

// SetAside emits a record at which a map function has failed.
func SetAside(emit shuffle.Emit, input string, record shuffle.Record, why error) error {
	row := (&client.BadRecord{Input: input, Offset: record.Offset, Data: record.Data, Reason: why.Error()}).Row()
	return emit(row.Key, row.Value)
}

// PassBad lets the records that were set aside pass the combine and the reduce function.
func (f *Functions) PassBad() {
	f.Combine, f.Reduce = passingBad(f.Combine, f.FlushCombine), passingBad(f.Reduce, nil)
}

// passingBad wraps a function. flush, unless nil, emits what the function holds of earlier keys.
func passingBad(reduce shuffle.Reducer, flush func(shuffle.Emit) error) shuffle.Reducer {
	if reduce == nil {
		return nil
	}
	return func(key []byte, values iter.Seq[[]byte], emit shuffle.Emit) error {
		if !(client.MapReduceRow{Key: key}).IsBad() {
			return reduce(key, values, emit)
		}
		if flush != nil {
			if err := flush(emit); err != nil {
				return err
			}
		}
		for value := range values {
			if err := emit(key, value); err != nil {
				return err
			}
		}
		return nil
	}
}
