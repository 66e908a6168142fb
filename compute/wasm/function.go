package wasm

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/compute/wasm/batch"
)

// Function makes a map, combine or reduce function of a module. It gathers records and calls the module with many of
// them at a time, as package batch describes; so what it emits comes later, and the rest with Flush.
//
//	words := wasm.NewFunction(batch.Map, func(input []byte) (wasm.Result, error) {
//		return pool.Run(ctx, wasm.Request{Module: module, Input: input, Limits: limits})
//	})
//	for ... {
//		err := words.Map(line, emit)
//	}
//	err := words.Flush(emit)
//
// Of one that combines, Reduce and Flush are the Combine and Flush of [shuffle.Options]. Of one that reduces, Reduce is what
// [shuffle.Merge] calls, and Flush comes after that. An error names the record or key at which the module fails. A Function
// belongs to one goroutine.
type Function struct {
	// SetAside, if not nil, gets each record at which a map module fails, and the other records go on. number counts all records, from 0.
	SetAside func(number int, record []byte, err error) error

	done  int // records before those of input
	role  batch.Role
	run   func(input []byte) (Result, error)
	input []byte // the role, and the records so far
	ends  []int  // of each record in input
	// size is how long an input gets, in bytes, before the module is called.
	size int
}

// functionInput is how many bytes of records a module is called with, unless a single one is longer. So the 0.2 ms
// that a call costs are little beside the work, and the output has room within the usual limit.
const functionInput = 1 << 20

// NewFunction returns a Function that calls run with each input. Run may change what it does with the log; Function needs
// its end for errors.
func NewFunction(role batch.Role, run func(input []byte) (Result, error)) *Function {
	return &Function{role: role, run: run, input: []byte{byte(role)}, size: functionInput}
}

// Map adds a record.
func (f *Function) Map(record []byte, emit shuffle.Emit) error {
	f.input = batch.AppendRecord(f.input, record)
	return f.end(emit)
}

// Reduce adds a key with its values. A module that combines may be called several times for one key. One that reduces
// gets all values at a time, so a key may have no more than [MaxInput] bytes of them.
func (f *Function) Reduce(key []byte, values iter.Seq[[]byte], emit shuffle.Emit) error {
	f.input = batch.AppendKey(f.input, key)
	for value := range values {
		f.input = batch.AppendValue(f.input, value)
		if len(f.input) < f.size {
			continue
		}
		if f.role == batch.Combine {
			f.input = batch.EndKey(f.input)
			f.ends = append(f.ends, len(f.input))
		}
		if err := f.Flush(emit); err != nil {
			return err
		}
		if f.role == batch.Combine {
			f.input = batch.AppendKey(f.input, key)
		}
		if len(f.input) >= MaxInput {
			return shuffle.NewFuncError(key, fmt.Errorf("it has more than %d MiB of values, which a module cannot take: a combine function would make them fewer", MaxInput>>20))
		}
	}
	f.input = batch.EndKey(f.input)
	return f.end(emit)
}

// end ends a record, and calls the module if there are enough.
func (f *Function) end(emit shuffle.Emit) error {
	f.ends = append(f.ends, len(f.input))
	if len(f.input) < f.size {
		return nil
	}
	return f.Flush(emit)
}

// Flush calls the module with the records that are left.
func (f *Function) Flush(emit shuffle.Emit) error {
	if len(f.ends) == 0 {
		return nil
	}
	err := f.call(1, f.ends, emit)
	rest := copy(f.input[1:], f.input[f.ends[len(f.ends)-1]:]) // of a key that is not complete
	f.input, f.ends, f.done = f.input[:1+rest], f.ends[:0], f.done+len(f.ends)
	return err
}

// call calls the module with the records from begin on. If that fails, it looks for the record that is to blame.
func (f *Function) call(begin int, ends []int, emit shuffle.Emit) error {
	end := ends[len(ends)-1]
	before := f.input[begin-1]
	f.input[begin-1] = byte(f.role)
	result, err := f.run(f.input[begin-1 : end])
	f.input[begin-1] = before
	if err == nil {
		return f.emit(result.Output, f.input[begin:end], emit)
	}
	var failure *Error
	if !errors.As(err, &failure) {
		return err
	}
	if fatal(failure.Kind) {
		return err
	}
	if half := len(ends) / 2; half > 0 {
		if err := f.call(begin, ends[:half], emit); err != nil {
			return err
		}
		return f.call(ends[half-1], ends[half:], emit)
	}
	first := batch.NewReader(f.input[begin:end]).Bytes()
	err = fmt.Errorf("%w%s", err, reason(result.Log))
	if f.role == batch.Map && f.SetAside != nil {
		at, _ := slices.BinarySearch(f.ends, end)
		return f.SetAside(f.done+at, first, err)
	}
	if f.role == batch.Map {
		return fmt.Errorf("record %.64q: %w", first, err)
	}
	return shuffle.NewFuncError(first, err)
}

// reason returns what a module has logged about its end: the first line of a panic, or else the last line.
func reason(log []byte) string {
	log = bytes.TrimSpace(log)
	if i := bytes.Index(log, []byte("panic: ")); i >= 0 {
		log, _, _ = bytes.Cut(log[i:], []byte("\n"))
	}
	if log = log[bytes.LastIndexByte(log, '\n')+1:]; len(log) == 0 {
		return ""
	}
	return fmt.Sprintf(": %.500s", log)
}

// emit passes on what the module has put out for some records.
func (f *Function) emit(output, records []byte, emit shuffle.Emit) error {
	out, in := batch.NewReader(output), batch.NewReader(records)
	var present []byte // key of the input at which the output is
	begun := false
	for out.More() {
		key, value := out.Bytes(), out.Bytes()
		if out.Err() != nil {
			break
		}
		for f.role == batch.Combine && (!begun || !bytes.Equal(key, present)) {
			if !in.More() {
				return fmt.Errorf("the combine function emits key %.64q, which it was not called with, or not in this order", key)
			}
			present, begun = in.Bytes(), true
			for range in.Values() {
			}
		}
		if err := emit(key, value); err != nil {
			return err
		}
	}
	if out.Err() != nil {
		return fmt.Errorf("the module does not put out keyed values: %w", out.Err())
	}
	return nil
}
