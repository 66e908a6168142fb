package shuffle

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/chorus-net/chorus/internal/dev/seeded"
)

// linesOf is the obvious twin of Records.
func linesOf(text string) []string {
	lines := strings.SplitAfter(text, "\n")
	lines = slices.DeleteFunc(lines, func(line string) bool { return line == "" })
	for i, line := range lines {
		if line, ended := strings.CutSuffix(line, "\n"); ended {
			lines[i] = strings.TrimSuffix(line, "\r")
		}
	}
	return lines
}

// reading returns the records of an input that is cut as the options say.
func reading(t *testing.T, in Input, o CutOptions) []string {
	t.Helper()
	var got []string
	for _, piece := range Cut(in.Size, o) {
		for r, err := range Records(in, piece, o.Format) {
			if err != nil {
				t.Fatalf("%+v: %v", piece, err)
			}
			got = append(got, string(r.Data))
		}
	}
	return got
}

func textInput(text string) Input {
	return Input{Name: "text", Reader: strings.NewReader(text), Size: int64(len(text))}
}

func gzipped(t testing.TB, text string) string {
	t.Helper()
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	if _, err := io.WriteString(z, text); err != nil {
		t.Fatal(err)
	}
	if err := z.Close(); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// byteByByte has each read end after one byte, so also between CR and LF.
type byteByByte struct{ io.ReaderAt }

func (r byteByByte) ReadAt(p []byte, at int64) (int, error) { return r.ReaderAt.ReadAt(p[:1], at) }

// Each line is read once, wherever the input is cut.
func TestCuts(t *testing.T) {
	r := seeded.Rand(t)
	texts := []string{"", "\n", "\r\n", "a", "a\n", "\n\na\r\n\r\nb", "a\rb\r", strings.Repeat("long ", 100) + "\nb\n"}
	for range 200 {
		b := make([]byte, r.IntN(60))
		for i := range b {
			b[i] = "ab\n\n\r"[r.IntN(5)]
		}
		texts = append(texts, string(b))
	}
	for _, text := range texts {
		want := linesOf(text)
		for size := int64(1); size <= int64(len(text))+1; size++ {
			if got := reading(t, textInput(text), CutOptions{Piece: size}); !slices.Equal(got, want) {
				t.Fatalf("%q in pieces of %d: %q, want %q", text, size, got, want)
			}
			want := linesOf(strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text))
			in := textInput(text)
			in.Reader = byteByByte{in.Reader}
			for _, in := range []Input{textInput(text), in} {
				if got := reading(t, in, CutOptions{Piece: size, Format: Format{CR: true}}); !slices.Equal(got, want) {
					t.Fatalf("%q in pieces of %d, with CR: %q, want %q", text, size, got, want)
				}
			}
		}
		packed := gzipped(t, text) + gzipped(t, text)
		if got := reading(t, textInput(packed), CutOptions{Format: Format{Gzip: true}, Piece: 3}); !slices.Equal(got, linesOf(text+text)) {
			t.Fatalf("%q twice, by gzip: %q", text, got)
		}
		if got := reading(t, textInput(text), CutOptions{Format: Format{Whole: true}, Piece: 3}); !slices.Equal(got, []string{text}) {
			t.Fatalf("%q as a whole: %q", text, got)
		}
	}
}

// Lines that are longer than what is read at a time, cut in their middle.
func TestLongLines(t *testing.T) {
	r := seeded.Rand(t)
	var b strings.Builder
	for range 50 {
		b.WriteString(strings.Repeat("x", r.IntN(3*maxRead/10)*r.IntN(10)) + "\r\n"[r.IntN(2):])
	}
	want := linesOf(b.String())
	for _, size := range []int64{1 << 30, 300_000, 1 + r.Int64N(1<<20)} {
		if got := reading(t, textInput(b.String()), CutOptions{Piece: size}); !slices.Equal(got, want) {
			t.Errorf("pieces of %d: %d lines, want %d, or they differ", size, len(got), len(want))
		}
	}
}

