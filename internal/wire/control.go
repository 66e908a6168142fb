package wire

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// Requests of the control socket. Each is the JSON document of a control message. The answers are documents
// of package overlay/client.
type (
	// ControlPut stores a value under a key. The body is the value.
	ControlPut struct {
		Key     string `json:"key"`
		TTLms   int64  `json:"ttl_ms,omitempty"`
		Forever bool   `json:"forever,omitempty"`
		W       string `json:"w,omitempty"`     // how many replicas must have stored it, a client.Level
		Token   string `json:"token,omitempty"` // a client.Token as text

		// Size is the length of a large value, if it is known in advance.
		Size int64 `json:"size,omitempty"`
		// New says of a chunk that the value had none when its upload began.
		New bool `json:"new,omitempty"`
	}
	// ControlGet reads a key. The body of the answer is the value.
	ControlGet struct {
		Key string `json:"key"`
		R   string `json:"r,omitempty"` // how many replicas must agree, a client.Level
		// NoValue asks MethodCtlOpen to leave out the body. An older peer sends it all the same.
		NoValue bool `json:"no_value,omitempty"`
	}
	// ControlSwap sets a register to the body, on condition that the register is at Version.
	ControlSwap struct {
		Key     string `json:"key"`
		Version uint64 `json:"version"`
	}
	// ControlSwapped answers a ControlSwap. Conflict says that the register was at another version. Version
	// and the body then say what the register holds.
	ControlSwapped struct {
		Conflict  bool   `json:"conflict,omitempty"`
		Version   uint64 `json:"version"`
		ExpiresMs int64  `json:"expires_ms,omitempty"` // Unix milliseconds; 0: never
	}
	// ControlRegister is a ControlSwap that can also let the value expire, or delete the register. The
	// answer is a ControlSwapped.
	ControlRegister struct {
		Key     string `json:"key"`
		Version uint64 `json:"version"`
		TTLms   int64  `json:"ttl_ms,omitempty"`
		Delete  bool   `json:"delete,omitempty"`
	}
	// ControlCount adds By to the number in a register. In the answer By is the sum.
	ControlCount struct {
		Key string `json:"key,omitempty"`
		By  int64  `json:"by"`
	}
	// ControlLock is one step of taking, keeping or leaving the lock "NS/NAME". The body is the value of a
	// candidate. The answer is a ControlLocked.
	ControlLock struct {
		Do    string `json:"do"` // LockEnter and so on
		Lock  string `json:"lock"`
		Lease int64  `json:"lease"` // chosen by the candidate at random, above 0
		TTL   int64  `json:"ttl_s,omitempty"`
		// Revision is what the answer to LockEnter or LockTry had. The other steps need it.
		Revision int64 `json:"revision,omitempty"`
	}
	// ControlLocked answers a ControlLock. The body is the value of whoever holds the lock.
	ControlLocked struct {
		Held     bool  `json:"held,omitempty"`     // by the candidate that asks
		Revision int64 `json:"revision,omitempty"` // of the candidate; 0: it did not enter the queue
	}
	// ControlLocks asks for a page of the locks of a namespace.
	ControlLocks struct {
		Namespace string `json:"namespace"`
		After     uint64 `json:"after,omitempty"` // the last lease that the page before has covered
	}

	// ControlLeader asks who leads an election. If Seen is set, and the version is still that, the answer
	// waits for a change for up to half a minute. The answer is a ControlLed, with the value as its body.
	ControlLeader struct {
		Lock string `json:"lock"`
		Seen *int64 `json:"seen,omitempty"`
	}
	// ControlLed tells who leads an election.
	ControlLed struct {
		Revision int64 `json:"revision"` // of the leader's token; 0: nobody leads
		Version  int64 `json:"version"`  // changes with the leader and with its value
	}
	// ControlGuard has a lock protect all keys that begin with Prefix, "NS/PREFIX". Lock "" ends that. A list of
	// them is the answer to a ControlName with the name of a namespace.
	ControlGuard struct {
		Prefix string `json:"prefix"`
		Lock   string `json:"lock,omitempty"`
	}
	// ControlCommit makes chunks that were stored before visible as the value of a key. The body is the
	// manifest that lists them.
	ControlCommit struct {
		ControlPut
		Oldest string `json:"oldest"`           // version of the oldest chunk
		Reused int    `json:"reused,omitempty"` // chunks that were in the store before
	}
	// ControlChunk asks for a chunk of a large value. The body of the answer is the chunk.
	ControlChunk struct {
		Key  string `json:"key"` // key of the value
		Hash []byte `json:"hash"`
		Size int    `json:"size"`
	}
	// ControlWatch asks for the next events of a watch, or ends it.
	ControlWatch struct {
		ID    string `json:"id"`
		Limit int    `json:"limit,omitempty"`
		// Page is the number of the page of events that is wanted, from 1 on. All earlier pages have
		// arrived. Earlier releases send 0, which means the next page that was not sent yet.
		Page uint64 `json:"page,omitempty"`
	}
	// ControlList asks for a page of keys.
	ControlList struct {
		Prefix string `json:"prefix,omitempty"`
		After  Key    `json:"after,omitempty"`
		Limit  int    `json:"limit"`
		// Exact asks MethodCtlList to answer with a list of Key. Earlier releases know only strings.
		Exact bool `json:"exact,omitempty"`
	}
	// ControlChange changes some fields of an object. Names lists their JSON names, and To holds the new
	// values.
	ControlChange[T any] struct {
		Names []string `json:"names"`
		To    T        `json:"to"`
	}
	// ControlName names the job or the peer to which a call refers.
	ControlName struct {
		ID string `json:"id"`
	}
	// ControlInputs brings inputs for a job that will be submitted later. The body holds them one after the
	// other. The first call has no Upload, and its answer says which one to use.
	ControlInputs struct {
		Upload string `json:"upload,omitempty"`
		Sizes  []int  `json:"sizes"`
	}
	// ControlSubmitInputs submits a job whose inputs were brought by ControlInputs. It comes together with
	// the rest of the job's description. Use holds the index of the input of each task.
	ControlSubmitInputs struct {
		Upload string   `json:"upload"`
		Use    []uint32 `json:"use"`
	}
	// ControlRotate replaces the key of a closed ring. For OverlapMs both the old and the new key are
	// valid.
	ControlRotate struct {
		OverlapMs int64 `json:"overlap_ms,omitempty"`
	}
)

