package cli

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// quietWait is how long a command may be silent before it says what it waits for.
	quietWait = 2 * time.Second
	// progressAgain is how long it may then be silent before it says how far it is, if that has changed.
	progressAgain = 30 * time.Second
	// silenceCheck is how often the waiter checks for silence.
	silenceCheck = 200 * time.Millisecond
)

// Waiter writes to standard error what a command waits for, when the command has been silent for quietWait. It names each
// reason once. It wraps the standard streams, and so knows when they were last used. A nil waiter does
// nothing.
type Waiter struct {
	err   io.Writer
	own   bool          // the command has named its own reason
	ended chan struct{} // closed by Stop

	mu       sync.Mutex // also held while writing to err
	reasons  []*string  // the last one counts; "" means that the command does not wait
	progress string     // how far the command is; may be empty
	told     map[string]string
	active   time.Time // when the command last wrote something, or began to wait for something else
	reading  time.Time // since when it reads standard input; zero if it does not
	writing  int       // writes to standard output under way
	follows  bool      // its first output ends the wait
	openLine bool      // standard error shows a prompt or a progress bar
}

// Stop ends the waiter. Nothing is written afterwards.
func (w *Waiter) Stop() {
	if w != nil {
		w.WaitFor("")
		close(w.ended)
	}
}

// WaitFor sets what the command waits for, until done is called. "" says that it is silent on purpose.
func (w *Waiter) WaitFor(reason string) (done func()) {
	if w == nil {
		return func() {}
	}
	w.change(func() { w.reasons = append(w.reasons, &reason) })
	return func() {
		w.change(func() { w.reasons = slices.DeleteFunc(w.reasons, func(r *string) bool { return r == &reason }) })
	}
}

// waitForPeer is WaitFor for the time in which a command is connected to the peer.
func (w *Waiter) waitForPeer(home string) (done func()) {
	if w == nil || w.own {
		return func() {}
	}
	return w.WaitFor("an answer of the peer in " + home)
}

// setProgress notes how far the command is, where no terminal shows that.
func (w *Waiter) setProgress(text string) {
	if w != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.progress = text
	}
}

// untilOutput is for a command that follows something. Once it has printed a result, its pauses need no explanation.
func (w *Waiter) untilOutput() {
	if w != nil {
		w.change(func() { w.follows = true })
	}
}

// change calls f under the lock, and restarts the period of silence.
func (w *Waiter) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
	w.active = time.Now()
}

// tell writes the line, if it is due.
func (w *Waiter) tell() {
	w.mu.Lock()
	defer w.mu.Unlock()
	reason, progress := "", w.progress
	if len(w.reasons) > 0 {
		reason = *w.reasons[len(w.reasons)-1]
	}
	if !w.reading.IsZero() && time.Since(w.reading) >= quietWait-silenceCheck {
		reason, progress = "standard input (in a terminal, Ctrl-D ends it)", ""
	}
	silence := time.Since(w.active)
	before, told := w.told[reason]
	if reason == "" || w.writing > 0 || w.openLine || silence < quietWait || told && (progress == before || silence < progressAgain) {
		return
	}
	w.told[reason], w.active = progress, time.Now()
	if progress != "" {
		reason += ": " + progress
	}
	fmt.Fprintf(w.err, "waiting for %s\n", OneLine(reason))
}

// These are the standard streams as a command with a waiter sees them.
type (
	watchedInput struct {
		stream io.Reader
		w      *Waiter
	}
	watchedOutput struct {
		stream io.Writer
		w      *Waiter
	}
	watchedErrors watchedOutput
)

func (s watchedInput) Read(p []byte) (int, error) {
	set := func(t time.Time) {
		s.w.mu.Lock()
		defer s.w.mu.Unlock()
		s.w.reading = t
	}
	set(time.Now())
	defer set(time.Time{})
	return s.stream.Read(p)
}

func (s watchedOutput) Write(p []byte) (int, error) {
	s.w.change(func() {
		if s.w.writing++; s.w.follows {
			s.w.reasons = nil
		}
	})
	defer s.w.change(func() { s.w.writing-- })
	return s.stream.Write(p)
}

func (s watchedErrors) Write(p []byte) (n int, err error) {
	s.w.change(func() {
		n, err = s.stream.Write(p)
		s.w.openLine = !strings.HasSuffix(string(p), "\n") && !strings.HasSuffix(string(p), clearLine)
	})
	return n, err
}

// Unwatched returns a standard stream as the process got it, which may be an *os.File.
func Unwatched[T any](stream T) T {
	var inner any
	switch s := any(stream).(type) {
	case watchedInput:
		inner = s.stream
	case watchedOutput:
		inner = s.stream
	case watchedErrors:
		inner = s.stream
	default:
		return stream
	}
	stream, _ = inner.(T) // nil if the console has no such stream
	return stream
}

// clearLine makes a terminal erase its last line.
const clearLine = "\r\x1b[K"
