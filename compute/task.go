package compute

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// ID names a job or a task. It is the first 16 bytes of a SHA-256. For a task these are the hash of the
// job, the parent and the index.
type ID [16]byte

// TaskID returns the ID of the task with the given index below parent. parent is the zero ID for a task of
// the job itself. Anybody can compute the ID, so it proves nothing; see token.go.
func TaskID(job, parent ID, index uint32) ID {
	var b [36]byte
	copy(b[:], job[:])
	copy(b[16:], parent[:])
	binary.BigEndian.PutUint32(b[32:], index)
	h := sha256.Sum256(b[:])
	return ID(h[:16])
}

// ParseID reads an ID written by String.
func ParseID(s string) (ID, error) {
	var id ID
	if len(s) != 2*len(id) {
		return ID{}, fmt.Errorf("parse ID: %d hex digits, want %d", len(s), 2*len(id))
	}
	if _, err := hex.Decode(id[:], []byte(s)); err != nil {
		return ID{}, fmt.Errorf("parse ID: %w", err)
	}
	return id, nil
}

// String returns the ID as 32 hex digits.
func (id ID) String() string { return hex.EncodeToString(id[:]) }

// Short returns the first 8 hex digits, for people and logs.
func (id ID) Short() string { return hex.EncodeToString(id[:4]) }

// Code says what a task runs. Exactly one of Func and Module is set.
type Code struct {
	// Func is the full name of a registered Go function, with its version: "resize/v1".
	Func string
	// Module is the SHA-256 of a WebAssembly module that is kept in the store. Size is its length in bytes.
	Module [32]byte
	Size   int64
	// Needs is what each task needs beside the code, in at most 256 bytes. "" is one core. In Output.Run
	// it is what the task was given, which includes what its function needs at this peer, and no labels.
	Needs Resources
}

// CapWASM is the capability of a peer that can run WebAssembly modules. It stands beside the names of its
// functions. It cannot be mistaken for one, since full function names end in a version.
const CapWASM = "wasm"

// Cap returns the capability that a peer must have to run the code: the function's full name, or CapWASM
// for any module. If the code has Needs, a question mark and these follow.
func (c Code) Cap() string {
	name := cmp.Or(c.Func, CapWASM)
	if c.Needs != "" {
		return name + needsMark + string(c.Needs)
	}
	return name
}

// String names the code for people: the function, or the start of the module's hash.
func (c Code) String() string {
	if c.Func != "" {
		return c.Func
	}
	return "wasm:" + hex.EncodeToString(c.Module[:4])
}

// validate reports why the code cannot be run anywhere.
func (c Code) validate() error {
	isModule := c.Module != [32]byte{}
	switch {
	case c.Func == "" && !isModule:
		return errors.New("neither function nor module")
	case c.Func != "" && isModule:
		return errors.New("both function and module")
	case c.Size < 0 || c.Func != "" && c.Size != 0:
		return fmt.Errorf("module size %d", c.Size)
	case c.Func != "":
		if name, err := FuncName(c.Func); err != nil || name != c.Func {
			return fmt.Errorf("function %q is not NAME/vN", c.Func)
		}
	}
	return c.Needs.CheckNeeds()
}

// MaxFuncName is the length limit of a function's full name, in bytes.
const MaxFuncName = 128

// FuncName returns the full name NAME/vN of a function. A name without a version means version 1, so
// "sha256" becomes "sha256/v1". Names consist of letters, digits and the characters . _ - and /.
func FuncName(s string) (string, error) {
	full := s
	name, version, ok := cutVersion(s)
	if !ok {
		name, version, full = s, 1, s+"/v1"
	}
	switch {
	case name == "" || strings.HasPrefix(name, "/") || strings.HasSuffix(name, "/"):
		return "", fmt.Errorf("function name %q: want NAME or NAME/vN", s)
	case version == 0:
		return "", fmt.Errorf("function name %q: versions count from 1", s)
	case len(full) > MaxFuncName:
		return "", fmt.Errorf("function name %q: longer than %d bytes", s[:32]+"...", MaxFuncName)
	}
	for _, r := range name {
		if !strings.ContainsRune("._-/", r) && (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') {
			return "", fmt.Errorf("function name %q: %q is not allowed", s, r)
		}
	}
	return full, nil
}

// cutVersion splits "name/v12" into "name" and 12. It reports false if the name has no version.
func cutVersion(s string) (name string, version uint32, ok bool) {
	i := strings.LastIndex(s, "/v")
	if i < 0 {
		return "", 0, false
	}
	digits := s[i+2:]
	n, err := strconv.ParseUint(digits, 10, 32)
	if err != nil || strconv.FormatUint(n, 10) != digits {
		return "", 0, false
	}
	return s[:i], uint32(n), true
}

// Limits bound one attempt at a task. A zero field means the default of the peer that runs the attempt.
type Limits struct {
	Time   time.Duration
	Memory int64 // bytes
	Output int64 // bytes
	// Grant is the namespace of the store whose keys a module may read and write; "" means none. Go
	// functions do not need one: they are part of the program, and trusted.
	Grant string
}

// MaxGrant is the length limit of Limits.Grant, in bytes.
const MaxGrant = 512

// validate reports a limit that is impossible.
func (l Limits) validate() error {
	switch {
	case l.Time < 0 || l.Memory < 0 || l.Output < 0:
		return errors.New("negative limit")
	case len(l.Grant) > MaxGrant:
		return fmt.Errorf("grant of %d bytes", len(l.Grant))
	}
	return nil
}

