package wire

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/wire/pb"
	"github.com/chorus-net/chorus/store"
)

const (
	// MaxShardReports bounds the shards in a PeerReport.
	MaxShardReports = 2048
	// MaxReportedNames bounds the names in a ShardReport.
	MaxReportedNames = 8
	// maxVersion bounds the version in a PeerReport, in bytes.
	maxVersion = 128
)

// PeerReport is what a peer reports of its own state.
type PeerReport struct {
	Version string
	Uptime  time.Duration     // in whole milliseconds
	Keys    int               // keys that it stores
	Lacking int               // of these, keys that lack a copy here or at another peer
	Bytes   int64             // bytes of keys and values, as the quota counts them
	Quota   int64             // 0: none
	Free    int64             // free bytes on its disk; -1 if unknown
	Seats   []Seats           // the shards of which it is a voter
	Shards  []ShardReport     // shards with a problem, at most MaxShardReports of them
	Unwell  int               // the number of all shards with a problem
	Has     compute.Resources // for tasks; empty from a release that knows no resources
	Scrub   *ScrubReport      // nil from a release that does not scrub

	// Examined says that the peer has filled in the fields below. Earlier releases do not.
	Examined bool
	Full     bool        // it refuses new keys
	Logs     []LogReport // the logs that it has begun, at most MaxShardReports of them
	Problems []Finding   // of the tables and streams that it keeps, at most MaxFindings of them
}

// ReplicaState says how the log of an ordered shard is at one of its members.
type ReplicaState uint32

// The states of a replica. The numbers are part of the protocol. An unknown one counts as ReplicaBehind.
const (
	ReplicaWhole      ReplicaState = 0 // a leader has served a read, and the member has all entries that the leader had then
	ReplicaUnused     ReplicaState = 1 // the member knows of no namespace in the shard
	ReplicaBehind     ReplicaState = 2 // it lacks entries, or its disk stalls
	ReplicaCopying    ReplicaState = 3 // it copies the state of another member
	ReplicaPaused     ReplicaState = 4 // its disk has failed, and it takes no part
	ReplicaLeaderless ReplicaState = 5 // no leader has served its read in time
	ReplicaDamaged    ReplicaState = 6 // damaged data has stopped it, or it has found no intact state to copy
	ReplicaDiffers    ReplicaState = 7 // its state differs from that of the majority, and it has yet to copy that
	ReplicaDisputed   ReplicaState = 8 // the states of the replicas differ, and none has a majority
)

// Well reports whether the state needs nobody's attention.
func (s ReplicaState) Well() bool { return s == ReplicaWhole || s == ReplicaUnused }

// LogReport is the state of an ordered shard's log at one of its members.
type LogReport struct {
	Shard      store.ShardID
	State      ReplicaState
	Index      uint64   // of the last entry that the member has applied
	Namespaces []string // those in the shard, at most MaxReportedNames of them
}

// Seats are the shards of one bank of which a peer is a voter.
type Seats struct {
	Bank int
	Bits []byte // a bit for each shard, the lowest bit of each byte first
}

// Set adds the shard with this index.
func (s *Seats) Set(index int) {
	for index/8 >= len(s.Bits) {
		s.Bits = append(s.Bits, 0)
	}
	s.Bits[index/8] |= 1 << (index % 8)
}

// Has reports whether the shard with this index is among them.
func (s *Seats) Has(index int) bool {
	return index/8 < len(s.Bits) && s.Bits[index/8]&(1<<(index%8)) != 0
}

// ShardReport is the state of a shard, as one of its voters sees it.
type ShardReport struct {
	Shard   store.ShardID
	Config  store.Config
	Keys    int  // keys that this voter stores
	Lacking int  // of these, keys that lack a copy somewhere
	Moving  bool // the shard is being moved to other peers
	Behind  bool // the voter may have missed writes, and has not compared itself with the others yet
	// Ordered are the ordered namespaces in it, at most MaxReportedNames of them.
	Ordered []string
}

