package kv

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// appendMembers appends the names of members of an operation, for an error. It leaves this peer out,
// whose own answer is only ever late, unless it had no room. The member that failed first has its reason beside its name; told
// reports that.
func (kv *Store) appendMembers(b *strings.Builder, sep string, q *store.Quorum, members store.Set, why *failure) (told bool) {
	for i := range members.All() {
		v := q.Member(i)
		if v == kv.mesh.Self && !why.hadNoRoom(v.Peer) {
			continue
		}
		b.WriteString(sep + kv.mesh.DisplayName(v.Peer))
		if why != nil && v.Peer == why.peer {
			b.WriteString(" (" + mesh.Reason(why.err) + ")")
			told = true
		}
		sep = ", "
	}
	return told
}

// withoutRoom returns the members that have refused an operation for want of room.
func withoutRoom(q *store.Quorum, why error) (full store.Set) {
	var f *failure
	errors.As(why, &f)
	for i := range q.Failed().All() {
		if f.hadNoRoom(q.Member(i).Peer) {
			full |= 1 << i
		}
	}
	return full
}

// shortfall says how many replicas an operation needed, which of them did not answer, and why.
func (kv *Store) shortfall(q *store.Quorum, why error) string {
	need, of := q.Need()
	var b strings.Builder
	fmt.Fprintf(&b, "%d of %d replicas are needed", need, of)
	var first *failure
	errors.As(why, &first)
	full := withoutRoom(q, why)
	told := kv.appendMembers(&b, "; not stored at ", q, full, first)
	told = kv.appendMembers(&b, "; out of reach ", q, q.Failed()&^full, first) || told
	kv.appendMembers(&b, "; no answer from ", q, q.Awaited(), nil)
	if q.Skewed() != 0 {
		fmt.Fprintf(&b, "; the clock of this peer, or of some of them, is off by more than %v", store.DefaultSkew)
	}
	switch {
	case told || why == nil:
	case first != nil: // of this peer, or of one that was asked under another configuration
		b.WriteString(" (" + kv.mesh.DisplayName(first.peer) + ": " + mesh.Reason(first.err) + ")")
	default:
		b.WriteString(" (" + why.Error() + ")")
	}
	return b.String()
}

// quorumError returns the error of an operation on a key that too few replicas answered. If replicas
// refused for want of room, its code says that.
func (kv *Store) quorumError(ctx context.Context, verb, key string, q *store.Quorum, why error) error {
	switch {
	case kv.mesh.Ctx.Err() != nil:
		return fmt.Errorf("%s %q: %w", verb, key, client.ErrClosed)
	case errors.Is(ctx.Err(), context.Canceled):
		return fmt.Errorf("%s %q: %w", verb, key, ctx.Err())
	case errors.Is(why, replica.ErrLost):
		return LostError(verb, key, why)
	}
	how := kv.shortfall(q, why)
	if code, fix := mesh.LacksRoom(why); code != "" {
		full := withoutRoom(q, why)
		away := q.Failed() &^ full
		if ctx.Err() != nil {
			away |= q.Awaited()
		}
		var start strings.Builder
		kv.appendMembers(&start, "start ", q, away, nil)
		if need, of := q.Need(); start.Len() > 0 && of-full.Len() >= need {
			fix = start.String() + ", or make room: " + fix
		}
		return &client.Error{Code: code, Message: fmt.Sprintf("%s %q: %s", verb, key, how), Fix: fix}
	}
	return mesh.QuorumTimeout(ctx, verb, key, how)
}

// LostError returns the error of an operation that needs what no replica has a good copy of. why matches replica.ErrLost.
func LostError(verb, key string, why error) error {
	refusal := replica.ErrLost
	errors.As(why, &refusal)
	return &client.Error{
		Code: client.CodeValueDamaged, Message: fmt.Sprintf("%s %q: disks were damaged, and %s", verb, key, refusal.Message),
		Fix: "peer lost (lists what is lost, and says how to go on)",
	}
}

// maxBlamed bounds the namespaces that an error names.
const maxBlamed = 5

// BlameBank explains the error of a read of all keys with a prefix, if a shard outside bank 0 lacked its quorum. It names the
// namespaces that needed the shard, and appends advice to the fix. It returns other errors as they are, and also those of a prefix
// that names its namespace. It asks no peer: the BankMapOf that led to the shard has left the names in the cache.
func (kv *Store) BlameBank(err error, id store.ShardID, prefix, advice string) error {
	e, bank := client.AsError(err), id.Bank(kv.mesh.Ring.Shards)
	prefix = replica.TrimRegisterPrefix(prefix)
	if e == nil || e.Code != client.CodeQuorumLost || bank == 0 || strings.Contains(prefix, "/") {
		return err
	}
	known := BankMap{own: kv.Settings.banks.Clone()}
	var names []string
	for _, name := range known.In(bank) {
		if strings.HasPrefix(name, prefix) {
			names = append(names, strconv.Quote(name))
		}
	}
	if more := len(names) - maxBlamed; more > 0 {
		names = append(names[:maxBlamed], fmt.Sprintf("and %d more", more))
	}
	which := "the namespaces"
	if len(names) == 1 {
		which = "namespace " + names[0]
	} else if len(names) > 1 {
		which = "namespaces " + strings.Join(names, ", ")
	}
	copies := "1 replica"
	if n := kv.Replicas(id); n > 1 {
		copies = fmt.Sprintf("%d replicas", n)
	}
	e.Message += fmt.Sprintf("; the shard belongs to %s with %s, and may have keys", which, copies)
	e.Fix += "; " + advice
	return e
}

// failure is the reason why one replica did not answer.
type failure struct {
	peer chord.PeerID
	err  error
	full []chord.PeerID // all replicas that had no room until then
}

// hadNoRoom reports whether a replica refused for want of room. f may be nil.
func (f *failure) hadNoRoom(peer chord.PeerID) bool { return f != nil && slices.Contains(f.full, peer) }

func (f *failure) Error() string { return p2p.FormatPeerID(f.peer) + ": " + mesh.Reason(f.err) }

func (f *failure) Unwrap() error { return f.err }
