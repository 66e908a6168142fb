package httpapi

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/query"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// minToken is how many bytes a token must have.
	minToken = 16
	// roomWait is how long a request waits for a place among the large answers.
	roomWait = 10 * time.Second
)

// role is what a caller may do. Each role includes those before it.
type role int

const (
	roleNone role = iota
	roleRead
	roleSubmit
	roleMember
)

// roleNames are the names of the roles, which are those of guests and members of a closed ring.
var roleNames = []string{roleNone: "", roleRead: "read", roleSubmit: "submit", roleMember: "member"}

func (r role) String() string { return roleNames[r] }

func parseRole(name string) (role, error) {
	if i := slices.Index(roleNames, name); i > 0 {
		return role(i), nil
	}
	return 0, &client.Error{Code: client.CodeUsage, Message: fmt.Sprintf("HTTP: there is no role %q", name), Fix: "take read, submit or member"}
}

// caller is whoever has one token. What goes on at the same time has a bound for each, so that none takes the room of others.
type caller struct {
	role     role
	requests room
	large    room // values that are not in one piece, each of which takes up to 2 MiB of memory on its way
	watches  room
	jobs     room // bodies of more than smallValue that submit jobs
	lists    room // whose results are being sent
	answers  room // documents with values or outputs, of up to some 30 MiB each
	waiters  room // for locks; far fewer than there are connections, so that holders can renew
	queries  room // half of those of the peer
	runs     room // of MapReduce
	// submitted has the jobs of a caller below roleMember.
	submitted submitted
}

func newCaller(has role) *caller {
	return &caller{
		role: has, requests: newRoom(1024, "requests are under way"), large: newRoom(64, "large values are on their way"),
		watches: newRoom(64, "requests follow changes or read tables"), jobs: newRoom(8, "large jobs are being submitted"),
		lists:   newRoom(8, "lists are being read"),
		waiters: newRoom(128, "requests wait for locks"), queries: newRoom(query.AtOnce/2, "queries are under way"), runs: newRoom(4, "MapReduces are under way"),
		answers: newRoom(16, "transactions, values, registers or jobs are being read"), submitted: submitted{tasks: make(map[string]int)},
	}
}

// room bounds how many things go on at the same time. It may be used from any goroutine.
type room struct {
	taken    chan struct{} // has an element for each
	what     string        // they are, for errors
	giveBack func()
}

func newRoom(most int, what string) room {
	taken := make(chan struct{}, most)
	return room{taken, what, func() { <-taken }}
}

// take takes a place, which the caller gives back.
func (r room) take() (giveBack func(), err error) {
	select {
	case r.taken <- struct{}{}:
		return r.giveBack, nil
	default:
		return nil, &client.Error{
			Code: client.CodeOverloaded, Message: fmt.Sprintf("HTTP: with this token %d %s, and more are not allowed", cap(r.taken), r.what),
			Fix: "try again later, or ask another peer of the ring",
		}
	}
}

// wait is take for things that most callers are soon done with: it waits for a place.
func (r room) wait(ctx context.Context) (giveBack func(), err error) {
	late := time.NewTimer(roomWait)
	defer late.Stop()
	select {
	case r.taken <- struct{}{}:
		return r.giveBack, nil
	case <-late.C:
		return r.take()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// callerOf returns who sent a request.
func (a *API) callerOf(r *http.Request) *caller {
	shown := r.Header.Get("Authorization")
	if shown == "" {
		return a.nobody
	}
	scheme, text, _ := strings.Cut(shown, " ")
	// How long that takes may tell of the hash, and tells nothing of the token.
	if by := a.tokens[sha256.Sum256([]byte(strings.TrimSpace(text)))]; by != nil && strings.EqualFold(scheme, "Bearer") {
		return by
	}
	return a.stranger
}

// check refuses a caller whose role is below the one that a route needs.
func (a *API) check(w http.ResponseWriter, by *caller, needs role) error {
	switch {
	case by.role >= needs:
		return nil
	case by.role > roleNone:
		return &client.Error{
			Code: client.CodeRefused, Message: fmt.Sprintf("this takes the role %q, and the caller has %q", needs, by.role),
			Fix: fmt.Sprintf("send a token of that role: peer run --http-token %s=FILE makes it known", needs),
		}
	}
	w.Header().Set("WWW-Authenticate", "Bearer")
	e := &client.Error{Code: client.CodeRefused, Message: "a token is needed", Fix: "send the header 'Authorization: Bearer TOKEN', with what is in the file of --http-token"}
	if by == a.stranger {
		e.Message = "this peer does not know the token"
	}
	return &statusError{http.StatusUnauthorized, e}
}