// The steps of a ControlLock.
const (
	LockEnter = "enter" // take a place in the queue
	LockTry   = "try"   // take the lock, but no place behind others
	LockWait  = "wait"  // wait until it is the candidate's turn, for about ten seconds
	LockRenew = "renew" // have the time to live begin anew
	LockLeave = "leave" // give up the lock, or the place in the queue
)

// MaxControl bounds a frame of the control socket, in bytes. It is this large because a job's module and
// inputs travel in one frame.
const MaxControl = 64 << 20

// MaxDurableInputs bounds the inputs of a durable job, in bytes. They are stored as records in the ring,
// and the peer that owns the job holds them in memory.
const MaxDurableInputs = 256 << 20

// controlVersion is the first byte of each control message.
const controlVersion = 1

// AppendControl appends a message of the control socket. It consists of a version byte, the length of a
// JSON document as a varint, the document, and the body. So values and modules need not be encoded as JSON.
// doc may be nil.
func AppendControl(b []byte, doc any, body []byte) ([]byte, error) {
	var text []byte
	if doc != nil {
		var err error
		if text, err = json.Marshal(doc); err != nil {
			return nil, fmt.Errorf("encode control message: %w", err)
		}
	}
	b = slices.Grow(b, 1+binary.MaxVarintLen32+len(text)+len(body))
	b = append(b, controlVersion)
	b = binary.AppendUvarint(b, uint64(len(text)))
	b = append(b, text...)
	return append(b, body...), nil
}

// ErrNoDocument means that a message has no document, though one is expected.
var ErrNoDocument = errors.New("parse control message: it has no document")

// ParseControl reads a message of the control socket. It decodes the document into doc, unless that is nil,
// and returns the body, which refers to b. Unknown fields of the document are ignored, so that releases can
// add some.
func ParseControl(b []byte, doc any) (body []byte, err error) {
	if len(b) == 0 || b[0] != controlVersion {
		return nil, errors.New("parse control message: unknown version; client and peer are of different releases")
	}
	size, n := binary.Uvarint(b[1:])
	if n <= 0 || size > uint64(len(b)-1-n) {
		return nil, errors.New("parse control message: cut short")
	}
	text, body := b[1+n:1+n+int(size)], b[1+n+int(size):]
	if doc == nil {
		return body, nil
	}
	if len(text) == 0 {
		return nil, ErrNoDocument
	}
	if err := json.Unmarshal(text, doc); err != nil {
		return nil, fmt.Errorf("parse control message: %w", err)
	}
	return body, nil
}
