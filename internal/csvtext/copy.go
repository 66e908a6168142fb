package csvtext

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"math"
	"os"
	"slices"
)

// Copy copies the CSV that the engine wrote, and reports whether it changed anything. f checks the header and all cells for
// formulas, except in columns of numbers, where -inf is no formula. A cell gets quotes if it would otherwise be read back differently.
// So does the last cell of a row of nulls, or readers would skip the row as empty.
func Copy(to io.Writer, from io.Reader, numbers []bool, f *Formulas) (changed bool, err error) {
	in := NewReader(bufio.NewReaderSize(from, 64<<10), ",")
	nulls := false // the row has nothing else so far
	for in.Next() {
		written, cell := in.raw, in.cell()
		nulls = len(cell) == 0 && (nulls || in.column == 0)
		if in.row == 0 || in.column >= len(numbers) || !numbers[in.column] {
			written = f.Raw(in)
		}
		if needsQuotes(cell) || nulls && in.column == len(numbers)-1 {
			end := len(written) - (len(in.raw) - len(cell))
			written = slices.Concat([]byte{'"'}, written[:end], []byte{'"'}, written[end:])
		}
		changed = changed || len(written) != len(in.raw)
		if _, err := to.Write(written); err != nil {
			return changed, err
		}
	}
	return changed, in.Err()
}

// needsQuotes reports whether a reader that has to guess the format could misread a cell. It would split it at another separator, or take a
// first space for padding.
func needsQuotes(cell []byte) bool {
	if len(cell) == 0 {
		return false
	}
	return cell[0] == ' ' || cell[0] != '"' && slices.ContainsFunc(cell, func(c byte) bool { return c == ';' || c == '|' || c == '\t' })
}

// Finish is Copy for a file. It returns that file if nothing changes, and else a copy beside it.
func Finish(name string, numbers []bool, f *Formulas) (string, error) {
	in, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer in.Close()
	if isPlain(io.NewSectionReader(in, 0, math.MaxInt64)) {
		return name, nil
	}
	if changed, err := Copy(io.Discard, in, numbers, f); err != nil || !changed {
		return name, err
	}
	finished, err := os.Create(name + ".finished")
	if err != nil {
		return "", err
	}
	out := bufio.NewWriterSize(finished, 64<<10)
	_, err = Copy(out, io.NewSectionReader(in, 0, math.MaxInt64), numbers, &Formulas{Escape: f.Escape}) // f has counted them
	return finished.Name(), errors.Join(err, out.Flush(), finished.Close())
}

// isPlain reports whether Copy would certainly leave a text unchanged. It is much faster, because it does not parse quotes:
// it assumes that a cell may start after any comma, quote or line end.
func isPlain(from io.Reader) bool {
	in := bufio.NewScanner(from)
	in.Buffer(make([]byte, 256<<10), math.MaxInt)
	for in.Scan() {
		line := in.Bytes()
		quotes := bytes.IndexByte(line, '"') >= 0
		// The scanner drops a carriage return at the end of a line, which may begin a cell in quotes.
		if len(bytes.TrimLeft(line, ",")) == 0 || quotes && bytes.Count(line, []byte{'"'})%2 == 1 {
			return false
		}
		for i, c := range line {
			if !notable[c] {
				continue
			}
			starts := i == 0 || line[i-1] == ',' || line[i-1] == '"'
			if c == ';' || c == '|' || c == '\t' || starts && (c != '-' || quotes || !isNegative(line[i:])) {
				return false
			}
		}
	}
	return in.Err() == nil
}

// notable has the characters that isPlain looks for.
var notable = [256]bool{';': true, '|': true, '\t': true, '\r': true, ' ': true, '=': true, '+': true, '-': true, '@': true}

// isNegative reports whether a text begins with a cell that is a negative number.
func isNegative(text []byte) bool {
	cell, _, _ := bytes.Cut(text[1:], []byte(","))
	whole, part, point := bytes.Cut(cell, []byte("."))
	digits := func(b []byte) bool {
		return len(b) > 0 && !slices.ContainsFunc(b, func(c byte) bool { return c < '0' || c > '9' })
	}
	return digits(whole) && (!point || digits(part))
}
