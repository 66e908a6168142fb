package replica

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

var (
	// ErrDamaged refuses to answer for keys that are in doubt. This replica is getting them from the others.
	ErrDamaged = &rpc.Error{Code: "damaged", Message: "records of the shard are damaged here and being restored"}
	// ErrLost matches the refusals that Lost returns.
	ErrLost = &rpc.Error{Code: "lost", Message: "no replica has a good copy"}
)

// Lost returns the refusal to answer for keys of which no replica has a good copy.
func Lost(l wire.Loss) error {
	return &rpc.Error{Code: ErrLost.Code, Message: "no replica has a good copy of " + LossText(l)}
}

// LossText names what is lost, for people.
func LossText(l wire.Loss) string {
	switch {
	case l.Ordered != "" && l.IsKey():
		return fmt.Sprintf("a version of ordered key %q", l.Ordered+"/"+l.From)
	case l.Ordered != "" && l.Value != "":
		return fmt.Sprintf("%s of ordered namespace %q", l.Value, l.Ordered)
	case l.Ordered != "":
		return fmt.Sprintf("keys of ordered namespace %q", l.Ordered)
	case l.Value != "":
		return fmt.Sprintf("a part of the value of %q", l.Value)
	case l.IsKey() && strings.HasPrefix(l.From, RegisterPrefix):
		return fmt.Sprintf("register %q", TrimRegisterPrefix(l.From))
	case l.IsKey():
		return fmt.Sprintf("key %q", l.From)
	case l.Span == wire.Span{}:
		return fmt.Sprintf("the keys in shard %d", l.Shard)
	case l.To == "":
		return fmt.Sprintf("the keys from %q on in shard %d", l.From, l.Shard)
	default:
		return fmt.Sprintf("the keys from %q to %q in shard %d", l.From, l.To, l.Shard)
	}
}

// refusal returns the answer to a request about a key that the disk has failed with err. It has a damaged record restored.
func (r *Server) refusal(shard store.ShardID, ns, name string, err error) error {
	if !errors.Is(err, disk.ErrCorrupt) {
		return err
	}
	if why := r.Syncer.CheckKey(shard, ns, name); why != nil {
		return why
	}
	r.reportDamage(shard, store.JoinKey(ns, name), err)
	return ErrDamaged
}

// reportDamage has a record restored if err says that it is damaged, and reports whether err is about that one key. If a block
// of keys is damaged, the disk finds out by itself what is in doubt.
func (r *Server) reportDamage(shard store.ShardID, key string, err error) bool {
	var record *disk.CorruptError
	if errors.As(err, &record) && !errors.Is(err, disk.ErrInDoubt) {
		r.Syncer.Damage(shard, key)
	}
	return record != nil
}

// scanned returns the keys for which a page answers: those with a prefix that come after one key, and up to another unless that
// is "".
func scanned(prefix, after, last string) wire.Span {
	s := wire.PrefixSpan(prefix)
	if after != "" {
		s.From = max(s.From, after+"\x00")
	}
	if last != "" && s.Has(last) {
		s.To = last + "\x00"
	}
	return s
}

// touches reports whether some of the records in a range are in doubt.
func touches(doubts []disk.Doubt, keys wire.Span) bool {
	return slices.ContainsFunc(doubts, func(d disk.Doubt) bool {
		return d.Space == disk.Records && keys.Overlaps(wire.Span{From: d.From, To: d.To})
	})
}

// syncStatus returns the status of an answer to a replica that compares itself with this one. With StatusDamaged it gets what is
// left here, and does not take that for all. Peers of earlier releases take it for a refusal.
func (r *Server) syncStatus(shard store.ShardID) store.Status {
	if r.Syncer.IsDamaged(shard) {
		return store.StatusDamaged
	}
	return store.StatusOK
}