// AppendPeerReport appends the encoding of r.
func AppendPeerReport(b []byte, r *PeerReport) []byte {
	m := &pb.PeerReport{
		Version: r.Version, Uptime: uint64(r.Uptime.Milliseconds()), Keys: uint64(r.Keys), Lacking: uint64(r.Lacking),
		Bytes: uint64(r.Bytes), Quota: uint64(r.Quota), Free: uint64(max(r.Free, 0)), FreeKnown: r.Free >= 0,
		Scrub: encodeScrub(r.Scrub), Has: string(r.Has), Unwell: uint32(r.Unwell), Examined: r.Examined, Full: r.Full, Problems: encodeFindings(r.Problems),
	}
	for _, l := range r.Logs {
		m.Logs = append(m.Logs, &pb.LogReport{Shard: uint32(l.Shard), State: uint32(l.State), Index: l.Index, Namespaces: l.Namespaces})
	}
	for _, s := range r.Seats {
		m.Seats = append(m.Seats, &pb.Seats{Bank: uint32(s.Bank), Bits: s.Bits})
	}
	for _, s := range r.Shards {
		m.Shards = append(m.Shards, &pb.ShardReport{
			Shard: uint32(s.Shard), Config: encodeConfig(s.Config), Keys: uint64(s.Keys), Lacking: uint64(s.Lacking), Moving: s.Moving, Behind: s.Behind,
			Ordered: s.Ordered,
		})
	}
	return appendMessage(b, m)
}

// ParsePeerReport reads a PeerReport, which does not refer to b.
func ParsePeerReport(b []byte) (PeerReport, error) {
	var m pb.PeerReport
	if err := parseMessage(b, &m, "peer report"); err != nil {
		return PeerReport{}, err
	}
	most := max(m.Keys, m.Lacking, m.Bytes, m.Quota, m.Free)
	if len(m.Version) > maxVersion || len(m.Seats) > store.MaxBank+1 || len(m.Shards) > MaxShardReports || most > math.MaxInt64 || m.Uptime > math.MaxInt64/uint64(time.Millisecond) {
		return PeerReport{}, malformed("peer report", fmt.Errorf("version of %d bytes, %d banks, %d shards, count of %d", len(m.Version), len(m.Seats), len(m.Shards), most))
	}
	r := PeerReport{
		Has: compute.Resources(strings.Clone(m.Has)), Scrub: decodeScrub(m.Scrub),
		Version: string([]byte(m.Version)), Uptime: time.Duration(m.Uptime) * time.Millisecond, Keys: int(m.Keys), Lacking: int(m.Lacking),
		Bytes: int64(m.Bytes), Quota: int64(m.Quota), Free: int64(m.Free), Unwell: int(m.Unwell), Examined: m.Examined, Full: m.Full,
	}
	if !m.FreeKnown {
		r.Free = -1
	}
	for _, s := range m.Seats {
		if len(s.Bits) > store.MaxShards/8 || s.Bank > store.MaxBank {
			return PeerReport{}, malformed("peer report", fmt.Errorf("seats in %d shards of bank %d", 8*len(s.Bits), s.Bank))
		}
		r.Seats = append(r.Seats, Seats{Bank: int(s.Bank), Bits: append([]byte(nil), s.Bits...)})
	}
	for _, s := range m.Shards {
		config, err := decodeConfig(s.Config)
		if err != nil || s.Shard >= store.MaxShards || max(s.Keys, s.Lacking) > math.MaxInt64 || len(s.Ordered) > MaxReportedNames {
			return PeerReport{}, malformed("peer report", fmt.Errorf("shard %d with %d keys: %w", s.Shard, s.Keys, err))
		}
		r.Shards = append(r.Shards, ShardReport{
			Shard: store.ShardID(s.Shard), Config: config, Keys: int(s.Keys), Lacking: int(s.Lacking), Moving: s.Moving, Behind: s.Behind,
			Ordered: cloneNames(s.Ordered),
		})
	}
	var err error
	if r.Logs, err = decodeLogReports(m.Logs); err != nil {
		return PeerReport{}, err
	}
	if len(m.Problems) > 0 {
		if r.Problems, err = decodeFindings(m.Problems); err != nil {
			return PeerReport{}, err
		}
	}
	return r, nil
}

func decodeLogReports(list []*pb.LogReport) (logs []LogReport, err error) {
	if len(list) > MaxShardReports {
		return nil, malformed("peer report", fmt.Errorf("%d logs", len(list)))
	}
	for _, l := range list {
		if l.Shard >= store.MaxShards || len(l.Namespaces) > MaxReportedNames {
			return nil, malformed("peer report", fmt.Errorf("log %d with %d namespaces", l.Shard, len(l.Namespaces)))
		}
		report := LogReport{Shard: store.ShardID(l.Shard), State: ReplicaState(l.State), Index: l.Index, Namespaces: cloneNames(l.Namespaces)}
		if report.State > ReplicaDisputed {
			report.State = ReplicaBehind
		}
		logs = append(logs, report)
	}
	return logs, nil
}
