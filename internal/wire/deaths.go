package wire

import (
	"fmt"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/internal/wire/pb"
)

// deathsFormat is the format of the record that AppendDeaths writes.
const deathsFormat = 1

// AppendDeaths appends the record in which an owner of a durable job tells the next one which tasks may have ended their peers.
func AppendDeaths(b []byte, suspects []compute.Suspect) []byte {
	m := &pb.DurableDeaths{Format: deathsFormat}
	for _, s := range suspects {
		for _, d := range s.Deaths {
			m.Deaths = append(m.Deaths, &pb.DurableDeaths_Death{
				Key: s.Key, Peer: []byte(d.Peer), Watch: uint32(d.Watch), RanMs: uint64(d.Ran.Milliseconds()), Session: d.Session,
			})
		}
	}
	return appendMessage(b, m)
}

// ParseDeaths reads such a record, and returns the deaths by the keys of their tasks.
func ParseDeaths(b []byte) (map[uint64][]compute.Death, error) {
	const what = "deaths of a durable job"
	var m pb.DurableDeaths
	if err := parseMessage(b, &m, what); err != nil {
		return nil, err
	}
	if m.Format != deathsFormat {
		return nil, malformed(what, fmt.Errorf("format %d", m.Format))
	}
	deaths := make(map[uint64][]compute.Death)
	for _, d := range m.Deaths {
		if d.Watch > uint32(compute.WatchAlone) || len(d.Peer) > compute.MaxPeerID || d.RanMs > 1<<40 {
			return nil, malformed(what, fmt.Errorf("watch %d for %d ms, at a peer of %d bytes", d.Watch, d.RanMs, len(d.Peer)))
		}
		deaths[d.Key] = append(deaths[d.Key], compute.Death{
			Peer: chord.PeerID(d.Peer), Watch: compute.Watch(d.Watch), Ran: time.Duration(d.RanMs) * time.Millisecond, Session: d.Session,
		})
	}
	return deaths, nil
}
