package access

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
)

// HomeError returns an error of package bootstrap as a client.Error, which people and programs
// meet. Other errors stay as they are.
func HomeError(err error) error {
	var e *bootstrap.Error
	if errors.As(err, &e) {
		return &client.Error{Code: client.ErrorCode(e.Code), Message: e.Message, Fix: e.Fix, Err: e.Err}
	}
	return err
}

// ListenError returns the error of a host that did not start, and says what to do if a port is in use.
func ListenError(err error) error {
	var op *net.OpError
	inUse := errors.Is(err, syscall.EADDRINUSE) || strings.Contains(err.Error(), "address already in use")
	if inUse || errors.As(err, &op) && errors.Is(op.Err, syscall.EADDRINUSE) {
		return &client.Error{
			Code: client.CodePortInUse, Message: err.Error(),
			Fix: "peer run --listen /ip4/0.0.0.0/tcp/0 --listen /ip4/0.0.0.0/udp/0/quic-v1 (any free port), or stop the other program",
		}
	}
	return err
}

// NoAnswer returns the error of a peer that found nobody of its ring in time. It names the first contacts.
func NoAnswer(contacts []bootstrap.Contact, cause error) error {
	var who []string
	for _, c := range contacts[:min(len(contacts), 3)] {
		who = append(who, c.String())
	}
	return &client.Error{
		Code:    client.CodeNoAnswer,
		Message: fmt.Sprintf("no peer of the ring let this one in (%s): %v", strings.Join(who, ", "), cause),
		Fix:     "peer status (on another host of the ring, for its addresses)",
		Err:     cause,
	}
}

// IsRefusal reports whether err says that the gate of another peer refused this one, and not that
// the peer did not answer.
func IsRefusal(err error) bool {
	var e *bootstrap.Error
	return errors.As(err, &e) && !errors.Is(err, p2p.ErrNoAdmission)
}
