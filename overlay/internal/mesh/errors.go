package mesh

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// OrClosed returns err, or client.ErrClosed if the peer has been stopped, which then is the cause.
func (m *Peer) OrClosed(err error) error {
	if err != nil && m.Ctx.Err() != nil {
		return client.ErrClosed
	}
	return err
}

// Usage returns the error of a call whose arguments make no sense.
func Usage(format string, args ...any) error {
	return &client.Error{Code: client.CodeUsage, Message: fmt.Errorf(format, args...).Error()}
}

// NotFound returns the error of a read of a key that is not there.
func NotFound(key string) error {
	return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("get %q: no such key", key)}
}

// ValueTooLarge returns the error of a put whose value exceeds a limit in bytes.
func ValueTooLarge(key, size string, limit int64) error {
	e := &client.Error{
		Code:    client.CodeValueTooLarge,
		Message: fmt.Sprintf("put %q: the value has %s bytes, the limit is %d", key, size, limit),
		Fix:     "peer put KEY --file FILE (PutStream in Go), for values of just under 4 GiB (4,294,705,152 bytes)",
	}
	if limit > store.MaxValue {
		e.Fix = "split the value over several keys"
	}
	return e
}

// NeedsStream returns the error of a get in one piece of a value that is too large for that.
func NeedsStream(key string) error {
	return &client.Error{
		Code:    client.CodeValueTooLarge,
		Message: fmt.Sprintf("get %q: the value has more than %d bytes", key, store.MaxValue),
		Fix:     "peer get KEY (GetStream in Go), which reads values of any size",
	}
}

// QuorumLost returns the error of an operation that too few replicas answered. how says which ones did
// not, and why.
func QuorumLost(verb, key, how string) *client.Error {
	return &client.Error{
		Code:    client.CodeQuorumLost,
		Message: fmt.Sprintf("%s %q: %s", verb, key, how),
		Fix:     "peer ring (to see who is missing), then start the peers that are down",
	}
}

// QuorumTimeout is QuorumLost for an operation under ctx. If the context has ended, errors.Is finds the
// context's error as well.
func QuorumTimeout(ctx context.Context, verb, key, how string) error {
	err := QuorumLost(verb, key, how)
	err.Err = ctx.Err()
	return err
}

// CheckKey returns an error that says why users cannot store a key, or nil if they can.
func CheckKey(ns, name string) error {
	key := store.JoinKey(ns, name)
	bad := func(code client.ErrorCode, why string) error {
		return &client.Error{Code: code, Message: fmt.Sprintf("key %.40q: %s", key, why)}
	}
	switch err := store.CheckKey(ns, name); {
	case errors.Is(err, store.ErrKeyTooLong):
		return bad(client.CodeKeyTooLong, fmt.Sprintf("%d bytes, the limit is %d", len(key), store.MaxKey))
	case errors.Is(err, store.ErrKeyEmpty):
		return bad(client.CodeBadKey, "it is empty")
	case err != nil:
		return bad(client.CodeBadKey, err.Error())
	case !utf8.ValidString(key):
		return bad(client.CodeBadKey, "it is not valid UTF-8")
	case strings.HasPrefix(ns, "_"):
		return bad(client.CodeBadKey, "namespaces that begin with '_' belong to the system")
	case store.IsOwned(ns):
		if _, err := store.OwnerOf(ns); err != nil {
			return bad(client.CodeBadKey, "a namespace that begins with '@' belongs to a peer, whose ID follows (peer status shows it)")
		}
	}
	return nil
}

// NoRoom gives the error of a full disk the code by which the writer, who may be another peer, recognises
// it (see LacksRoom).
func NoRoom(err error) error {
	switch {
	case errors.Is(err, disk.ErrQuota):
		return &rpc.Error{Code: string(client.CodeQuotaExceeded), Message: err.Error()}
	case errors.Is(err, disk.ErrFull):
		return &rpc.Error{Code: string(client.CodeDiskFull), Message: err.Error()}
	}
	return err
}

// RoomFix is the advice when a quota is used up. The collector keeps chunks for a day, hence the delay.
const RoomFix = "peer del KEY (of some keys; a value of more than 512 KiB gives its room back a day later), or a larger --quota for the peers that refuse"

// LacksRoom returns the code and the advice if a replica refused a write for want of room. The code is
// empty for any other error.
func LacksRoom(err error) (code client.ErrorCode, fix string) {
	var e *rpc.Error
	if errors.As(err, &e) {
		switch code := client.ErrorCode(e.Code); code {
		case client.CodeQuotaExceeded:
			return code, RoomFix
		case client.CodeDiskFull:
			return code, "free some space on the disks of the peers that refuse"
		default:
		}
	}
	return "", ""
}

// DiskError gives an error of the disk its code and advice for users.
func DiskError(err error) error {
	for _, c := range []struct {
		is   error
		code client.ErrorCode
		fix  string
	}{
		{disk.ErrFull, client.CodeDiskFull, "free some space on the disk of the home"},
		{disk.ErrReadOnly, client.CodeDiskReadOnly, "let this user read and write the home and all files in it, or use another home with --home"},
		{disk.ErrLocked, client.CodeHomeLocked, "stop the other process, or use another home with --home"},
		{disk.ErrNewerFormat, client.CodeBadHome, "run the version of peer that wrote this home, or a newer one"},
		{disk.ErrCorrupt, client.CodeBadHome, "keep the folder data: it may have the last copy of some keys, and peer salvage reads what is left of it"},
		{disk.ErrEngine, client.CodeBadConfig, "choose the engine that the home was made with: badger4 or badger"},
	} {
		if errors.Is(err, c.is) {
			return &client.Error{Code: c.code, Message: err.Error(), Fix: c.fix}
		}
	}
	return err
}
