package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
)

// Register is a value that changes by compare-and-swap.
type Register struct {
	Key   string `json:"key"`
	Value []byte `json:"value"`
	// Version counts the changes, deletions and expiries among them; 0: there is no value.
	Version uint64    `json:"version"`
	Expires time.Time `json:"expires,omitzero"` // zero: never
}

// AnyVersion stands for whatever version a register has, in a deletion.
const AnyVersion = math.MaxUint64

// Conflict is the error of a swap that expected another version than r's:
// ErrConflict.
func (r Register) Conflict(expected uint64) error {
	e := &Error{
		Code:    CodeConflict,
		Message: fmt.Sprintf("swap %q: it is at version %d, not %d", r.Key, r.Version, expected),
		Fix:     fmt.Sprintf("peer get %s --register", r.Key),
	}
	if r.Version == 0 {
		e.Message = fmt.Sprintf("swap %q: it has no value (version 0), and not version %d", r.Key, expected)
		e.Fix = fmt.Sprintf("peer put %s VALUE --if-version 0 (which sets it)", r.Key)
	}
	return e
}

// CompareAndSwap sets the register of a key to value, at most 512 KiB less some
// bytes, if it is at version, which is 0 if it has no value; each change adds one. It
// returns the register as it is then, also beside the error ErrConflict, which says
// that the version was another one and nothing was changed. ErrQuorum leaves open
// whether the change was or will be made.
func (c *Client) CompareAndSwap(ctx context.Context, key string, version uint64, value []byte) (Register, error) {
	if err := checkKey(key); err != nil {
		return Register{}, err
	}
	var now wire.ControlSwapped
	held, err := c.call(ctx, wire.MethodCtlSwap, wire.ControlSwap{Key: key, Version: version}, value, &now)
	if err != nil {
		return Register{}, err
	}
	return swapped(key, version, now, held)
}

// swapped is the outcome of a change that expected a version.
func swapped(key string, version uint64, now wire.ControlSwapped, held []byte) (Register, error) {
	r := registerOf(key, now, held)
	if now.Conflict {
		return r, r.Conflict(version)
	}
	return r, nil
}

func registerOf(key string, now wire.ControlSwapped, held []byte) Register {
	r := Register{Key: key, Value: held, Version: now.Version}
	if now.ExpiresMs > 0 {
		r.Expires = time.UnixMilli(now.ExpiresMs)
	}
	return r
}

// ReadRegister returns the register of a key; one that was never set, is deleted or has
// expired has version 0. It sees every change that returned before it began.
func (c *Client) ReadRegister(ctx context.Context, key string) (Register, error) {
	if err := checkKey(key); err != nil {
		return Register{}, err
	}
	var now wire.ControlSwapped
	value, err := c.call(ctx, wire.MethodCtlRegister, wire.ControlGet{Key: key}, nil, &now)
	return registerOf(key, now, value), err
}

// SetRegister is CompareAndSwap with options: WithTTL lets the value expire. Each change
// says anew whether it does. ErrUnknownOutcome leaves open whether it was made.
func (c *Client) SetRegister(ctx context.Context, key string, version uint64, value []byte, opts ...PutOption) (Register, error) {
	ttl, err := RegisterTTL(key, opts)
	if err != nil {
		return Register{}, err
	}
	return c.changeRegister(ctx, wire.ControlRegister{Key: key, Version: version, TTLms: ttl.Milliseconds()}, value)
}

// DeleteRegister deletes the register of a key if it is at version, or whatever version
// that is with AnyVersion. The error is ErrConflict if it is at another one. That there is
// none is no error with AnyVersion.
func (c *Client) DeleteRegister(ctx context.Context, key string, version uint64) error {
	_, err := c.changeRegister(ctx, wire.ControlRegister{Key: key, Version: version, Delete: true}, nil)
	return err
}

// Update changes the register of a key to what change returns. It calls that with the
// value, and whether there is one, and writes the result if nobody else has changed the
// register meanwhile; if so it calls it again with the new value, after a pause, until
// the context ends. So change may run several times, and must not do more than compute.
// If it returns an error nothing is changed, and Update returns that error beside the
// register as it is.
//
// What the last call returned is written once or never. Where that is not known, the error
// is ErrUnknownOutcome.
func (c *Client) Update(ctx context.Context, key string, change func(old []byte, exists bool) ([]byte, error), opts ...PutOption) (Register, error) {
	return UpdateAt(ctx, c, key, change, opts...)
}

// Count adds by to the number that the register of a key holds, as decimal digits, and
// returns the sum. A register without a value counts as 0. Like Update, it adds once or
// never.
func (c *Client) Count(ctx context.Context, key string, by int64) (int64, error) {
	if err := checkKey(key); err != nil {
		return 0, err
	}
	var sum wire.ControlCount
	_, err := c.call(ctx, wire.MethodCtlCount, wire.ControlCount{Key: key, By: by}, nil, &sum)
	return sum.By, doubtful(err)
}

// Registers returns registers that have a value, with keys that begin with prefix and sort
// behind after, in order: at most limit, and fewer where the values are large. None mean
// that there are no more. Each is as a ReadRegister during the call would return it.
func (c *Client) Registers(ctx context.Context, prefix, after string, limit int) ([]Register, error) {
	for _, text := range []string{prefix, after} {
		if err := checkKey(text); err != nil {
			return nil, err
		}
	}
	var list []Register
	_, err := c.call(ctx, wire.MethodCtlRegisters, wire.ControlList{Prefix: prefix, After: wire.Key(after), Limit: limit}, nil, &list)
	return list, err
}

func (c *Client) changeRegister(ctx context.Context, in wire.ControlRegister, value []byte) (Register, error) {
	if err := checkKey(in.Key); err != nil {
		return Register{}, err
	}
	var now wire.ControlSwapped
	held, err := c.call(ctx, wire.MethodCtlSetRegister, in, value, &now)
	if err != nil {
		return Register{}, doubtful(err)
	}
	return swapped(in.Key, in.Version, now, held)
}

// doubtful returns the error of a change, which may have been made if the peer did not say
// how it ended.
func doubtful(err error) error {
	for _, lost := range []error{context.DeadlineExceeded, context.Canceled, ErrClosed, &Error{Code: CodeNoAnswer}} {
		if errors.Is(err, lost) && !errors.Is(err, ErrUnknownOutcome) {
			return fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
		}
	}
	return err
}
