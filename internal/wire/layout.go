package wire

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/chorus-net/chorus/internal/wire/pb"
	"github.com/chorus-net/chorus/store"
)

// Layout is what a peer tells a doctor of its place in the ring.
type Layout struct {
	// Runs are the shards of which it is a member, at most MaxShardReports runs. Neighbouring shards have the same
	// members, so the number of runs follows the number of the peer's positions, and not that of the shards.
	Runs []ShardRun
	// ElderIn and ProvenIn are the times until it is an elder, and past its trial, in whole milliseconds; 0: it is.
	ElderIn, ProvenIn time.Duration
}

// ShardRun is a range of shards of one bank that have the same members.
type ShardRun struct {
	First  store.ShardID
	Count  int
	Config store.Config // the one with the highest epoch
	// Namespaces are ordered namespaces in it that are no tables. Each of the two lists has at most MaxReportedNames.
	Namespaces, Tables []string
}

func encodeLayout(l *Layout) *pb.Layout {
	if l == nil {
		return nil
	}
	m := &pb.Layout{ElderIn: uint64(l.ElderIn.Milliseconds()), ProvenIn: uint64(l.ProvenIn.Milliseconds())}
	for _, r := range l.Runs[:min(len(l.Runs), MaxShardReports)] {
		m.Runs = append(m.Runs, &pb.ShardRun{
			First: uint32(r.First), Count: uint32(r.Count), Config: encodeConfig(r.Config), Namespaces: r.Namespaces, Tables: r.Tables,
		})
	}
	return m
}

func decodeLayout(m *pb.Layout) (*Layout, error) {
	if m == nil {
		return nil, nil
	}
	if len(m.Runs) > MaxShardReports || max(m.ElderIn, m.ProvenIn) > math.MaxInt64/uint64(time.Millisecond) {
		return nil, malformed("layout", fmt.Errorf("%d runs, an elder in %d ms", len(m.Runs), m.ElderIn))
	}
	l := &Layout{ElderIn: time.Duration(m.ElderIn) * time.Millisecond, ProvenIn: time.Duration(m.ProvenIn) * time.Millisecond}
	for _, r := range m.Runs {
		config, err := store.DecodeConfig(r.Config)
		if err != nil {
			return nil, malformed("layout", err)
		}
		if uint64(r.First)+uint64(r.Count) > store.MaxShards || max(len(r.Namespaces), len(r.Tables)) > MaxReportedNames {
			return nil, malformed("layout", fmt.Errorf("%d shards from %d, with %d namespaces and %d tables", r.Count, r.First, len(r.Namespaces), len(r.Tables)))
		}
		l.Runs = append(l.Runs, ShardRun{
			First: store.ShardID(r.First), Count: int(r.Count), Config: config, Namespaces: cloneNames(r.Namespaces), Tables: cloneNames(r.Tables),
		})
	}
	return l, nil
}

// cloneNames returns names that do not refer to the message that they came in.
func cloneNames(names []string) (clones []string) {
	for _, name := range names {
		clones = append(clones, strings.Clone(name))
	}
	return clones
}
