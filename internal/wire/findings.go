package wire

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire/pb"
	"github.com/chorus-net/chorus/store"
)

// Finding is something that a peer finds wrong with itself. All but Check and Fails is text for people.
type Finding struct {
	Check            string // its short name, such as "disk"
	Fails            bool   // something does not work; else it works less well than it could
	About            string // what else than the peer it is about, such as a key
	Detail, Fix      string
	Command          string // the command in Fix that is to be run at the peer; "": there is none
	Gain, Cost, Undo string // what the fix brings and costs, and how to take it back
}

// Link is what a peer knows of the network between it and another one.
type Link struct {
	Peer       chord.PeerID
	Silent     time.Duration // since the last byte came from the other peer; in whole microseconds, as the others
	RTT        time.Duration // round trip of packets; 0: not measured
	Call, Best time.Duration // round trip of a call, as the fast ones are, and the shortest one ever
	Sent, Lost uint64        // packets in the last one to two minutes, and those of them that had to be sent again
}

// PeerFindings is what a peer finds wrong with itself, its links, and its place in the ring.
type PeerFindings struct {
	Findings []Finding
	Links    []Link
	Layout   *Layout // nil from earlier releases
}

const (
	// MaxLinks bounds the links that a peer tells of.
	MaxLinks = 256
	// MaxFindings bounds what a peer can find.
	MaxFindings    = 64
	maxFindingText = 4096 // bytes of each text
)

// AppendFindings appends the encoding of what a peer found.
func AppendFindings(b []byte, p PeerFindings) []byte {
	m := &pb.Findings{Findings: encodeFindings(p.Findings), Layout: encodeLayout(p.Layout)}
	for _, l := range p.Links[:min(len(p.Links), MaxLinks)] {
		m.Links = append(m.Links, &pb.Link{
			Peer: []byte(l.Peer), Silent: uint64(l.Silent.Microseconds()), Rtt: uint64(l.RTT.Microseconds()), Call: uint64(l.Call.Microseconds()),
			Best: uint64(l.Best.Microseconds()), Sent: l.Sent, Lost: l.Lost,
		})
	}
	return appendMessage(b, m)
}

// short returns the beginning of a text that fits into a Finding.
func short(s string) string {
	return strings.ToValidUTF8(s[:min(len(s), maxFindingText)], "?")
}

// ParseFindings reads what AppendFindings wrote. The result does not refer to b.
func ParseFindings(b []byte) (p PeerFindings, err error) {
	var m pb.Findings
	if err := parseMessage(b, &m, "findings"); err != nil {
		return p, err
	}
	if len(m.Links) > MaxLinks {
		return p, malformed("findings", fmt.Errorf("%d links", len(m.Links)))
	}
	if p.Findings, err = decodeFindings(m.Findings); err != nil {
		return p, err
	}
	if p.Layout, err = decodeLayout(m.Layout); err != nil {
		return p, err
	}
	for _, l := range m.Links {
		if len(l.Peer) > store.MaxPeerID || max(l.Silent, l.Rtt, l.Call, l.Best) > math.MaxInt64/uint64(time.Microsecond) {
			return p, malformed("findings", fmt.Errorf("a link of %d us", l.Rtt))
		}
		micros := func(n uint64) time.Duration { return time.Duration(n) * time.Microsecond }
		p.Links = append(p.Links, Link{
			Peer: chord.PeerID(string(l.Peer)), Silent: micros(l.Silent), RTT: micros(l.Rtt), Call: micros(l.Call), Best: micros(l.Best), Sent: l.Sent, Lost: l.Lost,
		})
	}
	return p, nil
}

func encodeFindings(all []Finding) (list []*pb.Finding) {
	for _, f := range all[:min(len(all), MaxFindings)] {
		list = append(list, &pb.Finding{
			Check: short(f.Check), Fails: f.Fails, About: short(f.About), Detail: short(f.Detail), Fix: short(f.Fix), Command: short(f.Command),
			Gain: short(f.Gain), Cost: short(f.Cost), Undo: short(f.Undo),
		})
	}
	return list
}

func decodeFindings(list []*pb.Finding) ([]Finding, error) {
	if len(list) > MaxFindings {
		return nil, malformed("findings", fmt.Errorf("%d of them", len(list)))
	}
	all := make([]Finding, len(list))
	for i, f := range list {
		all[i] = Finding{Fails: f.Fails}
		for to, text := range map[*string]string{
			&all[i].Check: f.Check, &all[i].About: f.About, &all[i].Detail: f.Detail, &all[i].Fix: f.Fix, &all[i].Command: f.Command,
			&all[i].Gain: f.Gain, &all[i].Cost: f.Cost, &all[i].Undo: f.Undo,
		} {
			if len(text) > maxFindingText {
				return nil, malformed("findings", fmt.Errorf("a text of %d bytes", len(text)))
			}
			*to = strings.Clone(text)
		}
	}
	return all, nil
}
