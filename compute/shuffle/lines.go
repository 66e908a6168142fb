package shuffle

import (
	"bytes"
	"errors"
	"io"
	"math"
)

// maxRead is how many bytes of an input are read at a time.
const maxRead = 256 << 10

// lines reads the lines that begin between at and end.
type lines struct {
	r       io.Reader
	at, end int64 // at is where the next line begins
	buffer  []byte
	rest    []byte // the part of buffer that is read, but not yielded yet
	cr      bool   // see Format.CR
	ended   bool   // the input has nothing after rest
}

// yieldLines yields the lines of a piece. It returns where an error happened.
func yieldLines(in Input, p Piece, f Format, yield func(Record, error) bool) (int64, error) {
	l := lines{at: p.Offset, end: p.Offset + p.Length, cr: f.CR}
	size := in.Size - p.Offset
	switch {
	case f.Gzip || f.UTF16:
		u, err := open(in, f)
		if err != nil {
			return 0, err
		}
		defer u.content.Close()
		l.r, l.at, l.end, size = u, 0, math.MaxInt64, maxRead
	case l.at > 0:
		l.at-- // this byte tells whether a line begins at the next one
		size++
		fallthrough
	default:
		l.r = &section{in: in, at: l.at}
	}
	if size <= 0 {
		return l.at, nil
	}
	var err error
	l.buffer = make([]byte, min(size+1, maxRead)) // with room to notice the end
	if p.Offset == 0 || f.Gzip || f.UTF16 {
		err = l.dropMark()
	} else {
		err = l.dropLine()
	}
	if err == nil {
		err = l.each(f.MaxRecord, yield)
	}
	return l.at, err
}

// fill reads more, and makes room for it behind rest.
func (l *lines) fill() error {
	if len(l.rest) == len(l.buffer) {
		l.buffer = make([]byte, 2*len(l.buffer))
	}
	n := copy(l.buffer, l.rest)
	l.rest = l.buffer[:n]
	for !l.ended && len(l.rest) == n {
		more, err := l.r.Read(l.buffer[n:])
		l.rest = l.buffer[:n+more]
		if err == io.EOF {
			l.ended = true
		} else if err != nil {
			return err
		}
	}
	return nil
}

// dropLine passes over the rest of a line that belongs to an earlier piece.
func (l *lines) dropLine() error {
	for l.at < l.end && !l.ended {
		if err := l.fill(); err != nil {
			return err
		}
		n, found := l.lineEnd(0)
		if found {
			n++
		}
		if l.at, l.rest = l.at+int64(n), l.rest[n:]; found {
			return nil
		}
	}
	return nil
}

// lineEnd returns where the last byte of the first line end is in rest, which has none before from. If there is none yet, it returns
// where to search once more is read.
func (l *lines) lineEnd(from int) (at int, found bool) {
	step := len(l.rest)
	if l.cr {
		step = 512 // so that a text without LF is not searched to its end for each line
	}
	for ; from < len(l.rest); from += step {
		text := l.rest[from:min(from+step, len(l.rest))]
		lf := bytes.IndexByte(text, '\n')
		if lf >= 0 {
			text = text[:lf]
		}
		if l.cr {
			if cr := bytes.IndexByte(text, '\r'); cr >= 0 {
				if at = from + cr; at+1 < len(l.rest) && l.rest[at+1] == '\n' {
					return at + 1, true
				}
				return at, at+1 < len(l.rest) || l.ended // else an LF may follow
			}
		}
		if lf >= 0 {
			return from + lf, true
		}
	}
	return len(l.rest), false
}

var errUTF16 = errors.New("this is text in UTF-16: convert it to UTF-8, as with iconv -f UTF-16 -t UTF-8")

// dropMark passes over a byte-order mark at the beginning.
func (l *lines) dropMark() error {
	for len(l.rest) < 3 && !l.ended {
		if err := l.fill(); err != nil {
			return err
		}
	}
	if bytes.HasPrefix(l.rest, []byte("\xff\xfe")) || bytes.HasPrefix(l.rest, []byte("\xfe\xff")) {
		return errUTF16
	}
	if mark := []byte("\xef\xbb\xbf"); bytes.HasPrefix(l.rest, mark) {
		l.at, l.rest = int64(len(mark)), l.rest[len(mark):]
		l.end = max(l.end, l.at+1) // the first line belongs to the first piece, however short that is
	}
	return nil
}

// each yields the lines that begin before end.
func (l *lines) each(limit int, yield func(Record, error) bool) error {
	searched := 0 // this much of rest has no line end
	for l.at < l.end {
		n, found := l.lineEnd(searched)
		if !found && !l.ended {
			if searched = n; searched > limit+1 {
				return tooLong(limit)
			}
			if err := l.fill(); err != nil {
				return err
			}
			continue
		}
		line, size := l.rest, len(l.rest)
		if found {
			line, size = l.rest[:n], n+1
			if last := len(line) - 1; last >= 0 && line[last] == '\r' {
				line = line[:last]
			}
		}
		switch {
		case size == 0:
			return nil
		case len(line) > limit:
			return tooLong(limit)
		case !yield(Record{Offset: l.at, Data: line}, nil):
			return nil
		}
		l.at, l.rest, searched = l.at+int64(size), l.rest[size:], 0
	}
	return nil
}
