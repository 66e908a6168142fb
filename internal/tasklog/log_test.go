package tasklog

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// checkCut fails unless log is whole, or its true beginning and end with the right number between them.
func checkCut(t *testing.T, log, whole []byte, limit int) {
	t.Helper()
	if len(whole) <= limit {
		if !bytes.Equal(log, whole) {
			t.Fatalf("a log that fits has become %q", log)
		}
		return
	}
	c := parse(log)
	if len(log) > limit || len(c.head) < (limit-maxSign)/4 || len(c.tail) < (limit-maxSign)/2 ||
		!bytes.HasPrefix(whole, c.head) || !bytes.HasSuffix(whole, c.tail) || len(c.head)+int(c.gap)+len(c.tail) != len(whole) {
		t.Fatalf("%d bytes within %d: %q", len(whole), limit, log)
	}
}

func TestLogKeepsBothEnds(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		l := Log{Limit: 100 + rng.IntN(400)}
		var whole []byte
		for range 30 {
			p := make([]byte, rng.IntN(1<<rng.IntN(11)))
			for i := range p {
				p[i] = "abcdefgh\n"[rng.IntN(9)]
			}
			l.Write(p)
			whole = append(whole, p...)
			checkCut(t, l.Bytes(), whole, l.Limit)
			checkCut(t, Shorten(l.Bytes(), 90), whole, 90)
			if len(l.head)+len(l.tail) > 2*l.Limit || l.Dropped() != parse(l.Bytes()).gap {
				t.Fatalf("holds %d bytes at a limit of %d, and dropped %d", len(l.head)+len(l.tail), l.Limit, l.Dropped())
			}
		}
	}
}

func TestFrom(t *testing.T) {
	sign := func(n int) string { return fmt.Sprint(signBegin, n, signEnd) }
	log := []byte("abc" + sign(10) + "xyz")
	for offset, want := range map[int64]string{-1: string(log), 2: "c" + sign(10) + "xyz", 7: sign(6) + "xyz", 13: "xyz", 15: "z", 16: "", 99: ""} {
		if rest, size := From(log, offset); string(rest) != want || size != 16 {
			t.Errorf("from %d: %q of %d, want %q of 16", offset, rest, size, want)
		}
	}
}

func TestLastLine(t *testing.T) {
	for log, want := range map[string]string{
		"": "", "a\nb\n\n": "b", "10%\r20%\r": "20%", "a\r\nb\r\n": "b", "x" + strings.Repeat("é", 200): "x" + strings.Repeat("é", 127) + "...",
	} {
		if got := LastLine([]byte(log)); got != want {
			t.Errorf("%q: %q, want %q", log, got, want)
		}
	}
}

// Logs come from other peers.
func FuzzShorten(f *testing.F) {
	f.Add([]byte("abc"+signBegin+"999999999999999999"+signEnd+strings.Repeat("x", 100)), 60, int64(5))
	f.Fuzz(func(t *testing.T, log []byte, limit int, offset int64) {
		if short := Shorten(log, limit%1000); len(short) > max(limit%1000, maxSign)+1 {
			t.Fatalf("%d bytes within %d", len(short), limit%1000)
		}
		From(log, offset)
	})
}
