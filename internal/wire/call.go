package wire

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/internal/rpc"
)

// Call describes one call of the control socket. calls.go has a row for each.
type Call struct {
	Method rpc.Method
	// Name appears in errors, logs and metrics.
	Name string
	// Role is what a guest needs to have a member carry out the call. No member carries out a call with
	// rpc.RoleControl for another peer. The owner of a peer may make all calls.
	Role rpc.Role
	// MaxBytes bounds the request.
	MaxBytes int
	// Limit says how long the caller waits for the answer.
	Limit Limit
	// Repeatable says that the call may be made twice. A guest then tries another member if the first one is lost.
	Repeatable bool
	// Guest says what a guest does when its owner makes the call.
	Guest GuestAction
}

// Limit holds the time limits of a call.
type Limit struct {
	// Client is how long a client of the socket waits if its context has no deadline. Zero means no limit.
	Client time.Duration
	// Guest is how long a guest waits for a member that has received the request.
	Guest time.Duration
}

// GuestAction is what a guest does with a call of its owner.
type GuestAction uint8

// The actions of a guest.
const (
	GuestRefuses  GuestAction = iota // it says that the call needs a member
	GuestForwards                    // it sends the request to a member as it is, and the member checks the role
	GuestAnswers                     // it runs the handler itself, which may make calls at members
)

const (
	// KeyTimeout is how long a client waits for an operation on keys: the 5 s that the peer gives it, and the way back.
	KeyTimeout = 5*time.Second + 100*time.Millisecond
	// JobPoll is how long a long poll for a job lasts. The client asks again after it.
	JobPoll = time.Minute
	// WatchPoll is how long a long poll for events or rows lasts. The client asks again after it.
	WatchPoll = 30 * time.Second
)

// The time limits that rows use.
var (
	keyLimit   = Limit{Client: KeyTimeout, Guest: 20 * time.Second}
	plainLimit = Limit{Guest: 20 * time.Second}
	slowLimit  = Limit{Guest: time.Minute}
	jobLimit   = Limit{Guest: 2 * JobPoll}
	watchLimit = Limit{Guest: 2 * WatchPoll}
	rowsLimit  = Limit{Guest: 2*WatchPoll + time.Minute} // one row may have many MiB, and the line may be slow
)

// The sizes of requests that rows use, in bytes.
const (
	small = rpc.DefaultMaxBytes
	// large is more than a value may have. So a value that is too large reaches the node, whose error says what to do.
	large     = 2 << 20
	oneTxn    = 3 << 20         // a transaction's 1.5 MiB in base64, with room for keys that JSON escapes
	oneChunk  = 256<<10 + small // of a large value
	oneBlock  = 4<<20 + small   // of a backup file
	fileParts = 5 << 20         // what a MapReduce asks a client for at once
)

// The values of Call.Repeatable, for rows to read well.
const once, repeatable = false, true

// calls holds all rows by their numbers. It does not change after the package is initialised.
var calls = make(map[rpc.Method]Call)

// row adds a call to the table, and returns its number.
func row(m rpc.Method, name string, role rpc.Role, maxBytes int, limit Limit, repeats bool, guest GuestAction) rpc.Method {
	if other, taken := calls[m]; taken {
		panic(fmt.Sprintf("wire: the calls %s and %s both have the number %d", other.Name, name, m))
	}
	calls[m] = Call{Method: m, Name: name, Role: role, MaxBytes: maxBytes, Limit: limit, Repeatable: repeats, Guest: guest}
	return m
}

// CallOf returns the row of a call. For a number that has none it returns the zero Call, which a guest refuses.
func CallOf(m rpc.Method) Call { return calls[m] }

// Calls returns all rows in the order of their numbers.
func Calls() []Call {
	return slices.SortedFunc(maps.Values(calls), func(a, b Call) int { return cmp.Compare(a.Method, b.Method) })
}
