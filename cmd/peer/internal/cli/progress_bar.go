package cli

import (
	"fmt"
	"strings"
	"time"
)

const (
	// barWidth is the length of a progress bar in characters.
	barWidth = 30
	// barInterval is how often it is drawn again.
	barInterval = 100 * time.Millisecond
)

// ProgressBar shows in a terminal how far a transfer is. It is an io.Writer that counts the bytes written
// to it.
type ProgressBar struct {
	c     *Console
	what  string // begins the line
	of    int64  // size of the whole in bytes; 0 if unknown
	done  int64  // bytes so far
	began time.Time
	shown time.Time // when it was last drawn
}

// NewBar returns a progress bar for a transfer of so many bytes, 0 if that is unknown.
func (c *Console) NewBar(what string, of int64) *ProgressBar {
	return &ProgressBar{c: c, what: what, of: of, began: time.Now()}
}

// Write implements io.Writer. It only counts p.
func (b *ProgressBar) Write(p []byte) (int, error) {
	b.Set(b.done+int64(len(p)), b.of)
	return len(p), nil
}

// Set says how many bytes are done, and of how many.
func (b *ProgressBar) Set(done, of int64) {
	b.done, b.of = done, of
	if now := time.Now(); now.Sub(b.shown) >= barInterval {
		b.shown = now
		b.c.Progress("%s", b.line(now))
	}
}

// line returns the text of the bar: the part that is done, the rate and, if the size is known, the time
// left.
func (b *ProgressBar) line(now time.Time) string {
	rate := float64(b.done) / max(now.Sub(b.began).Seconds(), 1e-3)
	if b.of <= 0 {
		return fmt.Sprintf("%s  %s  %s/s", b.what, ByteCount(b.done), ByteCount(int64(rate)))
	}
	part := min(float64(b.done)/float64(b.of), 1)
	full := int(part * barWidth)
	left := time.Duration(float64(b.of-b.done) / max(rate, 1) * float64(time.Second))
	return fmt.Sprintf("%s  [%s%s] %3.0f%%  %s of %s  %s/s  %v left", b.what,
		strings.Repeat("=", full), strings.Repeat(" ", barWidth-full), 100*part,
		ByteCount(b.done), ByteCount(b.of), ByteCount(int64(rate)), max(left, 0).Round(time.Second))
}

// TaskBar returns a progress bar for tasks, with the time left at the rate so far.
func TaskBar(ended, tasks int, took time.Duration) string {
	full := barWidth * ended / max(tasks, 1)
	line := fmt.Sprintf("[%s%s] %d of %s", strings.Repeat("=", full), strings.Repeat(" ", barWidth-full), ended, Count(tasks, "task"))
	if ended == 0 {
		return line
	}
	left := time.Duration(float64(took) * float64(tasks-ended) / float64(ended))
	return fmt.Sprintf("%s, %v left", line, left.Round(time.Second))
}

// End removes the bar from the terminal.
func (b *ProgressBar) End() {
	if !b.shown.IsZero() {
		b.c.Progress("")
	}
}
