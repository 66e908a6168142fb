package wire

import (
	"encoding/binary"
	"errors"

	"github.com/chorus-net/chorus/store"
)

// LogOp says what a LogRequest wants of the leader of a shard's log. Numbers are part of the protocol.
type LogOp byte

// The bodies of requests and answers are encoded by package mvcc, but for those of LogAlive, which are
// empty, and of leases, which overlay/internal/data/ordered encodes.
const (
	LogDo     LogOp = 1  // carry out a command
	LogRange  LogOp = 2  // read keys
	LogStatus LogOp = 3  // how large a namespace is
	LogRenew  LogOp = 4  // have a lease's time begin anew
	LogLease  LogOp = 5  // a lease, what remains of its time, and its keys
	LogLeases LogOp = 6  // the IDs of all leases
	LogAlive  LogOp = 7  // nothing: does the leader get on with its work?
	LogEnd    LogOp = 9  // term and index of the member's last entry, before the shard goes on by force
	LogExport LogOp = 10 // a page of a namespace, for a backup
	LogGuards LogOp = 11 // the guards of a namespace, for a backup
	LogLocal  LogOp = 8  // read keys as the member that is asked has them, which may be old
	LogCopy   LogOp = 12 // copy the state from another peer, whose ID is the body, before becoming a member
	LogTurn   LogOp = 13 // of MethodFollow: wait until nobody is before a waiter of a lock
)

// These are about backups. Any peer answers the first two, without asking another.
const (
	LogHold     LogOp = 20 // begin, renew or end the hold of a backup
	LogRestores LogOp = 21 // nothing: does the member know mvcc.Restore?
	LogHeld     LogOp = 22 // whether a backup has a hold
)

// These ask for answers that may be longer than a message.
const (
	LogChanges   LogOp = 23 // of MethodFollow: changes, of which a long revision comes in parts
	LogLeaseKeys LogOp = 24 // further keys of a lease, after those of LogLease
)

// LogRanges reads many ranges. The ranges of the request, and the pages of the answer, have their lengths in front.
const LogRanges LogOp = 34

// LogRequest asks a member of a shard's Raft group. The shard, and the epoch by which the caller goes,
// are in the header.
type LogRequest struct {
	Op LogOp
	// Member is the incarnation of the member that is meant.
	Member uint64
	// Suspect is the incarnation of a leader that did not answer the caller; 0: none.
	Suspect uint64
	Body    []byte
}

// LogStatusCode tells what became of a LogRequest.
type LogStatusCode byte

// What a member answers.
const (
	LogOK        LogStatusCode = 0 // Body is the answer
	LogElsewhere LogStatusCode = 1 // another member leads: Leader, if that is known
	LogReferral  LogStatusCode = 2 // the shard has a newer configuration: Config
	LogRefused   LogStatusCode = 3 // Body is a result of package mvcc with the error
)

// LogReply answers a LogRequest.
type LogReply struct {
	Status LogStatusCode
	Leader uint64 // an incarnation; 0: not known
	Config store.Config
	Body   []byte
}

// AppendLogRequest appends the encoding of r.
func AppendLogRequest(b []byte, r *LogRequest) []byte {
	b = append(b, byte(r.Op))
	b = binary.BigEndian.AppendUint64(b, r.Member)
	b = binary.BigEndian.AppendUint64(b, r.Suspect)
	return append(b, r.Body...)
}

// ParseLogRequest reads a LogRequest, whose body aliases b.
func ParseLogRequest(b []byte) (r LogRequest, err error) {
	if len(b) < 17 {
		return r, malformed("log request", errors.New("too short"))
	}
	r = LogRequest{Op: LogOp(b[0]), Member: binary.BigEndian.Uint64(b[1:]), Suspect: binary.BigEndian.Uint64(b[9:]), Body: b[17:]}
	return r, nil
}

// AppendLogReply appends the encoding of r.
func AppendLogReply(b []byte, r *LogReply) []byte {
	b = append(b, byte(r.Status))
	switch r.Status {
	case LogElsewhere:
		return binary.BigEndian.AppendUint64(b, r.Leader)
	case LogReferral:
		return r.Config.AppendTo(b)
	default:
		return append(b, r.Body...)
	}
}

// ParseLogReply reads a LogReply, whose body aliases b.
func ParseLogReply(b []byte) (r LogReply, err error) {
	if len(b) == 0 {
		return r, malformed("log reply", errors.New("empty"))
	}
	r.Status, b = LogStatusCode(b[0]), b[1:]
	switch r.Status {
	case LogElsewhere:
		if len(b) != 8 {
			return r, malformed("log reply", errors.New("no leader"))
		}
		r.Leader = binary.BigEndian.Uint64(b)
	case LogReferral:
		if r.Config, err = store.DecodeConfig(b); err != nil {
			return r, malformed("log reply", err)
		}
	case LogOK, LogRefused:
		r.Body = b
	default:
		return r, malformed("log reply", errors.New("of another release"))
	}
	return r, nil
}
