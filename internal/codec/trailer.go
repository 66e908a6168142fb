package codec

import (
	"bytes"
	"encoding/binary"
)

// trailerMark ends bytes that have a trailer. No UTF-8 and no JSON ends like it. Its last byte is the version of the format.
const trailerMark = "\xffchorus\xfe\x01"

// AppendTrailer joins two forms of one value, such as its JSON and its exact encoding: b, a 0, the trailer, its length in four bytes, and
// a mark. A reader of JSON that knows no trailers returns an error for the result.
func AppendTrailer(b, trailer []byte) []byte {
	b = append(append(b, 0), trailer...)
	return append(binary.BigEndian.AppendUint32(b, uint32(len(trailer))), trailerMark...)
}

// CutTrailer divides what AppendTrailer joined. It returns other bytes whole, and false.
func CutTrailer(b []byte) (front, trailer []byte, ok bool) {
	rest, ok := bytes.CutSuffix(b, []byte(trailerMark))
	if !ok || len(rest) < 5 {
		return b, nil, false
	}
	end := len(rest) - 4
	size := binary.BigEndian.Uint32(rest[end:])
	if uint64(size) >= uint64(end) || rest[end-int(size)-1] != 0 {
		return b, nil, false
	}
	start := end - int(size)
	return rest[: start-1 : start-1], rest[start:end], true
}
