package compute

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// MaxRetries bounds how often a task may run again after errors of its code. It equals MaxAvoid, so that
// the task can avoid every peer at which it has failed.
const MaxRetries = MaxAvoid

// Spec describes a job: one task for each input.
type Spec struct {
	Code   Code
	Inputs [][]byte
	// Blobs, if not nil, has for each input a reference to bytes that the driver keeps, so that they take
	// no memory here. Inputs then holds nil for these.
	Blobs  []Blob
	Limits Limits
	// Near, if not nil, has for each input the peers that should run its task, at most MaxNear. See [Task].
	Near [][]chord.PeerID
	// MaxErrors is the number of errors of the code after which a task fails. If Verify is set, it counts
	// for each copy of the task. At most MaxRetries + 1; 0 means Config.MaxErrors.
	MaxErrors int
	// Priority of the job's tasks where they wait beside others; see [Task].
	Priority int8
	// Verify, if not 0, is the number of different peers that run each task, at most MaxVerify. The answer
	// that more than half of them give is the result.
	Verify int
	// Deadline is when the job ends even if tasks are left. It is a time of the clock that Submit is called
	// with. Zero: never.
	Deadline time.Time
	// NoBackups keeps slow tasks from running at a second peer at the same time.
	NoBackups bool
	// By names who submitted the job, if that is not the owner of this peer. It is for people.
	By chord.PeerID
	// Run and Step are set if the job is a step of a larger run: the name of that run, and of the step. They are for people.
	Run, Step string
	// Nested says that a task submits the job, and may wait for it. Its tasks then start before the others of their priority, so that
	// few tasks wait at once.
	Nested bool
	// Past is set if the job outlives its owner. The driver must then store [Scheduler.Suspects].
	Past *Past
}

// blob returns the reference for input i, the zero Blob if Inputs has the bytes.
func (s *Spec) blob(i int) Blob {
	if i < len(s.Blobs) {
		return s.Blobs[i]
	}
	return Blob{}
}

// near returns the peers that should run the task of input i.
func (s *Spec) near(i int) []chord.PeerID {
	if i < len(s.Near) {
		return s.Near[i]
	}
	return nil
}

// Errors of Submit, and of calls that name a job. The returned errors wrap them, and add the reason.
var (
	ErrBadSpec   = errors.New("bad job")
	ErrTooLarge  = errors.New("input too large")
	ErrQueueFull = errors.New("queue full")
	ErrNoJob     = errors.New("no such job")
	ErrDraining  = errors.New("peer is stopping")
)

// Submit starts a job and returns its ID. The scheduler keeps the inputs without copying them, so the
// caller must not change them. Errors wrap ErrBadSpec, ErrTooLarge, ErrQueueFull or ErrDraining.
func (s *Scheduler) Submit(now time.Time, spec Spec) (ID, Output, error) {
	s.advance(now)
	bytes, err := s.admit(&spec)
	if err != nil {
		return ID{}, s.settle(), err
	}
	s.trimHistory()
	j := s.newJob(now, &spec)
	s.owner.left += len(j.tasks)
	s.owner.bytes += bytes
	hands := make([]held, len(j.tasks))
	var placed, nested []*held
	for i := range j.tasks {
		o := &j.tasks[i]
		s.owner.tasks[o.task.ID] = o
		// An earlier owner may have ended just as it ran the task for the last time.
		if s.inherit(o); s.accuse(o) {
			continue
		}
		// Several peers are to run the task. It waits like a divided one, and its first copy is queued.
		if j.verify > 0 {
			s.setState(o, TaskForked, nil)
			s.nextCopy(o)
			continue
		}
		hands[i].task = o.task
		// The task names peers. place decides where it goes, once all such tasks are known.
		if len(o.task.Near) > 0 {
			placed = append(placed, &hands[i])
			continue
		}
		if spec.Nested {
			nested = append(nested, &hands[i])
			continue
		}
		s.enqueue(&hands[i], false)
	}
	for _, h := range slices.Backward(nested) {
		s.enqueue(h, true)
	}
	if len(placed) > 0 {
		s.place(placed)
	}
	s.changed(j)
	s.watchDeadline(j)
	// The deadline may have passed already.
	s.expireJobs()
	return j.id, s.settle(), nil
}

