package program

import (
	"encoding/binary"
	"errors"
	"maps"
	"math"
	"slices"
	"time"
)

// format is the first byte of a request and of a ticket. Numbers are unsigned varints, and texts and lists begin with their length.
// What is signed has no optional fields: a runner must not pass over anything that the submitter has asked for.
const format = 1

var (
	errFormat    = errors.New("it has the format of another release")
	errMalformed = errors.New("it is malformed")
)

func (r Request) encode() []byte {
	b := appendTexts([]byte{format}, r.Ring, r.Run, r.Submitter, r.Program)
	b = binary.AppendUvarint(b, uint64(max(r.Expires.Unix(), 0)))
	b = appendFlag(b, r.Warm)
	b = appendTexts(binary.AppendUvarint(b, uint64(len(r.Command))), r.Command...)
	b = binary.AppendUvarint(b, uint64(len(r.Args)))
	for _, name := range slices.Sorted(maps.Keys(r.Args)) {
		b = appendTexts(b, name, r.Args[name])
	}
	return appendFiles(b, r.Shared...)
}

func decodeRequest(b []byte) (r Request, err error) {
	if len(b) == 0 || b[0] != format {
		return r, errFormat
	}
	d := decoder{rest: b[1:], bad: len(b) > MaxRequest}
	r.Ring, r.Run, r.Submitter, r.Program = d.text(), d.text(), d.text(), d.text()
	r.Expires, r.Warm = time.Unix(d.number(1<<40), 0), d.number(1) == 1
	for range d.count() {
		r.Command = append(r.Command, d.text())
	}
	r.Args = make(map[string]string)
	for range d.count() {
		name := d.text()
		r.Args[name] = d.text()
	}
	r.Shared = d.files()
	return r, d.end()
}

func (t Task) encode() []byte {
	b := appendTexts(appendFlag(binary.AppendUvarint(nil, uint64(t.Index)), t.HasLine), t.Line)
	if t.In == nil {
		return appendFiles(b)
	}
	return appendFiles(b, *t.In)
}

func decodeTask(b []byte) (Task, error) {
	d := decoder{rest: b}
	t := Task{Index: int(d.number(math.MaxInt32)), HasLine: d.number(1) == 1, Line: d.text()}
	files := d.files()
	if d.bad = d.bad || len(files) > 1; len(files) == 1 {
		t.In = &files[0]
	}
	return t, d.end()
}

func appendFlag(b []byte, flag bool) []byte {
	if flag {
		return append(b, 1)
	}
	return append(b, 0)
}

func appendTexts(b []byte, texts ...string) []byte {
	for _, s := range texts {
		b = append(binary.AppendUvarint(b, uint64(len(s))), s...)
	}
	return b
}

func appendFiles(b []byte, files ...File) []byte {
	b = binary.AppendUvarint(b, uint64(len(files)))
	for _, f := range files {
		b = append(binary.AppendUvarint(appendTexts(b, f.Name), uint64(f.Size)), f.Hash[:]...)
	}
	return b
}

// decoder reads fields. After a bad one it returns zeros, and end reports that.
type decoder struct {
	rest []byte
	bad  bool
}

func (d *decoder) number(most int64) int64 {
	n, size := binary.Uvarint(d.rest)
	if d.bad = d.bad || size <= 0 || n > uint64(most); d.bad {
		return 0
	}
	d.rest = d.rest[size:]
	return int64(n)
}

// count reads the length of a text or a list.
func (d *decoder) count() int { return int(d.number(int64(len(d.rest)))) }

func (d *decoder) bytes(n int) (b []byte) {
	if d.bad = d.bad || n > len(d.rest); !d.bad {
		b, d.rest = d.rest[:n], d.rest[n:]
	}
	return b
}

func (d *decoder) text() string { return string(d.bytes(d.count())) }

func (d *decoder) files() (files []File) {
	for n := d.count(); n > 0 && !d.bad; n-- {
		f := File{Name: d.text(), Size: d.number(1 << 50)}
		copy(f.Hash[:], d.bytes(len(f.Hash)))
		files = append(files, f)
	}
	return files
}

func (d *decoder) end() error {
	if d.bad || len(d.rest) > 0 {
		return errMalformed
	}
	return nil
}
