package wire

import (
	"time"

	"github.com/chorus-net/chorus/internal/wire/pb"
)

// ControlVerify asks peers to read all their data, or how far they are. It is the request of MethodCtlVerify, and without Peers and
// All that of MethodVerify. Both are encoded by AppendControl, and so are their answers.
type ControlVerify struct {
	Peers []string `json:"peers,omitempty"` // names or IDs; none means the peer that is asked
	All   bool     `json:"all,omitempty"`
	Begin bool     `json:"begin,omitempty"`
	// Compare asks one peer instead to compare the replicas of its first ordered shard that is not among Compared.
	Compare  bool  `json:"compare,omitempty"`
	Compared []int `json:"compared,omitempty"`
}

// ScrubReport says when a peer last read all its data, and how much damage its disk has had. client.Scrub describes the fields.
// Times are in whole milliseconds.
type ScrubReport struct {
	Every time.Duration
	// Began is when the last scrub began or, if there was none, when the peer first started with a release that scrubs.
	Began, Ended, LastDamage time.Time
	Reading                  bool

	Bytes, Unrepaired, Damaged, Corrected, Lost int64
}

func encodeScrub(r *ScrubReport) *pb.ScrubReport {
	if r == nil {
		return nil
	}
	millis := func(t time.Time) int64 { return max(t.UnixMilli(), 0) }
	return &pb.ScrubReport{
		Every: r.Every.Milliseconds(), Began: millis(r.Began), Ended: millis(r.Ended), LastDamage: millis(r.LastDamage), Reading: r.Reading,
		Bytes: r.Bytes, Unrepaired: r.Unrepaired, Damaged: r.Damaged, Corrected: r.Corrected, Lost: r.Lost,
	}
}

func decodeScrub(m *pb.ScrubReport) *ScrubReport {
	if m == nil {
		return nil
	}
	const most = 1 << 43 // milliseconds that fit into a duration, and into the years that JSON can name
	at := func(millis int64) time.Time {
		if millis <= 0 {
			return time.Time{}
		}
		return time.UnixMilli(min(millis, most))
	}
	return &ScrubReport{
		Every: time.Duration(min(max(m.Every, 0), most)) * time.Millisecond, Began: at(m.Began), Ended: at(m.Ended), LastDamage: at(m.LastDamage),
		Reading: m.Reading, Bytes: m.Bytes, Unrepaired: m.Unrepaired, Damaged: m.Damaged, Corrected: m.Corrected, Lost: m.Lost,
	}
}
