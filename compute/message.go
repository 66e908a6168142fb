package compute

import (
	"errors"
	"fmt"
	"slices"

	"github.com/chorus-net/chorus/chord"
)

// Kind says what a message asks or tells. The numbers are part of the protocol, and never change.
type Kind uint8

// The kinds of messages; doc.go tells how they play together.
const (
	KindLoad    Kind = 1  // gossip: how busy peers are; registers a sleeper
	KindWake    Kind = 2  // victim to sleeper: there is work here
	KindSteal   Kind = 3  // thief to victim: give me half of your queue
	KindGive    Kind = 4  // victim to thief: tasks, or none
	KindTaken   Kind = 5  // thief to victim: you may forget what you gave
	KindHold    Kind = 6  // holder to owner: I hold these of your tasks
	KindHeld    Kind = 7  // owner to holder: noted; drop those
	KindResult  Kind = 8  // holder to owner: outcomes
	KindSettled Kind = 9  // owner to holder: outcomes noted
	KindCancel  Kind = 10 // owner to holder: drop a job's tasks, or some tasks
	KindReturn  Kind = 11 // holder to owner: I stop; take these back
)

// kindNames are the names of the kinds, by number.
var kindNames = [...]string{"none", "load", "wake", "steal", "give", "taken", "hold", "held", "result", "settled", "cancel", "return"}

// String returns the kind's name in lower case.
func (k Kind) String() string {
	if int(k) < len(kindNames) {
		return kindNames[k]
	}
	return fmt.Sprintf("kind(%d)", uint8(k))
}

// Ref names one attempt at a task, as a holder sees it.
type Ref struct {
	Task    ID
	Attempt uint32
	Hop     uint32 // how often the attempt had changed hands when it came to this holder
	Token   uint64 // the token of the attempt, in messages that tell the owner who has it; see token.go
	Running bool   // a worker has started it
	Watch   Watch  // how that run is watched
}

// Lane is the number of a peer's queued tasks that need one capability.
type Lane struct {
	Cap    string
	Queued uint32
	// Starved says that the peer cannot run these tasks itself. They wait for thieves.
	Starved bool
}

// Load says how busy a peer is. The peer itself makes it, and others may pass it on.
type Load struct {
	Peer chord.PeerID
	// Seq orders the loads of a peer, also across its restarts: it begins at the number of the peer's
	// session.
	Seq     uint64
	Slots   uint32 // workers
	Running uint32 // workers that are busy
	Lanes   []Lane // longest queues first, at most MaxLanes
	Hops    uint8  // how many peers passed it on
}

// Message is what schedulers send to each other. All kinds share one flat record, and Kind says which
// fields count. Messages may be lost, repeated and reordered.
type Message struct {
	Kind Kind
	From chord.PeerID // set by the receiving driver from the connection
	To   chord.PeerID
	// Session tells the lives of the sender apart. A greater number means that the sender no longer has
	// what it held for the receiver, because it has restarted or has given up on the receiver.
	Session uint64
	// Seq numbers a request (Steal, Hold, Result) or a transfer (Give). The answer to it (Taken, Held,
	// Settled) carries the same number.
	Seq uint64
	Re  uint64 // Give: the Steal that it answers, 0 on a repeat

	Load  Load     // Load, Wake, Steal, Give: the sender's
	Loads []Load   // Load: what the sender heard of others
	Funcs []string // Load, Steal: what the sender can run, sorted

	Has   Resources // Load, Steal: what the sender has
	Needs []string  // Load, Steal: the functions that have needs at the sender, each as Code.Cap writes it
	Free  Resources // Steal, Load with Register: what the sender can spare now

	Register bool // Load: the sender has no work, and asks to be woken when there is some
	Busy     bool // Load: the sender was woken, and has found other work already
	Pending  bool // Taken: the tasks have arrived, and their owners do not know yet where they are
	Unknown  bool // Taken: the sender has never heard of that transfer

	Room      uint32 // Steal: tasks that the thief has room for
	RoomBytes uint64 // Steal: bytes of input that it has room for
	Tasks     []Task // Give; empty with a Seq asks about an earlier one
	Refs      []Ref  // Hold, Result: held; Held, Cancel: drop; Taken: refused; Settled: whose parts to drop; Return: returned
	Results   []Result
	Job       ID // Cancel: all tasks of this job
}

// Bounds of one message, whoever sent it. A message beyond them is refused whole.
const (
	MaxFuncs        = 1024    // names in Funcs
	MaxLanes        = 16      // lanes in a Load
	MaxLoads        = 16      // entries in Loads
	MaxMessageTasks = 4096    // Tasks, Results
	MaxMessageRefs  = 8192    // Refs
	MaxAvoid        = 8       // peers in Task.Avoid
	MaxBlob         = 1 << 20 // bytes of an input, output, log or error, above any configured limit
	MaxPeerID       = 128     // bytes of a peer ID
)