// Task is one unit of work. It is plain data, and a thief gets all of it.
type Task struct {
	ID     ID
	Job    ID
	Parent ID     // the task of which it is a part; zero for a task of the job itself
	Index  uint32 // number below the parent, or within the job
	Code   Code
	Input  []byte
	// Blob, if its Size is not 0, stands for an input that the driver keeps. The driver puts the bytes into
	// Input wherever the task leaves the scheduler: in Output.Send and Output.Run. Only tasks of this
	// peer's own jobs have a Blob, and it is not sent to others.
	Blob Blob
	// Join says that the task was divided, that all its parts are done, and that this run joins them. Input
	// is then the Output of the run that divided the task, and Parts are the outputs of the parts, in their
	// order.
	Join   bool
	Parts  [][]byte
	Limits Limits
	Owner  chord.PeerID // the peer that submitted it and keeps its state
	// Attempt counts from 1. Only a result of the attempt that the owner takes for the current one has an
	// effect.
	Attempt uint32
	// Hop counts how often this attempt has changed hands. If several peers claim it, the owner believes
	// the highest hop.
	Hop uint32
	// Token travels with the attempt from hand to hand. The owner ignores claims about the attempt that do
	// not show it; see [Ref], [Result] and token.go.
	Token uint64
	// Avoid lists peers at which earlier attempts have failed. They leave the task to others for a while.
	// If Apart is set, they must never run it: the task is a copy, and they have run another one.
	Avoid []chord.PeerID
	Apart bool
	// Near lists peers that have the data which the task is about. One of them should run it, unless they
	// are much busier than others.
	Near []chord.PeerID
	// Priority goes from -MaxPriority to MaxPriority. Of the tasks that wait at a peer, those with a higher
	// one start first and are stolen first.
	Priority int8
	// Share is about how often one of the job's tasks would have to be halved to make a task of this size.
	// It tells large parts from small ones.
	Share uint8
	// Watch says how the run is watched, since the task may have ended a peer. With WatchAlone it starts after Pause.
	Watch Watch
	Pause time.Duration
	// Waited is how long the task was in this peer's queue. It is set in Output.Run alone.
	Waited time.Duration
}

// Blob refers to an input that the driver keeps, so that the inputs of a large job take no memory.
type Blob struct {
	File uint64 // a number that the driver gives
	At   int64  // offset in the file
	Size int    // bytes; 0: there is no Blob
}

// maxShare is the highest Share. Smaller tasks are all taken to be equally small.
const maxShare = 30

// weight estimates the work of a task, to compare it with others that may be stolen together with it. Each
// part has an equal share of the work of the task that was divided. A run that joins parts has next to
// none.
func (t *Task) weight() uint64 {
	if t.Join {
		return 1
	}
	return 1 << (maxShare - min(t.Share, maxShare))
}

// taskOverhead is roughly the number of bytes that a task takes in a message beside its input.
const taskOverhead = 170

// size returns the bytes that a task takes in memory.
func (t *Task) size() int {
	return taskOverhead + len(t.Input) + sizeOf(t.Parts) + sizeOfPeers(t.Near)
}

// load returns the bytes that a task takes in a message, where the input that the driver keeps is part of
// it.
func (t *Task) load() int { return t.size() + t.Blob.Size }

// sizeOfPeers returns the length of all IDs together.
func sizeOfPeers(peers []chord.PeerID) int {
	n := 0
	for _, p := range peers {
		n += len(p)
	}
	return n
}

// ref returns the reference to the present attempt of a task.
func (t *Task) ref() Ref { return Ref{Task: t.ID, Attempt: t.Attempt, Hop: t.Hop, Token: t.Token} }

// Result is how one attempt ended.
type Result struct {
	Task    ID
	Attempt uint32
	Token   uint64       // of the attempt; the scheduler sets it
	Peer    chord.PeerID // who ran it
	Output  []byte
	// Fork, if not empty, divides the task: it holds the inputs of the parts, at most MaxFork. Output is
	// then handed to the run that joins the outputs of the parts.
	Fork [][]byte
	// Kept says that Peer has the parts in its queue already. The scheduler sets it.
	Kept bool
	Err  string // empty when the task succeeded
	// Crashed tells a failure of the machinery, such as a sandbox that was killed or a peer that was lost,
	// from an error that the code returned.
	Crashed bool
	// Code names the kind of error for programs, and may be empty. The scheduler only passes it on.
	Code    string
	Elapsed time.Duration
	Started time.Time // by the clock of Peer; zero: it did not start, or nobody said
	Worker  uint16    // which of Peer's workers ran it, from 0
	Log     []byte    // what the run wrote to its log; of a long one the beginning and the end
}

const (
	resultOverhead = 90 // rough number of bytes that a result takes beside its contents
	maxCode        = 64 // bytes of Result.Code
)

// CodeTooLarge is the Result.Code of a run whose output is larger than allowed.
const CodeTooLarge = "value-too-large"

// size returns the bytes that a result takes.
func (r *Result) size() int {
	return resultOverhead + len(r.Output) + sizeOf(r.Fork) + len(r.Err) + len(r.Log)
}

// PanicPrefix begins the error of an attempt in which the function panicked.
const PanicPrefix = "panic: "

// Panicked reports whether the code of the task panicked.
func (r *Result) Panicked() bool { return r.Crashed && strings.HasPrefix(r.Err, PanicPrefix) }

// OK reports whether the attempt succeeded.
func (r *Result) OK() bool { return r.Err == "" && !r.Crashed }
