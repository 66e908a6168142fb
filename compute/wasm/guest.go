package wasm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"

	"github.com/tetratelabs/wazero/sys"
)

// guest is one run of a module in the child: what the module gets, and what it leaves.
type guest struct {
	input     []byte
	parts     [][]byte // outputs of parts that the run is to join
	stdin     bytes.Reader
	stdout    io.Writer // output, or the log while a reactor is prepared
	output    output
	log       *logStream
	random    *rand.ChaCha8
	clock     clock
	spawned   [][]byte // inputs of the parts that it spawned
	answer    []byte   // the answer to the last question to the parent: a value, or why there is none
	fault     *Error   // why a host function ended the run; nil if none did
	preparing bool     // a reactor is being prepared, so there is no task yet
}

// newGuest returns the run that a frame asks for.
func newGuest(frame *runFrame, input []byte, log *logStream) *guest {
	g := &guest{
		input: input, parts: frame.parts, output: output{limit: int(frame.output)}, log: log,
		random: rand.NewChaCha8(frame.seed),
	}
	g.stdin.Reset(input)
	g.stdout = &g.output
	return g
}

// newPreparation returns the run in which a reactor is prepared. It gets nothing of the call that will
// follow, so that all instances are alike. What it prints goes to the log.
func newPreparation(log *logStream) *guest {
	return &guest{stdout: log, log: log, random: rand.NewChaCha8([seedSize]byte{}), preparing: true}
}

// fail ends the run with a panic, which wazero turns into a trap.
func (g *guest) fail(kind Kind, format string, args ...any) {
	g.fault = failure(kind, format, args...)
	panic(g.fault)
}

// explain returns the reason why a run ended, or nil if it succeeded. err is what wazero returned.
func (g *guest) explain(err error, m *memory) error {
	var (
		exit  *sys.ExitError
		known *Error
	)
	exited := errors.As(err, &exit)
	switch {
	case m.missing > 0:
		// This is also a failure if the run went on without the memory. At another peer the output might be
		// different.
		return failure(KindCrashed, "this peer's system had no %d MiB of memory for it; its limit is %d MiB", mebibytes(m.missing), m.limit>>20)
	case g.fault != nil:
		return g.fault
	case g.output.over:
		return failure(KindOutput, "it wrote more than %d bytes", g.output.limit)
	case err == nil || exited && exit.ExitCode() == 0:
		return nil
	case m.refused > 0:
		return failure(KindMemory, "it failed after it was refused %d MiB of memory; the limit is %d MiB", mebibytes(m.refused), m.limit>>20)
	case errors.As(err, &known):
		return known
	case exited:
		return exitError(exit.ExitCode())
	default:
		return failure(KindTrap, "%v", err)
	}
}

// exitError returns the error for an exit code.
func exitError(code uint32) *Error {
	return &Error{Kind: KindExit, Exit: code, Text: fmt.Sprintf("exit code %d", code)}
}

// mebibytes returns a number of bytes in MiB, rounded up.
func mebibytes(n uint64) uint64 { return (n + 1<<20 - 1) >> 20 }

// clock is the time that a module sees. It begins at the same moment in each run, so that all runs give the
// same output. Each look moves it on a little, and sleeping moves it on by that time. Otherwise a module
// that waits for the clock would wait for ever.
type clock struct{ passed int64 } // nanoseconds

const (
	// clockStart is the beginning, in seconds since 1970: 2022-01-01 00:00 UTC.
	clockStart = 1640995200
	// clockTick is how far a look moves the clock on, in nanoseconds.
	clockTick = 1000
)

// walltime returns the time of day.
func (c *clock) walltime() (sec int64, nsec int32) {
	c.passed += clockTick
	return clockStart + c.passed/1e9, int32(c.passed % 1e9)
}

// nanotime returns the time since the beginning, in nanoseconds.
func (c *clock) nanotime() int64 {
	c.passed += clockTick
	return c.passed
}

// sleep moves the clock on without waiting. At the end of its range, the clock stops.
func (c *clock) sleep(ns int64) {
	if ns > 0 {
		c.passed = max(c.passed, c.passed+ns)
	}
}

// output collects what a module writes, up to its limit.
type output struct {
	bytes []byte
	limit int  // in bytes
	over  bool // the module wrote more
}

// errOutput is the panic of a run whose output is too large.
var errOutput = errors.New("output limit reached")

// Write implements io.Writer. If the output is over its limit, it ends the run with a panic, which wazero
// turns into a trap. If it returned an error, the module could try again for ever.
func (o *output) Write(p []byte) (int, error) {
	if len(p) > o.limit-len(o.bytes) {
		o.over = true
		panic(errOutput)
	}
	o.bytes = append(o.bytes, p...)
	return len(p), nil
}

// logStream sends what a module logs to the parent at once, so that a run that is killed leaves its log.
// The parent decides what is kept.
type logStream struct {
	sandbox *sandbox
	seq     uint32 // number of the run
}

// maxLogFrame is the most bytes of log in one frame.
const maxLogFrame = 32 << 10

// Write implements io.Writer. It never returns an error to the module. If the pipe is broken, it ends the
// process.
func (l *logStream) Write(p []byte) (int, error) {
	for part := range slices.Chunk(p, maxLogFrame) {
		var seq [4]byte
		binary.LittleEndian.PutUint32(seq[:], l.seq)
		if err := l.sandbox.answer(frameLog, seq[:], part); err != nil {
			os.Exit(1)
		}
	}
	return len(p), nil
}
