package client

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
)

// Scrub says when a peer last read all its data, and how much damage its disk has had.
type Scrub struct {
	EveryS float64   `json:"every_s"`        // the period in seconds; 0: the peer scrubs only when it is asked to
	Ended  time.Time `json:"ended,omitzero"` // when a scrub last read everything; zero: never
	// Reading tells that a scrub is under way, and Bytes how much it has read of PeerReport.Bytes.
	Reading bool  `json:"reading,omitempty"`
	Bytes   int64 `json:"bytes,omitempty"`
	// Unrepaired is how many values the last scrub found damaged that have not been repaired since.
	Unrepaired int64 `json:"unrepaired"`
	// These count over the life of the peer's data folder: values that failed their checksum, places in files that were corrected
	// from their checksum, and places in files that were lost.
	Damaged    int64     `json:"damaged"`
	Corrected  int64     `json:"corrected"`
	Lost       int64     `json:"lost"`
	LastDamage time.Time `json:"last_damage,omitzero"`
}

// VerifyOptions say which peers Verify checks. The zero value is the peer that is asked.
type VerifyOptions struct {
	// Peers are names or IDs of peers.
	Peers []string
	// All means all peers of the ring, and those that have dropped out within a day and were not forgotten.
	All bool
	// Wait is how long Verify waits for repairs when all is read; default: a minute. Negative means not at all.
	Wait time.Duration
	// Progress is called several times a second. Its argument is valid until it returns.
	Progress func(Verification)
}

// Verification is what Verify has found.
type Verification struct {
	Peers []PeerVerification `json:"peers"` // in the order of their names
	// Stopped tells that the home of a stopped peer was read. Its repairs begin when the peer starts.
	Stopped bool `json:"stopped,omitempty"`
}

// PeerVerification is what one peer has found on its disk.
type PeerVerification struct {
	ID    string `json:"id,omitempty"`
	Name  string `json:"name,omitempty"`
	Error string `json:"error,omitempty"` // why it was not verified
	Done  bool   `json:"done"`            // it has read everything
	// Values and Bytes count what it has read, and Of estimates all its bytes.
	Values int64 `json:"values"`
	Bytes  int64 `json:"bytes"`
	Of     int64 `json:"of"`
	// Damaged counts the values that failed their checksum, and Unrepaired those of them that still do. Named has up to 20.
	Damaged    int64          `json:"damaged"`
	Unrepaired int64          `json:"unrepaired"`
	Named      []DamagedValue `json:"named,omitempty"`
	// Corrected and Lost count places in its files since the scrub before. The keys of a lost place are in doubt until they
	// have been fetched from other peers. InDoubt counts the ranges of keys that still are.
	Corrected int64 `json:"corrected"`
	Lost      int64 `json:"lost"`
	InDoubt   int64 `json:"in_doubt"`
}

// DamagedValue is a value that has failed its checksum.
type DamagedValue struct {
	What     string `json:"what"` // for people, such as: key "photos/7"
	Shard    int    `json:"shard"`
	Repaired bool   `json:"repaired"`
}

// Intact reports whether the peer has read everything, and nothing is damaged now.
func (p PeerVerification) Intact() bool {
	return p.Error == "" && p.Done && p.Unrepaired == 0 && p.InDoubt == 0
}

// Intact reports whether all peers are intact.
func (v Verification) Intact() bool {
	return !slices.ContainsFunc(v.Peers, func(p PeerVerification) bool { return !p.Intact() })
}

const (
	// verifyPoll is the pause between two questions for the progress.
	verifyPoll = 200 * time.Millisecond
	// verifySilence is how long a peer that has begun may fail to answer. One that restarts goes on where it was.
	verifySilence = 30 * time.Second
)

// Verify has peers read and check all their data now, and waits until they have, and then for the repair of what was damaged.
// Damage is no error, nor is a peer that is down or of an earlier release: see Verification.Intact. The peers give way to requests.
// If the context ends, they finish at the rate of their background scrub. A guest refuses.
func (c *Client) Verify(ctx context.Context, o VerifyOptions) (Verification, error) {
	var v Verification
	if _, err := c.call(ctx, wire.MethodCtlVerify, wire.ControlVerify{Peers: o.Peers, All: o.All, Begin: true}, nil, &v); err != nil {
		return v, err
	}
	heard := make(map[string]time.Time) // when each peer last answered
	read := time.Now()                  // when a peer was last reading
	for {
		var ask wire.ControlVerify
		now := time.Now()
		for _, p := range v.Peers {
			if p.Error == "" {
				heard[p.ID] = now
			}
			if p.Error == "" && !p.Done {
				read = now
			}
			if !p.Intact() && now.Sub(heard[p.ID]) < verifySilence {
				ask.Peers = append(ask.Peers, p.ID)
			}
		}
		reading := slices.ContainsFunc(v.Peers, func(p PeerVerification) bool { return !p.Done && slices.Contains(ask.Peers, p.ID) })
		if len(ask.Peers) == 0 || !reading && now.Sub(read) >= cmp.Or(o.Wait, time.Minute) {
			return v, nil
		}
		if o.Progress != nil {
			o.Progress(v)
		}
		select {
		case <-time.After(verifyPoll):
		case <-ctx.Done():
			return v, ctx.Err()
		}
		var next Verification
		if _, err := c.call(ctx, wire.MethodCtlVerify, ask, nil, &next); err != nil {
			return v, err
		}
		v.update(next.Peers)
	}
}

// update takes in newer answers. Of a peer that has not answered it keeps what is known.
func (v *Verification) update(answers []PeerVerification) {
	for _, p := range answers {
		switch i := slices.IndexFunc(v.Peers, func(old PeerVerification) bool { return old.ID == p.ID }); {
		case i < 0:
		case p.Error != "":
			v.Peers[i].Error = p.Error
		default:
			v.Peers[i] = p
		}
	}
}
