package tabular

import (
	"bytes"
	"errors"
	"io"
	"sync"
)

const (
	// blockSize is how many bytes of text one worker takes at a time, unless a record is longer.
	blockSize = 8 << 20
	// fewBlocks is how many blocks a small file has, unless they would be smaller than leastBlock.
	fewBlocks  = 4
	leastBlock = 256 << 10
	// maxRecord is how many bytes one row may have.
	maxRecord = 64 << 20
)

// block is a part of a text that holds whole records.
type block struct {
	text []byte
	line int64 // the number of its first line
	long bool  // the text is cut within a record, which is longer than maxRecord
}

// cutter divides a text into blocks.
type cutter struct {
	r    io.Reader
	size int
	// records returns how many bytes at the beginning of a text are whole records. The text begins with a record, and goes on after its end.
	records func(text []byte) int
	// above is how many bytes stand above the header, or the first row. They go with the first block, and whatever quotes they
	// have open no cell.
	above int

	free sync.Pool // of *[]byte: blocks that are done with
	rest []byte    // read, and not returned yet
	line int64
	end  bool
}

// blockSize returns the size of the blocks of a file. A small one has several, so that all processors work on it.
func (s *source) blockSize() int {
	info, err := s.file.Stat()
	if err != nil || s.compression != "" { // nobody knows how long the text is
		return blockSize
	}
	return int(min(max(info.Size()/fewBlocks, leastBlock), blockSize))
}

// done takes back a block of which nothing is used any more.
func (c *cutter) done(b block) { c.free.Put(&b.text) }

// next returns the next block, or io.EOF. Whoever takes it may call done.
func (c *cutter) next() (block, error) {
	want := c.size
	var text []byte
	if old, ok := c.free.Get().(*[]byte); ok {
		text = (*old)[:0]
	} else {
		text = make([]byte, 0, want+64<<10)
	}
	text = append(text, c.rest...)
	c.rest = nil
	for {
		for !c.end && len(text) < want {
			if cap(text)-len(text) < 32<<10 {
				text = append(make([]byte, 0, max(2*cap(text), want+64<<10)), text...)
			}
			n, err := c.r.Read(text[len(text):cap(text)])
			text = text[:len(text)+n]
			if errors.Is(err, io.EOF) {
				c.end = true
			} else if err != nil {
				return block{}, err
			}
		}
		if len(text) == 0 {
			return block{}, io.EOF
		}
		b := block{text: text, line: c.line + 1}
		if !c.end {
			whole := 0
			if c.above <= len(text) {
				if whole = c.records(text[c.above:]); whole > 0 {
					whole += c.above
				}
			}
			switch {
			case whole > 0:
				b.text, c.rest = text[:whole], bytes.Clone(text[whole:])
			case len(text) < maxRecord:
				want = min(2*len(text), maxRecord)
				continue
			default:
				b.long, c.end = true, true
			}
		}
		c.above = 0
		c.line += countLines(b.text)
		return b, nil
	}
}
