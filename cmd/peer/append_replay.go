package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
)

// replay lets an input be read twice: first its beginning, then all of it. A file is simply read again. What is read from a
// pipe is kept in a temporary file.
type replay struct {
	r     io.Reader
	file  *os.File // r, if that is a regular file
	start int64    // the offset in it at which the input begins
	spool *os.File // what was read of any other input
	read  int64    // bytes of the first pass
	ended bool     // the first pass has reached the end
}

func newReplay(r io.Reader) *replay {
	p := &replay{r: r}
	if f, ok := r.(*os.File); ok {
		info, err := f.Stat()
		if start, bad := f.Seek(0, io.SeekCurrent); err == nil && bad == nil && info.Mode().IsRegular() {
			p.file, p.start = f, start
		}
	}
	return p
}

// Read implements io.Reader, for the first pass.
func (p *replay) Read(b []byte) (int, error) {
	n, err := p.r.Read(b)
	p.read, p.ended = p.read+int64(n), errors.Is(err, io.EOF)
	if p.file == nil && n > 0 {
		if bad := p.keep(b[:n]); bad != nil {
			return 0, fmt.Errorf("copy it to a temporary file (TMPDIR names the folder): %w", bad)
		}
	}
	return n, err
}

func (p *replay) keep(b []byte) (err error) {
	if p.spool == nil {
		if p.spool, err = os.CreateTemp("", "peer-append-"); err != nil {
			return err
		}
		_ = os.Remove(p.spool.Name()) // the open file stays
	}
	_, err = p.spool.Write(b)
	return err
}

// rewind returns the whole input. If the first pass has seen its end, it ends there, even if the file has grown since.
func (p *replay) rewind() io.Reader {
	again := io.NewSectionReader(cmp.Or(p.file, p.spool), p.start, p.read)
	if p.ended {
		return again
	}
	return io.MultiReader(again, p.r)
}

func (p *replay) close() {
	if p.spool != nil {
		_ = p.spool.Close()
	}
}