// maxCap bounds a capability with needs, in bytes.
const maxCap = MaxFuncName + len(needsMark) + maxNeeds

// ErrBadMessage is wrapped by the errors that Step returns for a message that
// breaks the protocol. Such a message changes nothing.
var ErrBadMessage = errors.New("bad message")

// Validate checks everything that can be checked without state: the kind, the bounds, and that each task is
// complete. It does not look at From and To.
func (m *Message) Validate() error {
	if err := m.validate(); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrBadMessage, m.Kind, err)
	}
	return nil
}

// validate is Validate without the context of the error.
func (m *Message) validate() error {
	switch {
	case m.Kind < KindLoad || m.Kind > KindReturn:
		return errors.New("unknown kind")
	case len(m.Funcs) > MaxFuncs:
		return fmt.Errorf("%d functions", len(m.Funcs))
	case len(m.Needs) > MaxFuncs || slices.ContainsFunc(m.Needs, func(s string) bool { return len(s) > maxCap }):
		return fmt.Errorf("needs of %d functions, or too long ones", len(m.Needs))
	case max(len(m.Has), len(m.Free)) > 2*maxResources: // the cores come on top of Config.Has
		return fmt.Errorf("resources of %d bytes", max(len(m.Has), len(m.Free)))
	case len(m.Loads) > MaxLoads:
		return fmt.Errorf("%d loads", len(m.Loads))
	case len(m.Tasks) > MaxMessageTasks:
		return fmt.Errorf("%d tasks", len(m.Tasks))
	case len(m.Results) > MaxMessageTasks:
		return fmt.Errorf("%d results", len(m.Results))
	case len(m.Refs) > MaxMessageRefs:
		return fmt.Errorf("%d refs", len(m.Refs))
	}
	if !slices.IsSorted(m.Funcs) {
		return errors.New("functions are not sorted")
	}
	for _, f := range m.Funcs {
		if len(f) > MaxFuncName {
			return fmt.Errorf("function name of %d bytes", len(f))
		}
	}
	if err := m.Load.validate(); err != nil {
		return err
	}
	for i := range m.Loads {
		if err := m.Loads[i].validate(); err != nil {
			return err
		}
	}
	for i := range m.Tasks {
		if err := m.Tasks[i].validate(); err != nil {
			return fmt.Errorf("task %d: %w", i, err)
		}
	}
	for i := range m.Results {
		r := &m.Results[i]
		if err := r.checkFork(); err != nil {
			return fmt.Errorf("result %d: %w", i, err)
		}
		if len(r.Output) > MaxBlob || len(r.Err) > MaxBlob || len(r.Log) > MaxBlob {
			return fmt.Errorf("result %d: more than %d bytes", i, MaxBlob)
		}
		if r.Elapsed < 0 {
			return fmt.Errorf("result %d: took %s", i, r.Elapsed)
		}
	}
	return nil
}

// validate checks the bounds of a load.
func (l *Load) validate() error {
	switch {
	case len(l.Lanes) > MaxLanes:
		return fmt.Errorf("%d lanes", len(l.Lanes))
	case len(l.Peer) > MaxPeerID:
		return fmt.Errorf("peer ID of %d bytes", len(l.Peer))
	}
	for _, a := range l.Lanes {
		if len(a.Cap) > maxCap {
			return fmt.Errorf("function name of %d bytes", len(a.Cap))
		}
	}
	return nil
}

// validate checks that a task is complete and within the bounds. The ID must follow from job, parent and
// index, so that nobody can send a task under the ID of another.
func (t *Task) validate() error {
	switch {
	case t.ID != TaskID(t.Job, t.Parent, t.Index):
		return errors.New("ID is not the hash of job, parent and index")
	case t.Attempt == 0:
		return errors.New("attempt 0")
	case t.Owner == "" || len(t.Owner) > MaxPeerID:
		return fmt.Errorf("owner of %d bytes", len(t.Owner))
	case len(t.Parts) > MaxFork || !t.Join && len(t.Parts) > 0:
		return fmt.Errorf("outputs of %d parts", len(t.Parts))
	case len(t.Input)+sizeOf(t.Parts) > MaxBlob:
		return fmt.Errorf("input of %d bytes", len(t.Input)+sizeOf(t.Parts))
	case len(t.Near) > MaxNear:
		return fmt.Errorf("%d peers near", len(t.Near))
	case len(t.Avoid) > MaxAvoid:
		return fmt.Errorf("%d peers to avoid", len(t.Avoid))
	case t.Watch > WatchAlone || t.Pause < 0 || t.Pause > maxPause:
		return fmt.Errorf("watch %d after %s", t.Watch, t.Pause)
	case t.Priority < spare || t.Priority > MaxPriority:
		return fmt.Errorf("priority %d", t.Priority)
	}
	if err := t.Limits.validate(); err != nil {
		return err
	}
	return t.Code.validate()
}