func TestCutBounds(t *testing.T) {
	for _, test := range []struct {
		size int64
		o    CutOptions
		want string
	}{
		{0, CutOptions{}, "[]"},
		{0, CutOptions{Format: Format{Whole: true}}, "[{0 0}]"},
		{100, CutOptions{}, "[{0 100}]"},
		{100, CutOptions{Piece: 40}, "[{0 34} {34 34} {68 32}]"},
		{100, CutOptions{Piece: 1, Max: 2}, "[{0 50} {50 50}]"},
		{64<<20 + 1, CutOptions{}, "[{0 22369622} {22369622 22369622} {44739244 22369621}]"},
	} {
		if got := fmt.Sprint(Cut(test.size, test.o)); got != test.want {
			t.Errorf("%d bytes, %+v: %s, want %s", test.size, test.o, got, test.want)
		}
	}
}

// What is wrong with an input is an error that names it and the place, after the records before.
func TestBadInputs(t *testing.T) {
	packed := gzipped(t, strings.Repeat("some text\n", 1000))
	damaged := []byte(packed)
	damaged[len(damaged)/2] ^= 0x40
	disk := errors.New("disk on fire")
	for _, test := range []struct {
		name   string
		in     Input
		format Format
		want   string
		wraps  error
	}{
		{"long line", textInput("ab\nabcdef\n"), Format{MaxRecord: 5}, "text: record at byte 3: record too large: it has more than the 5 bytes that are allowed", ErrTooLarge},
		{"long last line", textInput("ab\nabcdef"), Format{MaxRecord: 5}, "record at byte 3: record too large", ErrTooLarge},
		{"very long line", textInput("ab\n" + strings.Repeat("x", 4*maxRead)), Format{MaxRecord: maxRead}, "at byte 3", ErrTooLarge},
		{"large whole", textInput("abcdef"), Format{MaxRecord: 5, Whole: true}, "at byte 0", ErrTooLarge},
		{"UTF-16", textInput("\xff\xfea\x00\n\x00"), Format{}, "iconv", nil},
		{"no gzip", textInput("plain text, and more of it"), Format{Gzip: true}, "damaged gzip file: gzip: invalid header", ErrDamaged},
		{"empty gzip", textInput(""), Format{Gzip: true}, "ends too early", ErrDamaged},
		{"cut gzip", textInput(packed[:len(packed)-9]), Format{Gzip: true}, "ends too early", ErrDamaged},
		{"cut gzip as a whole", textInput(packed[:len(packed)-9]), Format{Gzip: true, Whole: true}, "ends too early", ErrDamaged},
		{"damaged gzip", textInput(string(damaged)), Format{Gzip: true}, "damaged gzip file", ErrDamaged},
		{"shrunk", Input{Name: "x.txt", Reader: strings.NewReader("a\nb"), Size: 9}, Format{}, "x.txt: record at byte 2: the input ends after 3 bytes instead of 9", nil},
		{"shrunk, whole", Input{Name: "x.txt", Reader: strings.NewReader("a\nb"), Size: 9}, Format{Whole: true}, "ends after 3 bytes", nil},
		{"unreadable", Input{Name: "x.txt", Reader: unreadable{disk}, Size: 9}, Format{}, "x.txt: record at byte 0: disk on fire", disk},
	} {
		t.Run(test.name, func(t *testing.T) {
			var failed error
			for _, piece := range Cut(test.in.Size, CutOptions{Format: test.format}) {
				for _, err := range Records(test.in, piece, test.format) {
					if failed != nil {
						t.Error("it goes on after an error")
					}
					failed = err
				}
			}
			var re *RecordError
			if !errors.As(failed, &re) || !strings.Contains(failed.Error(), test.want) || test.wraps != nil && !errors.Is(failed, test.wraps) {
				t.Errorf("%v, want %q", failed, test.want)
			}
		})
	}
}

type unreadable struct{ err error }

func (u unreadable) ReadAt([]byte, int64) (int, error) { return iotest.ErrReader(u.err).Read(nil) }

func TestByteOrderMark(t *testing.T) {
	for size := int64(1); size < 8; size++ {
		if got := reading(t, textInput("\xef\xbb\xbfa\nb"), CutOptions{Piece: size}); !slices.Equal(got, []string{"a", "b"}) {
			t.Errorf("pieces of %d: %q", size, got)
		}
	}
}

// A reader that stops early is not asked for more.
func TestStopReading(t *testing.T) {
	for r := range Records(textInput("a\nb\nc"), Piece{Length: 5}, Format{}) {
		if string(r.Data) == "b" {
			break
		}
	}
}
