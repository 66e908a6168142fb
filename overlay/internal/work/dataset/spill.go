package dataset

import (
	"io"
	"os"
)

// spill is a file for what an operator cannot hold in memory. The file is made at the first write, and goes when the task ends.
type spill struct {
	t    *Task
	file *os.File
	size int64
}

// extent is a range of a spill file.
type extent struct{ at, size int64 }

// write appends bytes, and returns where they lie.
func (s *spill) write(b []byte) extent {
	s.t.must(s.t.step.CheckDisk())
	if s.file == nil {
		dir, err := s.t.step.Dir()
		s.t.must(err)
		file, err := os.CreateTemp(dir, "spill-*")
		s.t.must(err)
		s.file = file
		s.t.atEnd(func() { file.Close() })
	}
	_, err := s.file.WriteAt(b, s.size)
	s.t.must(err)
	e := extent{s.size, int64(len(b))}
	s.size += e.size
	s.t.step.Spilled += e.size
	return e
}

func (s *spill) open(e extent) *io.SectionReader { return io.NewSectionReader(s.file, e.at, e.size) }

// spool holds rows in their order, in memory as far as they fit. They can be read many times.
type spool struct {
	spill
	tail   []byte // the rows after those in the file
	reader recordReader
}

func newSpool(t *Task) *spool { return &spool{spill: spill{t: t}} }

func (s *spool) add(key, value Raw) {
	s.t.checkSize(key, value)
	if s.tail = appendRecord(s.tail, key, value); len(s.tail) > s.t.work/2 {
		s.write(s.tail)
		s.tail = s.tail[:0]
	}
}

func (s *spool) each(emit func(key, value Raw)) {
	if s.size > 0 {
		for s.reader.reset(s.open(extent{0, s.size})); s.reader.next(); {
			emit(s.reader.key, s.reader.value)
		}
		s.t.must(s.reader.err)
	}
	for rest := s.tail; len(rest) > 0; {
		key, value, size := parseRecord(rest)
		emit(key, value)
		rest = rest[size:]
	}
}

func (s *spool) clear() { s.size, s.tail = 0, s.tail[:0] }
