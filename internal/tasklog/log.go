package tasklog

import (
	"bytes"
	"strconv"
)

// Limit is the most bytes that are kept of a log, unless a Log says otherwise. A quarter goes to its beginning.
const Limit = 64 << 10

// The sign of a cut is the number of missing bytes between these two texts.
const (
	signBegin = "\n[... "
	signEnd   = " bytes left out ...]\n"
	maxDigits = 18
	maxSign   = len(signBegin) + maxDigits + len(signEnd)
)

// Log is a writer that takes at most twice its limit of memory, however much is written. The zero value is ready.
type Log struct {
	Limit int // bytes that Bytes returns at most; 0: the package's Limit

	head, tail []byte
	size       int64
}

// limit returns how many bytes are kept.
func (l *Log) limit() int {
	if l.Limit > 0 {
		return l.Limit
	}
	return Limit
}

// Write implements io.Writer. It never fails.
func (l *Log) Write(p []byte) (int, error) {
	n, limit := len(p), l.limit()
	l.size += int64(n)
	first := min(n, limit/4-len(l.head))
	l.head, p = append(l.head, p[:first]...), p[first:]
	keep := limit - limit/4
	p = p[max(len(p)-keep, 0):]
	// The tail grows to twice its size before it is moved, so that each byte is moved once.
	if len(l.tail)+len(p) > 2*keep {
		l.tail = append(l.tail[:0], l.tail[len(l.tail)-(keep-len(p)):]...)
	}
	l.tail = append(l.tail, p...)
	return n, nil
}

// Size returns how many bytes were written.
func (l *Log) Size() int64 { return l.size }

// Bytes returns a copy of the log, cut to its limit. It is nil if nothing was written.
func (l *Log) Bytes() []byte { return l.kept().text() }

// Dropped returns how many of the bytes that were written Bytes leaves out.
func (l *Log) Dropped() int64 { return l.kept().gap }

// kept returns what fits into the limit.
func (l *Log) kept() cut {
	tail := l.tail[max(len(l.tail)-(l.limit()-len(l.head)), 0):]
	return cut{l.head, l.size - int64(len(l.head)+len(tail)), tail}.within(l.limit())
}

// Shorten returns a log of at most limit bytes, or the sign of the cut alone if the limit has no room for more. A log that fits is
// returned as it is. A shorter one shares no memory with it.
func Shorten(log []byte, limit int) []byte {
	if len(log) <= max(limit, maxSign) {
		return log
	}
	return parse(log).within(limit).text()
}

// From returns what a log has behind the first offset bytes that were written to it, and how many were written in all. If some
// of the wanted bytes were left out, a sign says so.
func From(log []byte, offset int64) (rest []byte, size int64) {
	c := parse(log)
	size = int64(len(c.head)) + c.gap + int64(len(c.tail))
	skip := min(max(offset, 0), size)
	n := min(skip, int64(len(c.head)))
	c.head, skip = c.head[n:], skip-n
	n = min(skip, c.gap)
	c.gap, c.tail = c.gap-n, c.tail[skip-n:]
	return c.text(), size
}

// maxLine bounds what LastLine returns, in bytes.
const maxLine = 256

// LastLine returns the beginning of the last line that is not blank. A carriage return ends a line too, since programs redraw their
// progress with it.
func LastLine(log []byte) string {
	log = bytes.TrimSpace(log)
	line := bytes.TrimSpace(log[bytes.LastIndexAny(log, "\r\n")+1:])
	if len(line) > maxLine {
		return string(bytes.ToValidUTF8(line[:maxLine], nil)) + "..."
	}
	return string(line)
}

// cut is a log of which gap bytes are missing between head and tail.
type cut struct {
	head []byte
	gap  int64
	tail []byte
}

// parse finds the sign of a cut in a log. A task may print such a sign itself. That changes only the number in the sign of its own log.
func parse(log []byte) cut {
	for at := 0; ; {
		i := bytes.Index(log[at:], []byte(signBegin))
		if i < 0 {
			return cut{tail: log}
		}
		begin := at + i
		at = begin + len(signBegin)
		digits, _, found := bytes.Cut(log[at:min(at+maxDigits+len(signEnd), len(log))], []byte(signEnd))
		if !found {
			continue
		}
		if gap, err := strconv.ParseInt(string(digits), 10, 64); err == nil && gap > 0 {
			return cut{log[:begin], gap, log[at+len(digits)+len(signEnd):]}
		}
	}
}

// within returns the cut whose text has at most limit bytes.
func (c cut) within(limit int) cut {
	if c.gap == 0 && len(c.head)+len(c.tail) <= limit {
		return c
	}
	room, had := max(limit-maxSign, 0), len(c.head)+len(c.tail)
	if c.gap == 0 && len(c.head) == 0 {
		c.head = c.tail // the text is in one piece, which has both ends
	}
	c.head = c.head[:min(len(c.head), room/4)]
	c.tail = c.tail[max(len(c.tail)-(room-len(c.head)), 0):]
	c.gap += int64(had - len(c.head) - len(c.tail))
	return c
}

// text returns the log in new memory, with the sign of its cut.
func (c cut) text() []byte {
	if len(c.head)+len(c.tail) == 0 && c.gap == 0 {
		return nil
	}
	b := append(make([]byte, 0, len(c.head)+maxSign+len(c.tail)), c.head...)
	if c.gap > 0 {
		b = append(strconv.AppendInt(append(b, signBegin...), c.gap, 10), signEnd...)
	}
	return append(b, c.tail...)
}
