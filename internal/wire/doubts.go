package wire

import (
	"fmt"
	"time"

	"github.com/chorus-net/chorus/internal/wire/pb"
	"github.com/chorus-net/chorus/store"
)

// MaxSpanBytes bounds the keys in the ranges of one message, about. Whoever has more says so in the way that the message describes.
const MaxSpanBytes = 256 << 10

// Span is a range of full keys. From is in it, and To is not. An empty To means that it has no end.
type Span struct{ From, To string }

// SpanOf returns the range that has one key.
func SpanOf(key string) Span { return Span{key, key + "\x00"} }

// PrefixSpan returns the range of the keys that begin with a prefix.
func PrefixSpan(prefix string) Span {
	if prefix == "" {
		return Span{}
	}
	return Span{prefix, prefix + "\xff"} // no UTF-8 has this byte
}

// IsKey reports whether the range has no key but From.
func (s Span) IsKey() bool { return s == SpanOf(s.From) }

// Has reports whether a key is in the range.
func (s Span) Has(key string) bool { return s.From <= key && (s.To == "" || key < s.To) }

// Overlaps reports whether some key is in both ranges.
func (s Span) Overlaps(o Span) bool {
	first := max(s.From, o.From)
	return s.Has(first) && o.Has(first)
}

// Size returns about how many bytes the range takes in a message.
func (s Span) Size() int { return len(s.From) + len(s.To) + 32 }

// DoubtsRequest is the request of MethodDoubts: it asks a voter for which keys of a shard its disk may have lost changes.
type DoubtsRequest struct {
	Incarnation uint64 // of the voter
	Adopt       []Span // it is to doubt these too, since it lacks what the others have lost there
	Vouch       bool   // it is to pull from the other voters first, and so find out whether it has missed writes
}

// DoubtsReply answers a DoubtsRequest.
type DoubtsReply struct {
	Doubts  []Span    // in order; if they are too many, the last one covers the rest
	Missed  bool      // it had missed writes of the shard, which it got from a voter with doubts
	Unlike  bool      // the best copy of its damaged record is not the version that it had
	Started time.Time // when the peer started, in whole milliseconds
}

// LossStep is the request of MethodLosses.
type LossStep uint32

// The steps. The numbers are part of the protocol.
const (
	LossList   LossStep = 0 // tell the losses that are known
	LossReview LossStep = 1 // ask the other replicas again first
	LossAccept LossStep = 2 // go on without what is lost, and tell what that was
)

// Loss is a range of keys of which no replica has a copy that is known to be good.
type Loss struct {
	Shard store.ShardID
	Span
	Value   string    // of a chunk: the key of its large value, if that is known
	Ordered string    // the ordered namespace that has the keys; "" for records
	Found   time.Time // when the damage was found, in whole milliseconds
}

// Losses answers a LossStep.
type Losses struct {
	List []Loss
	More int // how many did not fit into List
}

// AppendDoubtsRequest appends the encoding of r.
func AppendDoubtsRequest(b []byte, r *DoubtsRequest) []byte {
	return appendMessage(b, &pb.DoubtsRequest{Incarnation: r.Incarnation, Adopt: encodeSpans(r.Adopt), Vouch: r.Vouch})
}

// ParseDoubtsRequest reads a DoubtsRequest, which does not refer to b.
func ParseDoubtsRequest(b []byte) (DoubtsRequest, error) {
	var m pb.DoubtsRequest
	if err := parseMessage(b, &m, "doubts request"); err != nil {
		return DoubtsRequest{}, err
	}
	adopt, err := decodeSpans(m.Adopt...)
	return DoubtsRequest{Incarnation: m.Incarnation, Adopt: adopt, Vouch: m.Vouch}, err
}

// AppendDoubtsReply appends the encoding of r.
func AppendDoubtsReply(b []byte, r *DoubtsReply) []byte {
	return appendMessage(b, &pb.DoubtsReply{Doubts: encodeSpans(r.Doubts), Missed: r.Missed, Unlike: r.Unlike, StartedMs: r.Started.UnixMilli()})
}

// ParseDoubtsReply reads a DoubtsReply, which does not refer to b.
func ParseDoubtsReply(b []byte) (DoubtsReply, error) {
	var m pb.DoubtsReply
	if err := parseMessage(b, &m, "doubts reply"); err != nil {
		return DoubtsReply{}, err
	}
	doubts, err := decodeSpans(m.Doubts...)
	return DoubtsReply{Doubts: doubts, Missed: m.Missed, Unlike: m.Unlike, Started: time.UnixMilli(m.StartedMs)}, err
}

// AppendLossStep appends the encoding of s.
func AppendLossStep(b []byte, s LossStep) []byte {
	return appendMessage(b, &pb.LossesRequest{Step: uint32(s)})
}

// ParseLossStep reads a LossStep.
func ParseLossStep(b []byte) (LossStep, error) {
	var m pb.LossesRequest
	if err := parseMessage(b, &m, "losses request"); err != nil {
		return 0, err
	}
	if LossStep(m.Step) > LossAccept {
		return 0, malformed("losses request", fmt.Errorf("step %d", m.Step))
	}
	return LossStep(m.Step), nil
}

// AppendLosses appends the encoding of r. It counts in More what does not fit.
func AppendLosses(b []byte, r *Losses) []byte {
	m, size := new(pb.Losses), 0
	for _, l := range r.List {
		if size += l.Size() + len(l.Value) + len(l.Ordered); size > MaxSpanBytes {
			break
		}
		m.List = append(m.List, &pb.Loss{
			Shard: uint32(l.Shard), Span: encodeSpans([]Span{l.Span})[0], Value: []byte(l.Value), Ordered: []byte(l.Ordered), FoundMs: l.Found.UnixMilli(),
		})
	}
	m.More = uint32(r.More + len(r.List) - len(m.List))
	return appendMessage(b, m)
}

// ParseLosses reads Losses, which do not refer to b.
func ParseLosses(b []byte) (Losses, error) {
	var m pb.Losses
	if err := parseMessage(b, &m, "losses"); err != nil {
		return Losses{}, err
	}
	r := Losses{More: int(m.More)}
	for _, l := range m.List {
		if l.Shard >= store.MaxShards {
			return Losses{}, malformed("losses", fmt.Errorf("shard %d", l.Shard))
		}
		span, err := decodeSpans(l.Span)
		if err != nil {
			return Losses{}, err
		}
		r.List = append(r.List, Loss{store.ShardID(l.Shard), span[0], string(l.Value), string(l.Ordered), time.UnixMilli(l.FoundMs)})
	}
	return r, nil
}

func encodeSpans(spans []Span) (list []*pb.DoubtSpan) {
	for _, s := range spans {
		list = append(list, &pb.DoubtSpan{From: []byte(s.From), To: []byte(s.To)})
	}
	return list
}

func decodeSpans(list ...*pb.DoubtSpan) (spans []Span, err error) {
	for _, m := range list {
		s := Span{string(m.GetFrom()), string(m.GetTo())}
		if !s.Has(s.From) || max(len(s.From), len(s.To)) > 2*store.MaxKey {
			return nil, malformed("range of keys", fmt.Errorf("from %.40q to %.40q", s.From, s.To))
		}
		spans = append(spans, s)
	}
	return spans, nil
}
