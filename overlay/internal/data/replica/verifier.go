package replica

import (
	"errors"
	"log/slog"
	"sync/atomic"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/store"
)

// Verifier checks the signatures of records in owned namespaces. The namespace "@ID" belongs to the
// peer with that ID. The Verifier counts the records that it refuses. Its methods may be called
// from any goroutine.
type Verifier struct {
	Ring    bootstrap.RingID
	Log     *slog.Logger
	Refused atomic.Uint64
}

// Check refuses a record of an owned namespace, unless the owner signed it, or somebody to whom the
// owner granted writing.
func (v *Verifier) Check(r store.View) error {
	return v.refuse(string(r.Namespace()), store.CheckOwned(v.Ring, r))
}

// CheckReply checks the answer of a replica to a read in the same way (see store.CheckReply).
func (v *Verifier) CheckReply(ns string, reply store.ReadReply) error {
	return v.refuse(ns, store.CheckReply(v.Ring, ns, reply))
}

// refuse counts a forged record, logs it, and returns the error that other peers get.
func (v *Verifier) refuse(ns string, why error) error {
	if !errors.Is(why, store.ErrForged) {
		return why
	}
	v.Refused.Add(1)
	v.Log.Debug("forged record refused", "namespace", ns, "err", why)
	return &rpc.Error{Code: CodeForged, Message: why.Error()}
}

// CodeForged is the code of the error with which peers refuse a forged record.
const CodeForged = "forged"
