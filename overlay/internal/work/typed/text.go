package typed

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"strconv"
)

// This is the text format of a MapReduce, on which peers of all releases agree. Keys are sorted by their bytes:
//
//	string, []byte   as they are
//	int, int64       8 bytes, big-endian, the first bit inverted, so that negative numbers come first
//	uint64           8 bytes, big-endian
//	all others       JSON
//
// Values are strings and []byte as they are, and JSON otherwise. A key or a value that JSON would change is an error.

// AppendKey appends the encoding of a key.
func AppendKey[K any](b []byte, key K) ([]byte, error) {
	switch k := any(&key).(type) {
	case *string:
		return append(b, *k...), nil
	case *[]byte:
		return append(b, *k...), nil
	case *int:
		return binary.BigEndian.AppendUint64(b, uint64(*k)^1<<63), nil
	case *int64:
		return binary.BigEndian.AppendUint64(b, uint64(*k)^1<<63), nil
	case *uint64:
		return binary.BigEndian.AppendUint64(b, *k), nil
	}
	j, err := writeJSON(key)
	return append(b, j...), err
}

// KeyParserOf returns what reads keys, which then do not refer to the bytes. It is chosen once for many keys, so that reading a number
// allocates nothing.
func KeyParserOf[K any]() func([]byte) (K, error) {
	var parse any
	switch any((*K)(nil)).(type) {
	case *string:
		parse = parseText
	case *[]byte:
		parse = parseBytes
	case *int:
		parse = func(b []byte) (int, error) {
			n, err := parseKey(b)
			return int(n ^ 1<<63), err
		}
	case *int64:
		parse = func(b []byte) (int64, error) {
			n, err := parseKey(b)
			return int64(n ^ 1<<63), err
		}
	case *uint64:
		parse = parseKey
	}
	return parserOr[K](parse)
}

// parseKey reads the 8 bytes of a number.
func parseKey(b []byte) (uint64, error) {
	if len(b) != 8 {
		return 1 << 63, fmt.Errorf("read key %.40q as a number: it has %d bytes", b, len(b))
	}
	return binary.BigEndian.Uint64(b), nil
}

// parserOr returns parse or, if that is nil, what reads JSON.
func parserOr[T any](parse any) func([]byte) (T, error) {
	if parse, ok := parse.(func([]byte) (T, error)); ok {
		return parse
	}
	f := formOf[T]()
	return func(b []byte) (value T, err error) {
		if err = f.checkText(b); err == nil {
			err = f.readJSON(b, &value)
		}
		return value, err
	}
}

func parseText(b []byte) (string, error) { return string(b), nil }

func parseBytes(b []byte) ([]byte, error) { return append([]byte{}, b...), nil }

// AppendValue appends the encoding of a value.
func AppendValue[V any](b []byte, value V) ([]byte, error) {
	switch v := any(&value).(type) {
	case *string:
		return append(b, *v...), nil
	case *[]byte:
		return append(b, *v...), nil
	case *int:
		return strconv.AppendInt(b, int64(*v), 10), nil
	case *int64:
		return strconv.AppendInt(b, *v, 10), nil
	case *float64:
		if size := math.Abs(*v); size == 0 || size >= 1e-6 && size < 1e21 { // JSON writes others with an exponent, or refuses them
			return strconv.AppendFloat(b, *v, 'f', -1, 64), nil
		}
	}
	j, err := writeJSON(value)
	return append(b, j...), err
}

// ParserOf returns what reads values, which then do not refer to the bytes. It is chosen once for many values, so that
// reading a number allocates nothing.
func ParserOf[V any]() func([]byte) (V, error) {
	var parse any
	switch any((*V)(nil)).(type) {
	case *string:
		parse = parseText
	case *[]byte:
		parse = parseBytes
	case *int:
		parse = func(b []byte) (int, error) {
			n, err := parseInt(b)
			return int(n), err
		}
	case *int64:
		parse = parseInt
	case *float64:
		parse = parseFloat
	}
	return parserOr[V](parse)
}

// parseFloat reads a number without an exponent, and others as JSON.
func parseFloat(b []byte) (float64, error) {
	for i, c := range b {
		if (c < '0' || c > '9') && (c != '.' || i == 0) && (c != '-' || i > 0) {
			var f float64
			err := json.Unmarshal(b, &f)
			return f, err
		}
	}
	return strconv.ParseFloat(string(b), 64)
}

// parseInt is strconv.ParseInt without a copy of short numbers.
func parseInt(b []byte) (int64, error) {
	if len(b) > 0 && len(b) < 18 {
		n := int64(0)
		digits := b
		if b[0] == '-' && len(b) > 1 {
			digits = b[1:]
		}
		for _, c := range digits {
			if c < '0' || c > '9' {
				return 0, fmt.Errorf("read value %.40q as a number", b)
			}
			n = n*10 + int64(c-'0')
		}
		if len(digits) < len(b) {
			n = -n
		}
		return n, nil
	}
	return strconv.ParseInt(string(b), 10, 64)
}
