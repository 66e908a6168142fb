package main

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"math"
	"os"
)

// jsonMark prefixes a string that holds a JSON value, until repairJSON unwraps it. It is random, so no cell contains it.
var jsonMark = rand.Text()

// hasNonFinite reports whether a file has the words that DuckDB writes for NaN and infinity. Most have not, and need no rewriting.
func hasNonFinite(path string) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	buffer := make([]byte, 256<<10)
	for at := int64(0); ; at += int64(len(buffer) - len("Infinity")) { // a word may lie across the end
		n, err := f.ReadAt(buffer, at)
		switch {
		case bytes.Contains(buffer[:n], []byte("NaN")), bytes.Contains(buffer[:n], []byte("Infinity")):
			return true, nil
		case errors.Is(err, io.EOF):
			return false, nil
		case err != nil:
			return false, err
		}
	}
}

// repairJSON rewrites a file of JSON Lines that DuckDB wrote, so that it follows RFC 8259: see appendRepaired.
func repairJSON(path string) error {
	from, err := os.Open(path)
	if err != nil {
		return err
	}
	defer from.Close()
	to, err := os.Create(path + ".mended")
	if err != nil {
		return explain(err)
	}
	in, out := bufio.NewScanner(from), bufio.NewWriterSize(to, 256<<10)
	in.Buffer(make([]byte, 256<<10), math.MaxInt)
	var line []byte
	for err == nil && in.Scan() {
		line = append(appendRepaired(line[:0], in.Bytes()), '\n')
		_, err = out.Write(line)
	}
	if err := errors.Join(in.Err(), out.Flush(), to.Close()); err != nil {
		return explain(err)
	}
	return os.Rename(to.Name(), path)
}

// appendRepaired appends DuckDB's JSON as valid JSON. NaN, Infinity and -Infinity become strings, and .5 becomes 0.5. A string that starts
// with jsonMark becomes the value that it holds.
func appendRepaired(to, text []byte) []byte {
	for len(text) > 0 {
		n := 1
		switch c := text[0]; {
		case c == '"':
			for n < len(text) && text[n] != '"' {
				if text[n] == '\\' {
					n++
				}
				n++
			}
			n = min(n+1, len(text))
			to = appendString(to, text[:n])
		case endsWord(c):
			to = append(to, c)
		default:
			for n < len(text) && !endsWord(text[n]) {
				n++
			}
			to = appendWord(to, text[:n])
		}
		text = text[n:]
	}
	return to
}

// endsWord reports whether a byte cannot be part of a number or of a word such as null.
func endsWord(c byte) bool {
	return c <= ' ' || c == ',' || c == ':' || c == '[' || c == ']' || c == '{' || c == '}' || c == '"'
}

// appendWord appends a number or a word.
func appendWord(to, word []byte) []byte {
	rest, negative := bytes.CutPrefix(word, []byte("-"))
	sign := string(word[:len(word)-len(rest)])
	switch {
	case len(rest) == 0 || rest[0] >= '0' && rest[0] <= '9':
	case rest[0] == '.':
		return append(append(to, sign+"0"...), rest...)
	case bytes.EqualFold(rest, []byte("nan")):
		return append(to, `"NaN"`...)
	case bytes.EqualFold(rest, []byte("inf")), bytes.EqualFold(rest, []byte("infinity")):
		if negative {
			return append(to, `"-Infinity"`...)
		}
		return append(to, `"Infinity"`...)
	}
	return append(to, word...)
}

// appendString appends a string with its quotes, or the value that it holds. A value that is no JSON stays a string: a Parquet file
// can call any text JSON.
func appendString(to, quoted []byte) []byte {
	if !bytes.HasPrefix(quoted[1:], []byte(jsonMark)) {
		return append(to, quoted...)
	}
	plain := append([]byte{'"'}, quoted[1+len(jsonMark):]...)
	var held string
	out := bytes.NewBuffer(to)
	if json.Unmarshal(plain, &held) != nil || json.Compact(out, appendRepaired(nil, []byte(held))) != nil {
		return append(to, plain...)
	}
	return out.Bytes()
}