// admit checks a job against all limits, and returns the bytes that its inputs take.
func (s *Scheduler) admit(spec *Spec) (int64, error) {
	if s.draining {
		return 0, fmt.Errorf("%w: it takes no jobs", ErrDraining)
	}
	if len(spec.Inputs) == 0 {
		return 0, fmt.Errorf("%w: no inputs, so no tasks", ErrBadSpec)
	}
	if err := spec.Code.validate(); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrBadSpec, err)
	}
	if spec.MaxErrors < 0 || spec.MaxErrors > MaxRetries+1 {
		return 0, fmt.Errorf("%w: a task may fail %d times, the limit is %d", ErrBadSpec, spec.MaxErrors, MaxRetries+1)
	}
	if err := spec.Limits.validate(); err != nil {
		return 0, fmt.Errorf("%w: %w", ErrBadSpec, err)
	}
	if spec.Priority < -MaxPriority || spec.Priority > MaxPriority {
		return 0, fmt.Errorf("%w: priority %d, want %d to %d", ErrBadSpec, spec.Priority, -MaxPriority, MaxPriority)
	}
	if spec.Verify < 0 || spec.Verify > MaxVerify {
		return 0, fmt.Errorf("%w: verified by %d peers, the limit is %d", ErrBadSpec, spec.Verify, MaxVerify)
	}
	var bytes int64
	for i, in := range spec.Inputs {
		if n := len(in) + spec.blob(i).Size; n > s.cfg.MaxInput {
			return 0, fmt.Errorf("%w: input %d has %s, the limit is %s", ErrTooLarge, i, bytesOf(n), bytesOf(s.cfg.MaxInput))
		}
		bytes += int64(taskOverhead + len(in) + sizeOfPeers(spec.near(i)))
	}
	if spec.Blobs != nil && len(spec.Blobs) != len(spec.Inputs) {
		return 0, fmt.Errorf("%w: %d blobs for %d inputs", ErrBadSpec, len(spec.Blobs), len(spec.Inputs))
	}
	if spec.Past != nil && len(spec.Past.Keys) != len(spec.Inputs) {
		return 0, fmt.Errorf("%w: %d keys for %d inputs", ErrBadSpec, len(spec.Past.Keys), len(spec.Inputs))
	}
	if spec.Near != nil && len(spec.Near) != len(spec.Inputs) {
		return 0, fmt.Errorf("%w: peers near %d inputs of %d", ErrBadSpec, len(spec.Near), len(spec.Inputs))
	}
	for _, near := range spec.Near {
		if len(near) > MaxNear || slices.ContainsFunc(near, func(p chord.PeerID) bool { return len(p) > MaxPeerID }) {
			return 0, fmt.Errorf("%w: %d peers near, the limit is %d", ErrBadSpec, len(near), MaxNear)
		}
	}
	if n := len(spec.Inputs); s.owner.left+n > s.cfg.MaxTasks {
		return 0, fmt.Errorf("%w: %d tasks wait or run and %d more would pass the limit of %d", ErrQueueFull, s.owner.left, n, s.cfg.MaxTasks)
	}
	if s.owner.bytes+bytes > s.cfg.MaxBytes {
		return 0, fmt.Errorf("%w: inputs of unfinished tasks take %s and %s more would pass the limit of %s",
			ErrQueueFull, bytesOf(s.owner.bytes), bytesOf(bytes), bytesOf(s.cfg.MaxBytes))
	}
	return bytes, nil
}

// newJob makes the record of a job, with a task for each input.
func (s *Scheduler) newJob(now time.Time, spec *Spec) *job {
	s.owner.counter++
	id, secret := jobID(s.cfg.Self, s.cfg.Session, s.owner.counter, s.rng.Uint64())
	j := &job{
		id:        id,
		number:    s.owner.counter,
		secret:    secret,
		code:      spec.Code,
		maxErrors: spec.MaxErrors,
		verify:    uint8(spec.Verify),
		tasks:     make([]owned, len(spec.Inputs)),
		left:      len(spec.Inputs),
		byPeer:    make(map[chord.PeerID]int),
		submitted: now,
		deadline:  spec.Deadline,
		by:        spec.By,
		run:       spec.Run,
		step:      spec.Step,
		noBackups: spec.NoBackups,
		past:      spec.Past,
	}
	if j.maxErrors == 0 {
		j.maxErrors = s.cfg.MaxErrors
	}
	for i, in := range spec.Inputs {
		j.tasks[i] = owned{job: j, state: TaskQueued, task: Task{
			ID: TaskID(j.id, ID{}, uint32(i)), Job: j.id, Index: uint32(i),
			Code: spec.Code, Input: in, Blob: spec.blob(i), Limits: spec.Limits, Owner: s.cfg.Self, Attempt: 1,
			Priority: spec.Priority, Near: spec.near(i),
		}}
		j.sign(&j.tasks[i].task)
	}
	j.count[TaskQueued] = len(j.tasks)
	s.owner.jobs[j.id] = j
	s.owner.order = append(s.owner.order, j)
	return j
}

// jobID makes the ID of a job and its secret. Both come from one hash over random bits, so nobody can
// foresee them, or compute one from the other.
func jobID(self chord.PeerID, session, n, nonce uint64) (id ID, secret [16]byte) {
	b := binary.BigEndian.AppendUint64(nil, session)
	b = binary.BigEndian.AppendUint64(b, n)
	b = binary.BigEndian.AppendUint64(b, nonce)
	h := sha256.Sum256(append(b, self...))
	return ID(h[:16]), [16]byte(h[16:])
}
