package rpc

import (
	"bytes"
	"context"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// Method is the number of a method. Package wire has the numbers beside the messages that they carry. They
// are part of the protocol.
type Method uint16

// Role says what a caller may do, and what a handler demands. Roles are ordered, and each includes those
// before it.
type Role uint8

// The roles.
const (
	RoleNone    Role = iota // anybody who can open a stream
	RoleRead                // a guest that may read keys
	RoleSubmit              // a guest that may read keys and submit tasks
	RoleMember              // a peer of the ring
	RoleControl             // the owner of the peer, over its control socket
)

// roleNames are the names of the roles, by number.
var roleNames = [...]string{"none", "read", "submit", "member", "control"}

// String returns the role's name.
func (r Role) String() string {
	if int(r) < len(roleNames) {
		return roleNames[r]
	}
	return "unknown"
}

// Allows reports whether a caller of role r may call a handler that needs need.
func (r Role) Allows(need Role) bool { return r >= need }

// Header is what travels with a request beside its payload. Only Method is required.
type Header struct {
	Method Method
	// Shard and Epoch name the configuration of a shard that the caller goes by.
	Shard uint32
	Epoch uint64
	// Deadline ends the call. If the context has an earlier deadline, that one counts. The time that is
	// left travels with the request, and not the time of day, so the clocks of the peers need not agree.
	// Zero means the deadline of the context, or else Config.CallTimeout.
	Deadline time.Time
	// Role lets the caller give up rights for this call: it is carried out with this role if the caller has
	// a higher one. Zero means the caller's own role.
	Role Role
	// Progress, if not nil, makes Deadline a patient one (see WithPatience), and is told of progress. For a call that happens on
	// the caller's goroutine. For a cast it happens on another one, as long as the cast waits to be sent. It does not travel.
	Progress Progress
}

// Request is a call as its handler sees it. The handler must not keep it after it has returned.
type Request struct {
	// From is the peer at the other end, as the transport has authenticated it. It is empty on a control
	// socket.
	From chord.PeerID
	Header
	// Payload is valid until the handler returns. Use Detach to keep it for longer.
	Payload []byte

	served *served // nil for an inline handler
	pooled *[]byte // pooled memory of Payload, which is reused after the handler has returned; nil: none
	lent   bool    // Payload lies in the buffer of the reader
}

// Detach gives the payload to the handler, which may keep it for as long as it likes. It copies the payload
// only if that is necessary.
func (r *Request) Detach() []byte {
	if r.lent {
		r.Payload = bytes.Clone(r.Payload)
		r.lent = false
	}
	r.pooled = nil
	return r.Payload
}

// Conn returns the connection that the request came over, or nil if it is run inline.
func (r *Request) Conn() *Conn {
	if r.served == nil {
		return nil
	}
	return r.served.conn
}

// Park tells that the handler is about to wait for something other than a processor: the disk, other peers,
// an event. It then no longer counts towards Config.MaxRunning, so the caller's next request may run.
func (r *Request) Park() {
	if r.served != nil {
		r.served.conn.cfg.Workers.park(r.served)
	}
}

// A Handler answers a call. The connection copies the reply at once, so the reply may refer to the payload.
// An error that is or wraps an *Error travels as it is. Any other arrives with the code "internal" and its
// text. The outcome of a cast is dropped. The context ends at the deadline, when the caller gives up, and
// when the connection ends.
type Handler func(ctx context.Context, req *Request) ([]byte, error)
