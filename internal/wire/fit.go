package wire

import (
	"encoding/binary"
	"fmt"
	"math"

	"github.com/chorus-net/chorus/store"
)

// MaxFits bounds the shards of one FitRequest.
const MaxFits = 4096

// maxShardBytes bounds the size of a shard, so that sums of sizes cannot overflow.
const maxShardBytes = math.MaxInt64 >> 20

// FitRequest asks a peer whether it has room for each of some shards.
//
// It is one byte of flags (1: Reserve), and for each shard its ID in 2 bytes and its size in 8, big-endian.
type FitRequest struct {
	Reserve bool // the shards that fit are about to move there, so the peer keeps their room free
	Shards  []ShardSize
}

// ShardSize is a shard, and how many bytes a copy of it takes.
type ShardSize struct {
	Shard store.ShardID
	Bytes int64
}

// FitReply answers a FitRequest, for each shard by itself and in the same order.
//
// It is one byte of flags (1: Stalled), and for each shard its Fit in one byte and Held in 8, big-endian.
type FitReply struct {
	Stalled bool // the peer's disk is so full that it cannot take part in a move
	Shards  []ShardFit
}

// ShardFit says whether a shard fits, and how many bytes of it the peer holds.
type ShardFit struct {
	Fit  store.Fit
	Held int64
}

// AppendFitRequest appends the encoded request.
func AppendFitRequest(b []byte, r FitRequest) []byte {
	b = appendFlag(b, r.Reserve)
	for _, s := range r.Shards {
		b = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint16(b, uint16(s.Shard)), uint64(s.Bytes))
	}
	return b
}

// ParseFitRequest reads what AppendFitRequest has written. The caller checks the IDs of the shards.
func ParseFitRequest(b []byte) (r FitRequest, err error) {
	r.Reserve, err = parseSizes(b, 2, func(head []byte, bytes int64) {
		r.Shards = append(r.Shards, ShardSize{store.ShardID(binary.BigEndian.Uint16(head)), bytes})
	})
	return r, err
}

// AppendFitReply appends the encoded reply.
func AppendFitReply(b []byte, r FitReply) []byte {
	b = appendFlag(b, r.Stalled)
	for _, s := range r.Shards {
		b = binary.BigEndian.AppendUint64(append(b, byte(s.Fit)), uint64(s.Held))
	}
	return b
}

// ParseFitReply reads what AppendFitReply has written. A Fit of a later release counts as store.TooSmall.
func ParseFitReply(b []byte) (r FitReply, err error) {
	r.Stalled, err = parseSizes(b, 1, func(head []byte, bytes int64) {
		r.Shards = append(r.Shards, ShardFit{min(store.Fit(head[0]), store.TooSmall), bytes})
	})
	return r, err
}

func appendFlag(b []byte, set bool) []byte {
	if set {
		return append(b, 1)
	}
	return append(b, 0)
}

// parseSizes reads a byte of flags, and entries of head bytes with a size behind them. It returns the first flag.
func parseSizes(b []byte, head int, each func(head []byte, bytes int64)) (flag bool, err error) {
	size := head + 8
	if len(b) == 0 || (len(b)-1)%size != 0 || (len(b)-1)/size > MaxFits {
		return false, malformed("sizes of shards", fmt.Errorf("%d bytes", len(b)))
	}
	for rest := b[1:]; len(rest) > 0; rest = rest[size:] {
		bytes := binary.BigEndian.Uint64(rest[head:])
		if bytes > maxShardBytes {
			return false, malformed("sizes of shards", fmt.Errorf("a shard of %d bytes", bytes))
		}
		each(rest[:head], int64(bytes))
	}
	return b[0]&1 != 0, nil
}
