package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/duckdb/duckdb-go/v2"
)

// The roles of package compute/wasm/batch in which peer runs a function.
const (
	mapRows    = 'M' // each row is a text
	reduceRows = 'R' // each row is a key and a list of values
)

// callBytes is the input size at which a call is sent to peer. The last row may exceed it.
const callBytes = 1 << 20

// peerFunction is a function that peer runs, in one of its roles.
type peerFunction struct {
	name string
	role byte
	link *link
}

var _ duckdb.ScalarFunc = (*peerFunction)(nil)

// addFunctions registers peer's functions with DuckDB, each with two signatures. One maps a text to a list of key-value pairs. The other
// reduces a key and a list of values to one value.
func (e *engine) addFunctions() error {
	if len(e.ask.Functions) == 0 {
		return nil
	}
	ctx := context.Background()
	c, err := e.db.Conn(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	for _, f := range e.ask.Functions {
		taken := false
		if err := c.QueryRowContext(ctx, `select exists (from duckdb_functions() where lower(function_name) = lower($1))
			or exists (from duckdb_keywords() where keyword_name = lower($1) and keyword_category <> 'unreserved')`, f).Scan(&taken); err != nil {
			return err
		}
		if taken {
			return &failure{fmt.Sprintf("SQL has the word %s already, so your function needs another name", f), "question"}
		}
		if err := duckdb.RegisterScalarUDFSet(c, f, &peerFunction{f, mapRows, e.link}, &peerFunction{f, reduceRows, e.link}); err != nil {
			return fmt.Errorf("add the function %s: %w", f, err)
		}
	}
	return nil
}

// runs reports whether peer runs a function. SQL names are case-insensitive.
func (e *engine) runs(function string) bool {
	return slices.ContainsFunc(e.ask.Functions, func(f string) bool { return strings.EqualFold(f, function) })
}

// Config implements duckdb.ScalarFunc.
func (f *peerFunction) Config() duckdb.ScalarFuncConfig {
	text, err := duckdb.NewTypeInfo(duckdb.TYPE_VARCHAR)
	key, wrongKey := duckdb.NewStructEntry(text, "key")
	value, wrongValue := duckdb.NewStructEntry(text, "value")
	pair, wrongPair := duckdb.NewStructInfo(key, value)
	pairs, wrongPairs := duckdb.NewListInfo(pair)
	texts, wrongTexts := duckdb.NewListInfo(text)
	if err := errors.Join(err, wrongKey, wrongValue, wrongPair, wrongPairs, wrongTexts); err != nil {
		panic(err) // these types are always there
	}
	if f.role == mapRows {
		return duckdb.ScalarFuncConfig{InputTypeInfos: []duckdb.TypeInfo{text}, ResultTypeInfo: pairs}
	}
	return duckdb.ScalarFuncConfig{InputTypeInfos: []duckdb.TypeInfo{text, texts}, ResultTypeInfo: text}
}

// Executor implements duckdb.ScalarFunc.
func (f *peerFunction) Executor() duckdb.ScalarFuncExecutor {
	return duckdb.ScalarFuncExecutor{ChunkContextExecutor: func(_ context.Context, chunk *duckdb.ChunkIteratorState) error {
		err := f.run(chunk)
		if err != nil {
			f.link.blame(f.name, err)
		}
		return err
	}}
}

// run computes the function for a chunk of rows. A row with a null argument has a null result.
func (f *peerFunction) run(chunk *duckdb.ChunkIteratorState) error {
	out, err := f.ask(chunk)
	if err != nil {
		return err
	}
	for row, err := range chunk.Rows() {
		if err != nil {
			return err
		}
		pairs := []any{}
		for !out.end() {
			key, value := out.text(), out.text()
			if out.wrong != nil {
				return out.wrong
			}
			pairs = append(pairs, map[string]any{"key": key, "value": value})
		}
		var result any = pairs
		if f.role == reduceRows {
			if len(pairs) > 1 {
				return fmt.Errorf("it emits %d values for the key %.64q, and a query takes one: join them to one text", len(pairs), *row.GetValuePtr(0))
			}
			result = nil
			for _, p := range pairs {
				result = p.(map[string]any)["value"]
			}
		}
		if err := row.SetResult(result); err != nil {
			return err
		}
	}
	return nil
}

// ask sends a chunk of rows to peer, and returns the function's output.
func (f *peerFunction) ask(chunk *duckdb.ChunkIteratorState) (*output, error) {
	out, input := &output{}, []byte{f.role}
	flush := func() error {
		if len(input) == 1 {
			return nil
		}
		more, err := f.link.call(f.name, input)
		out.rest, input = append(out.rest, more...), input[:1]
		return err
	}
	for row, err := range chunk.Rows() {
		if err != nil {
			return nil, err
		}
		text, _ := (*row.GetValuePtr(0)).(string)
		input = append(binary.AppendUvarint(input, uint64(len(text))), text...)
		if f.role == reduceRows {
			values, _ := (*row.GetValuePtr(1)).([]any)
			for _, v := range values {
				if v, ok := v.(string); ok { // missing values are left out, as by the aggregates of SQL
					input = append(binary.AppendUvarint(input, uint64(len(v))+1), v...)
				}
			}
			input = append(input, 0)
		}
		if len(input) >= callBytes {
			if err := flush(); err != nil {
				return nil, err
			}
		}
	}
	return out, flush()
}

// output is what a function has put out for some rows.
type output struct {
	rest  []byte
	wrong error
}

// end reports whether the current row's output ends here. If so, it skips the end marker.
func (o *output) end() bool {
	if len(o.rest) < 2 || o.rest[0] != 0x80 || o.rest[1] != 0 {
		return false
	}
	o.rest = o.rest[2:]
	return true
}

// text reads a key or a value.
func (o *output) text() string {
	size, n := binary.Uvarint(o.rest)
	if o.wrong != nil || n <= 0 || size > uint64(len(o.rest)-n) {
		o.wrong = errors.New("it does not put out keyed values")
		return ""
	}
	text := o.rest[n : n+int(size)]
	o.rest = o.rest[n+int(size):]
	if !utf8.Valid(text) {
		o.wrong = fmt.Errorf("it emits %.64q, which is no text in UTF-8", text)
	}
	return string(text)
}
