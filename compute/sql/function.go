package sql

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"
)

// Function is a user-defined function. A query calls it by its name in Question.Functions. Called with a text, like words below, it returns a
// list of structs with the fields key and value. Called as total(key, list(value)), it returns one text or null.
//
//	select w.key, count(*) from 'books/*.txt', unnest(words(line)) as t(w) group by w.key
//
// All keys and values are text. The function must be deterministic.
type Function struct {
	// Call runs it for many rows at a time. Input and output have the form of package compute/wasm/batch, with the roles MapRows and
	// ReduceRows. It may be called from several goroutines.
	Call func(ctx context.Context, input []byte) (output []byte, err error)
	// Module has the bytes if it is a WebAssembly module. Peers can answer parts of a query if all its functions are modules.
	Module []byte
}

// modules returns the module of each function. If a function is no module, it returns that function's name instead.
func modules(functions map[string]Function) (all map[string][]byte, other string) {
	if len(functions) == 0 {
		return nil, ""
	}
	all = make(map[string][]byte)
	for _, name := range names(functions) {
		if all[name] = functions[name].Module; len(all[name]) == 0 {
			return nil, name
		}
	}
	return all, ""
}

// The engine's call of a function, and the reply. Bytes bytes follow each.
type (
	call struct {
		Call     int    `json:"call"`
		Function string `json:"function"`
		Bytes    int    `json:"bytes"`
	}
	reply struct {
		Call  int    `json:"call"`
		Bytes int    `json:"bytes"`
		Error string `json:"error,omitempty"`
	}
)

// maxCall bounds the rows that a function gets at a time, in bytes. The engine sends little more than 1 MiB, unless one row is longer.
const maxCall = 1 << 30

// names returns the names of functions, in order.
func names(functions map[string]Function) []string { return slices.Sorted(maps.Keys(functions)) }

// serve runs a function for the engine, while that waits for it.
func (c *child) serve(ctx context.Context, line []byte) error {
	var ask call
	if err := json.Unmarshal(line, &ask); err != nil || ask.Bytes < 0 || ask.Bytes > maxCall {
		_ = c.Kill() // it would wait for ever
		return errors.Join(errors.New("the engine's call of a function is damaged"), err)
	}
	c.limit.N = int64(ask.Bytes) + maxAnswer
	input := make([]byte, ask.Bytes)
	if _, err := io.ReadFull(c.out, input); err != nil {
		return err
	}
	c.calls.Go(func() {
		var output []byte
		err := errors.New("it is not there")
		if f := c.functions[ask.Function]; f.Call != nil {
			output, err = f.Call(ctx, input)
		}
		r := reply{Call: ask.Call, Bytes: len(output)}
		if err != nil {
			r.Bytes, r.Error, output = 0, err.Error(), nil
		}
		line, err := json.Marshal(r)
		if err != nil {
			return // cannot happen for numbers and a string
		}
		c.sending.Lock()
		defer c.sending.Unlock()
		_, _ = c.In.Write(append(append(line, '\n'), output...)) // if the process has ended, reading tells why
	})
	return nil
}
