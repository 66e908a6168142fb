package wasm

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/tetratelabs/wazero"
)

// childVariable is the environment variable by which a process knows that it is a sandbox. The child gets
// no other variables, except for the settings of the Go runtime.
const childVariable = "CHORUS_WASM_SANDBOX"

// These are the file descriptors of the child's pipes. Standard output is not used, because packages of the
// program may print something when they are initialised.
const (
	childRequests = 3
	childAnswers  = 4
)

// maxRequest is how many bytes a frame of the parent may have.
const maxRequest = MaxModule + MaxInput + 1<<10

// RunIfChild has to be called first in the main function of a program that sets [Config.Lent]. In a process
// that a Pool has started, it serves as the sandbox and never returns. In any other process it returns at
// once.
func RunIfChild() {
	if os.Getenv(childVariable) == "" {
		return
	}
	if err := runChild(); err != nil {
		fmt.Fprintln(os.Stderr, "sandbox:", err)
		os.Exit(1)
	}
	os.Exit(0)
}

// runChild serves the parent until the process ends.
func runChild() error {
	if err := confine(); err != nil {
		return err
	}
	requests := make(chan request)
	go readRequests(bufio.NewReader(os.NewFile(childRequests, "requests")), requests)
	s := &sandbox{
		requests: requests,
		answers:  bufio.NewWriterSize(os.NewFile(childAnswers, "answers"), 64<<10),
		modules:  make(map[[hashSize]byte]*loaded),
	}
	return s.serve(context.Background())
}

// request is a frame from the parent.
type request struct {
	kind frameKind
	body []byte
}

// readRequests reads the frames of the parent. It has a goroutine of its own, so that the process ends with
// its parent also while a module is in an endless loop.
func readRequests(in io.Reader, requests chan<- request) {
	for {
		kind, body, err := readFrame(in, maxRequest)
		if err != nil {
			os.Exit(0)
		}
		requests <- request{kind, body}
	}
}

// sandbox is the child's side. It has the runtimes, the compiled modules, and the instances of reactors.
type sandbox struct {
	requests <-chan request
	answers  *bufio.Writer
	cached   wazero.Runtime // runtime with the cache directory
	plain    wazero.Runtime // runtime without it, made when the other one fails
	modules  map[[hashSize]byte]*loaded
	largest  uint64 // size of the largest memory that a module may get, in bytes
	seq      uint32 // number of the present run
	guest    *guest // the present run
	runs     uint64 // how many there were
}

// loaded is a module that was compiled.
type loaded struct {
	module  wazero.CompiledModule
	runtime wazero.Runtime
	reactor bool
	once    bool      // an instance serves only one run, because the module changes what cannot be restored
	globals int       // how many globals of a reactor are exported for rewind
	warm    *instance // an instance of a reactor that is ready for the next run; nil if there is none
	used    uint64    // number of the last run
}

// maxWarm is how many bytes of memory all instances that wait may have together.
const maxWarm = 256 << 20

// serve answers requests until the process ends. It returns an error only for the protocol or the pipe. A
// failure of a module is an answer.
func (s *sandbox) serve(ctx context.Context) error {
	var setup setupFrame
	if r := <-s.requests; r.kind != frameSetup {
		return fmt.Errorf("frame %d before setup", r.kind)
	} else if err := setup.decode(r.body); err != nil {
		return err
	}
	if setup.version != protocolVersion {
		return fmt.Errorf("parent speaks version %d, this is %d", setup.version, protocolVersion)
	}
	if err := limitData(setup.data); err != nil {
		return err
	}
	s.largest = setup.memory
	config := wazero.NewRuntimeConfig()
	// Without the directory everything works, but after a restart modules have to be compiled again.
	if cache, err := wazero.NewCompilationCacheWithDir(setup.cache); err == nil {
		config = config.WithCompilationCache(cache)
	}
	var err error
	if s.cached, err = s.newRuntime(ctx, config); err != nil {
		return err
	}
	if err := s.answer(frameHello, []byte{protocolVersion}); err != nil {
		return err
	}
	for r := range s.requests {
		var err error
		switch r.kind {
		case frameLoad:
			err = s.load(ctx, r.body)
		case frameDrop:
			err = s.drop(ctx, r.body)
		case frameRun:
			err = s.run(ctx, r.body)
		default:
			err = fmt.Errorf("unexpected frame %d", r.kind)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// answer sends a frame to the parent.
func (s *sandbox) answer(kind frameKind, parts ...[]byte) error {
	if err := writeFrame(s.answers, kind, parts...); err != nil {
		return err
	}
	return s.answers.Flush()
}

// load compiles a module.
func (s *sandbox) load(ctx context.Context, body []byte) error {
	if len(body) < 4+hashSize {
		return errShortFrame
	}
	done := doneFrame{seq: binary.LittleEndian.Uint32(body)}
	hash := [hashSize]byte(body[4:])
	if _, ok := s.modules[hash]; !ok {
		l, err := s.compile(ctx, body[4+hashSize:])
		if err != nil {
			done.outcome, done.text = outcomeOf(KindModule), err.Error()
		} else {
			s.modules[hash] = l
		}
	}
	return s.answer(frameLoaded, done.encode())
}

// drop forgets a module.
func (s *sandbox) drop(ctx context.Context, body []byte) error {
	if len(body) != hashSize {
		return errShortFrame
	}
	hash := [hashSize]byte(body)
	l, ok := s.modules[hash]
	if !ok {
		return nil
	}
	delete(s.modules, hash)
	return errors.Join(l.dropWarm(ctx), l.module.Close(ctx))
}

// run runs a module, and sends its output.
func (s *sandbox) run(ctx context.Context, body []byte) error {
	var frame runFrame
	input, err := frame.decode(body)
	if err != nil {
		return err
	}
	l, ok := s.modules[frame.hash]
	if !ok {
		return fmt.Errorf("module %x is not loaded", frame.hash[:8])
	}
	log := &logStream{sandbox: s, seq: frame.seq}
	s.seq, s.guest = frame.seq, newGuest(&frame, input, log)
	g := s.guest
	if l.warm != nil && !l.warm.suits(uint64(frame.memory)) {
		if err := l.dropWarm(ctx); err != nil {
			return err
		}
	}
	warm := l.warm != nil
	i, err := s.take(ctx, l, uint64(frame.memory))
	ended := err != nil // also if the module has ended itself with an exit code
	if err == nil {
		err = i.call(ctx)
		ended = err != nil || i.module.IsClosed()
	}
	done := doneFrame{seq: frame.seq, warm: warm, memory: i.memory.peak}
	var out []byte
	var f *Error
	if errors.As(g.explain(err, &i.memory), &f) {
		done.outcome, done.exit, done.text = outcomeOf(f.Kind), f.Exit, f.Text
	} else {
		out, done.spawned = g.output.bytes, g.spawned
	}
	if err := s.answer(frameDone, done.encode(), out); err != nil {
		return err
	}
	// The parent has the answer, so nobody waits for what follows.
	if ended || !l.reactor || l.once || !i.rewind() {
		return i.close(ctx)
	}
	return s.keep(ctx, l, i)
}
