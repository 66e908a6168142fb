package wasm

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/compute/wasm/batch"
)

// Rows calls the map or reduce function of a module for SQL queries, which need to know what it emits for each row. It may be
// used from any goroutine.
type Rows struct {
	run    func(context.Context, Request) (Result, error)
	module Request
	// single means that the module does not tell where the output of a row ends, so that it gets one at a time.
	single atomic.Bool
}

// rowLimits are those of each call, at all peers: a query has the same answer wherever its parts run.
var rowLimits = Limits{Time: 10 * time.Second, Memory: 256 << 20, Output: 64 << 20}

// NewRows returns a Rows for the module that a request names. It is run by [Pool.Run], or a function like it.
func NewRows(run func(context.Context, Request) (Result, error), module Request) *Rows {
	module.Limits = rowLimits
	return &Rows{run: run, module: module}
}

func (r *Rows) call(ctx context.Context, input []byte) (Result, error) {
	request := r.module
	request.Input = input
	return r.run(ctx, request)
}

// Call returns the output for an input of batch.MapRows or batch.ReduceRows. An error names the record or key at which the module fails.
func (r *Rows) Call(ctx context.Context, input []byte) ([]byte, error) {
	if len(input) == 0 {
		return nil, batch.ErrMalformed
	}
	role := batch.Role(input[0])
	ends, err := rowsOf(role, input[1:])
	if err != nil {
		return nil, err
	}
	refused := false
	if !r.single.Load() {
		result, err := r.call(ctx, input)
		if err == nil && ended(result.Output) == len(ends) {
			return result.Output, nil
		}
		var failure *Error
		if err != nil && (!errors.As(err, &failure) || fatal(failure.Kind)) {
			return nil, err
		}
		refused = err == nil || failure.Kind == KindExit
	}
	// One row at a time finds the one to blame, if there is any.
	var out []byte
	one := []byte{byte(role.One())}
	begin := 1
	for _, end := range ends {
		row := input[begin : 1+end]
		begin = 1 + end
		one = append(one[:1], row...)
		result, err := r.call(ctx, one)
		if err != nil {
			var failure *Error
			if !errors.As(err, &failure) || fatal(failure.Kind) {
				return nil, err
			}
			what := "record"
			if role == batch.ReduceRows {
				what = "key"
			}
			return nil, fmt.Errorf("%s %.64q: %w%s", what, batch.NewReader(row).Bytes(), err, reason(result.Log))
		}
		if ended(result.Output) != 0 {
			return nil, errNoPairs
		}
		out = batch.EndRow(append(out, result.Output...))
	}
	if refused {
		r.single.Store(true)
	}
	return out, nil
}

var errNoPairs = fmt.Errorf("the module does not put out keyed values: %w", batch.ErrMalformed)

// rowsOf returns where each record or key of an input ends.
func rowsOf(role batch.Role, input []byte) (ends []int, err error) {
	in := batch.NewReader(input)
	for in.More() {
		in.Bytes()
		if role == batch.ReduceRows {
			for range in.Values() {
			}
		}
		ends = append(ends, len(input)-in.Rest())
	}
	return ends, in.Err()
}

// ended returns how many rows have an end in an output, or -1 if it is malformed.
func ended(output []byte) (rows int) {
	for out := batch.NewReader(output); out.More(); {
		if out.EndRow() {
			rows++
			continue
		}
		out.Bytes()
		out.Bytes()
		if out.Err() != nil {
			return -1
		}
	}
	return rows
}

// fatal reports whether a module fails whatever its input is.
func fatal(k Kind) bool {
	return k == KindCrashed || k == KindLimits || k == KindModule || k == KindSpawn
}
