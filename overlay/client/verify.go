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
	// Progress is called several times a second, and before each comparison. Its argument is valid until it returns.
	Progress func(Verification)
}

// Verification is what Verify has found.
type Verification struct {
	Peers []PeerVerification `json:"peers"` // in the order of their names
	// Logs has the ordered shards of these peers, whose replicas were compared.
	Logs []LogComparison `json:"logs,omitempty"`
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

// LogComparison says whether the replicas of an ordered shard had the same state. It has the names of their peers.
type LogComparison struct {
	Shard      int      `json:"shard"`
	Namespaces []string `json:"namespaces"`      // some of those in the shard
	Index      uint64   `json:"index,omitempty"` // of the entry at which they were compared
	Equal      []string `json:"equal,omitempty"`
	// Differ are those that differed from the majority. Replaced tells that they have its state now.
	Differ   []string `json:"differ,omitempty"`
	Replaced bool     `json:"replaced,omitempty"`
	Disputed []string `json:"disputed,omitempty"` // they differ, and no state has a majority
	LeftOut  []string `json:"left_out,omitempty"` // those that took no part, each with the reason
	Error    string   `json:"error,omitempty"`    // why they were not compared
}

// Intact reports whether the replicas were compared, and none is known to differ now.
func (l LogComparison) Intact() bool {
	return l.Error == "" && len(l.Disputed) == 0 && (len(l.Differ) == 0 || l.Replaced)
}

// Intact reports whether the peer has read everything, and nothing is damaged now.
func (p PeerVerification) Intact() bool {
	return p.Error == "" && p.Done && p.Unrepaired == 0 && p.InDoubt == 0
}

// Intact reports whether all peers and all logs are intact.
func (v Verification) Intact() bool {
	return !slices.ContainsFunc(v.Peers, func(p PeerVerification) bool { return !p.Intact() }) &&
		!slices.ContainsFunc(v.Logs, func(l LogComparison) bool { return !l.Intact() })
}

const (
	// verifyPoll is the pause between two questions for the progress.
	verifyPoll = 200 * time.Millisecond
	// compareAgain is the pause before the replicas of a shard are compared again.
	compareAgain = 3 * time.Second
	// verifySilence is how long a peer that has begun may fail to answer. One that restarts goes on where it was.
	verifySilence = 30 * time.Second
)

// Verify has peers read and check all their data now, and waits until they have, and then for the repair of what was damaged. After
// that they compare the replicas of their ordered namespaces, and replace one that differs from the majority.
// Damage is no error, nor is a peer that is down or of an earlier release: see Verification.Intact. The peers give way to requests.
// If the context ends, they finish at the rate of their background scrub. A guest refuses.
func (c *Client) Verify(ctx context.Context, o VerifyOptions) (Verification, error) {
	o.Wait = cmp.Or(o.Wait, time.Minute)
	if o.Progress == nil {
		o.Progress = func(Verification) {}
	}
	v, err := c.scrubNow(ctx, o)
	for i := 0; i < len(v.Peers) && err == nil; i++ {
		if v.Peers[i].Error == "" {
			err = c.compareLogs(ctx, &v, &v.Peers[i], o)
		}
	}
	return v, err
}

// compareLogs has a peer compare those of its ordered shards that v lacks. It compares a shard again until the replicas that
// differed are replaced, for as long as o.Wait allows.
func (c *Client) compareLogs(ctx context.Context, v *Verification, p *PeerVerification, o VerifyOptions) error {
	in := wire.ControlVerify{Peers: []string{p.ID}, Compare: true}
	for _, l := range v.Logs {
		in.Compared = append(in.Compared, l.Shard)
	}
	for since := time.Now(); ; {
		o.Progress(*v)
		var out Verification
		if _, err := c.call(ctx, wire.MethodCtlVerify, in, nil, &out); err != nil {
			return err
		}
		if len(out.Peers) > 0 {
			p.Error = out.Peers[0].Error
		}
		if len(out.Logs) == 0 || slices.Contains(in.Compared, out.Logs[0].Shard) {
			return nil
		}
		now := out.Logs[0]
		i := slices.IndexFunc(v.Logs, func(l LogComparison) bool { return l.Shard == now.Shard })
		switch {
		case i < 0:
			i, v.Logs, since = len(v.Logs), append(v.Logs, now), time.Now()
		case len(v.Logs[i].Differ) == 0:
			v.Logs[i] = now
		default:
			v.Logs[i].Replaced = now.Intact() && !slices.ContainsFunc(v.Logs[i].Differ, func(name string) bool { return !slices.Contains(now.Equal, name) })
		}
		if l := v.Logs[i]; l.Intact() || len(l.Disputed) > 0 || time.Since(since) >= o.Wait {
			in.Compared = append(in.Compared, l.Shard)
		} else if err := pause(ctx, compareAgain); err != nil {
			return err
		}
	}
}

// pause waits for a time. It returns the context's error if that ends before.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// scrubNow has the peers read their data, and waits for that and for repairs.
func (c *Client) scrubNow(ctx context.Context, o VerifyOptions) (Verification, error) {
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
		if len(ask.Peers) == 0 || !reading && now.Sub(read) >= o.Wait {
			return v, nil
		}
		o.Progress(v)
		if err := pause(ctx, verifyPoll); err != nil {
			return v, err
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
