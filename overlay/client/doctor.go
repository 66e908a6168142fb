package client

import (
	"context"

	"github.com/chorus-net/chorus/internal/wire"
)

// CheckState is how a check came out.
type CheckState string

// The states of a check.
const (
	CheckOK   CheckState = "ok"
	CheckWarn CheckState = "warn" // it works, and less well than it could
	CheckFail CheckState = "fail" // something does not work
)

// Check is one thing that the doctor looked at.
type Check struct {
	// Name is peers, reach, clock, disk, scrub, ring, keys, ordered, tables, streams, ports, history, zones, hosts, shards, pass, voters, inviter, names, panics
	// or limits, and of a guest role, too. Checks of speed are sync, link, answers, relay, hotkey, memory, load, tasks and release;
	// speed stands for them if the peers are alike.
	Name   string     `json:"name"`
	State  CheckState `json:"state"`
	Detail string     `json:"detail"`
	Fix    string     `json:"fix,omitempty"` // what to do, unless it is ok
	// Remedy says at which peers Fix is carried out. It is nil if no one peer is the place, and from peers of earlier releases.
	Remedy *Remedy `json:"remedy,omitempty"`
	// Peers are the names of those that it is about. Without any it is about the peer that was asked, or the whole ring.
	Peers []string `json:"peers,omitempty"`
	About string   `json:"about,omitempty"` // what else it is about, such as a key
	// Of a finding about speed: what the fix brings, what it costs, and how to take it back.
	Gain string `json:"gain,omitempty"`
	Cost string `json:"cost,omitempty"`
	Undo string `json:"undo,omitempty"`
}

// Remedy says where the fix of a check is carried out.
type Remedy struct {
	At      []string `json:"at"`                // the names of the peers
	Here    bool     `json:"here,omitempty"`    // whether the peer that was asked is one of them
	Command string   `json:"command,omitempty"` // the command of the fix to run there, without --home; "": it has none
	Home    string   `json:"home,omitempty"`    // the home of the one peer in At, if it is known
}

// Diagnosis is what the doctor found.
type Diagnosis struct {
	Checks []Check `json:"checks"`
}

// Failed returns how many checks failed.
func (d Diagnosis) Failed() int {
	n := 0
	for _, c := range d.Checks {
		if c.State == CheckFail {
			n++
		}
	}
	return n
}

// Doctor looks at what the ring needs to work well, and says what to do about what is wrong. Each member, up to 256, checks itself,
// and the peer compares how fast they are. It takes 3 seconds at the most.
func (c *Client) Doctor(ctx context.Context) (Diagnosis, error) {
	var d Diagnosis
	_, err := c.call(ctx, wire.MethodCtlDoctor, nil, nil, &d)
	return d, err
}
