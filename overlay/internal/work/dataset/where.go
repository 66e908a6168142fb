package dataset

import (
	"bufio"
	"fmt"
	"sync"
)

// maxCounted is how many bytes before its piece a task reads at most, to tell the number of a line in an error.
const maxCounted = 256 << 20

// lineCount says at which line of a source a task is.
type lineCount struct {
	place Place  // of the present line
	text  string // of that line
	first int64  // offset of the first line of the piece
	count int64  // lines of the piece before the present one
}

// at names a row in an error.
func (t *Task) at(key any) string {
	p, ok := key.(Place)
	switch {
	case !ok:
		return fmt.Sprintf("at key %.100q", fmt.Sprint(key))
	case p != t.line.place: // the row has been through a shuffle or a kept set
		return fmt.Sprintf("at byte %d of %s", p.Offset, p.Input)
	}
	if before, ok := t.linesBefore(p.Input, t.line.first); ok {
		return fmt.Sprintf("at line %d of %s (%.60q)", before+t.line.count+1, p.Input, t.line.text)
	}
	return fmt.Sprintf("at byte %d of %s (%.60q)", p.Offset, p.Input, t.line.text)
}

// linesBefore counts the line ends of an input before the first line of a piece. A compressed input is one piece, so at most
// a byte-order mark comes before that line. It may run while the task panics, so it fails nothing.
func (t *Task) linesBefore(input string, offset int64) (n int64, ok bool) {
	if offset == 0 {
		return 0, true
	}
	if offset > maxCounted {
		return 0, false
	}
	in, err := t.step.Open(t.ctx, false, input)
	if err != nil {
		return 0, false
	}
	defer in.Close()
	r, last := bufio.NewReaderSize(in, 256<<10), byte(0)
	for range offset {
		b, err := r.ReadByte()
		if err != nil {
			return 0, false
		}
		if b == '\r' || b == '\n' && last != '\r' {
			n++
		}
		last = b
	}
	return n, true
}

// keyTypes has, by the shape of each type of keys in this program, a func(Raw) any that decodes one. Operators that work on encoded keys
// need it to name a key in an error.
var keyTypes sync.Map

// atEncoded names a row of an operator by its encoded key.
func (t *Task) atEncoded(e *expr, key Raw) string {
	if decode, ok := keyTypes.Load(e.Key); ok {
		return t.at(decode.(func(Raw) any)(key))
	}
	return fmt.Sprintf("at the key that is encoded as %.50x", []byte(key))
}
