package dataset

import (
	"bytes"
	"encoding/binary"
	"io"
	"slices"

	"github.com/chorus-net/chorus/compute/shuffle"
)

// write runs a program, and writes its rows as the task's block. Rows keep their order within a part.
func write(t *Task, p *program) {
	rows := openEncoded(t, p.Rows)
	switch parts := t.step.Parts; {
	case parts <= 1:
		writeWhole(t, rows)
	case p.Ranges:
		bounds := boundsOf(t, p.Samples, parts)
		writeParts(t, rows, func(key []byte) int {
			i, _ := slices.BinarySearchFunc(bounds, key, bytes.Compare)
			return i
		})
	default:
		writeParts(t, rows, func(key []byte) int { return shuffle.PartOf(key, parts) })
	}
}

func writeWhole(t *Task, rows Stream[Raw, Raw]) {
	var b []byte
	n := int64(0)
	rows(func(key, value Raw) {
		t.checkSize(key, value)
		if b, n = appendRecord(b, key, value), n+1; len(b) >= 2*readAhead {
			t.write(b)
			b = b[:0]
		}
	})
	t.write(b)
	t.must(t.step.EndPart(n))
}

// writeParts collects the rows of each part, since a block has one part after another.
func writeParts(t *Task, rows Stream[Raw, Raw], partOf func(key []byte) int) {
	parts := make([]struct {
		spilled []extent
		tail    []byte
		rows    int64
	}, t.step.Parts)
	file, held := spill{t: t}, 0
	rows(func(key, value Raw) {
		t.checkSize(key, value)
		p := &parts[partOf(key)]
		before := cap(p.tail)
		p.tail, p.rows = appendRecord(p.tail, key, value), p.rows+1
		if held += cap(p.tail) - before; held <= t.work {
			return
		}
		for i := range parts {
			if p := &parts[i]; len(p.tail) > 0 {
				p.spilled, p.tail = append(p.spilled, file.write(p.tail)), nil
			}
		}
		held = 0
	})
	var buf []byte
	for _, p := range parts {
		for _, e := range p.spilled {
			buf = slices.Grow(buf[:0], readAhead)[:readAhead]
			_, err := io.CopyBuffer(t.step, file.open(e), buf)
			t.must(err)
		}
		t.write(p.tail)
		t.must(t.step.EndPart(p.rows))
	}
}

// maxSample is how many bytes of a key a sample has.
const maxSample = 256

// sample returns about e.Count evenly spaced keys of what a task reads. The value of each is the number of rows that it stands for.
func sample(t *Task, e *expr) Stream[Raw, Raw] {
	return func(emit func(Raw, Raw)) {
		stride := max(rowsOf(t.step.Reads[e.In[0].Read])/int64(max(e.Count, 1)), 1)
		weight, n := binary.AppendUvarint(nil, uint64(stride)), stride/2
		openEncoded(t, e.In[0])(func(key, _ Raw) {
			if n++; n%stride == 0 {
				emit(key[:min(len(key), maxSample)], weight)
			}
		})
	}
}

// boundsOf returns the last key of each part but the last, so that the parts get about the same number of rows. All tasks of a step read
// the same samples, and so find the same bounds.
func boundsOf(t *Task, samples, parts int) (bounds [][]byte) {
	s := newSorter(t, false)
	var total, seen uint64
	openEncoded(t, &expr{Op: opRead, Read: samples})(func(key, value Raw) {
		weight, _ := binary.Uvarint(value)
		total += weight
		s.add(key, value)
	})
	s.each(func(key, value Raw) {
		weight, _ := binary.Uvarint(value)
		seen += weight
		if len(bounds) < parts-1 && seen*uint64(parts) >= total*uint64(len(bounds)+1) {
			bounds = append(bounds, bytes.Clone(key))
		}
	})
	return bounds
}
