package leave

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// stalledFor is how long a leave may make no progress before it gives up.
	stalledFor = 2 * time.Minute
	// lookEvery is how often a leave that waits asks the other peers how much they keep.
	lookEvery = 2 * time.Second
	// leastGain is how many bytes a peer has to copy for that to count as progress.
	leastGain = 1 << 20
	// leastFree is the free space below which a peer takes no copies, see disk.Options.Reserve.
	leastFree = 128 << 20
	// maxAsked bounds the peers that one look asks whether they have refused a copy.
	maxAsked = 4
)

// progress tells a leave that is slow from one that is stuck. A leave makes progress when fewer shards than ever count on this
// peer, or when another peer gains data that this one does not gain. The second shows that a large shard is being copied.
type progress struct {
	at     time.Time           // of the last progress
	fewest int                 // the lowest number of seats so far
	leads  map[string]int64    // by peer ID, the most bytes that the peer has kept beyond those of this one
	peers  []client.PeerHealth // what the peers answered last
	misfit string              // a peer that has refused a copy, and why; "": none
}

// noteSeats takes in how many shards count on this peer.
func (p *progress) noteSeats(seats int) {
	if p.at.IsZero() || seats < p.fewest {
		p.at, p.fewest = time.Now(), seats
	}
}

// notePeers takes in how much the peers keep. own is how many bytes this one keeps.
func (p *progress) notePeers(peers []client.PeerHealth, own int64) {
	p.peers = peers
	for _, peer := range peers {
		if peer.PeerReport == nil {
			continue
		}
		most, known := p.leads[peer.ID]
		if lead := peer.Bytes - own; !known {
			p.leads[peer.ID] = lead
		} else if lead >= most+leastGain {
			p.at, p.leads[peer.ID] = time.Now(), lead
		}
	}
}

// isFull reports whether a peer had no room for copies when it answered last.
func (p *progress) isFull(id string) bool {
	return slices.ContainsFunc(p.peers, func(peer client.PeerHealth) bool {
		r := peer.PeerReport
		return peer.ID == id && r != nil && (r.Quota > 0 && r.Quota-r.Bytes <= min(leastGain, r.Quota/10) || r.Free >= 0 && r.Free < leastFree)
	})
}

// lacks reports whether a peer had no room for so many bytes when it answered last.
func (p *progress) lacks(id string, bytes int64) bool {
	return slices.ContainsFunc(p.peers, func(peer client.PeerHealth) bool {
		r := peer.PeerReport
		return peer.ID == id && r != nil && (r.Quota > 0 && r.Quota-r.Bytes < bytes || r.Free >= 0 && r.Free-leastFree < bytes)
	})
}

// findMisfit returns a peer that has refused the copy of a log, and why. It asks only a few of those that lack room for one.
func (l *Leaver) findMisfit(ctx context.Context, seats []store.ShardID, p *progress) string {
	asked := 0
	for _, peer := range l.mesh.View().Peers() {
		largest := int64(0)
		for _, id := range seats {
			if id.HasLog(l.mesh.Ring.Shards) && !l.replica.Shards.Config(id).IsMember(store.Voter{Peer: peer.ID, Incarnation: peer.Incarnation}) {
				largest = max(largest, l.replica.Disk.Bytes(id))
			}
		}
		if largest == 0 || asked == maxAsked || !p.lacks(l.mesh.FormatID(peer.ID), largest) {
			continue
		}
		asked++
		if why := l.report.Misfit(ctx, peer.ID); why != "" {
			return l.mesh.DisplayName(peer.ID) + ": " + why
		}
	}
	return ""
}

// Waiting returns what a leave of this peer waits for, as a sentence for people. It returns "" if none is waiting.
func (l *Leaver) Waiting() string {
	text, _ := l.waiting.Load().(string)
	return text
}

// look asks the other peers how far they are, and publishes what the leave waits for.
func (l *Leaver) look(ctx context.Context, seats []store.ShardID, p *progress) {
	// This peer may have lost some of these seats while it was away. A comparison with the other voters tells it.
	l.repair.Kick()
	if peers, err := l.report.Peers(ctx); err == nil {
		p.notePeers(peers, l.replica.Disk.Totals().Bytes)
	}
	if misfit := l.findMisfit(ctx, seats, p); ctx.Err() == nil {
		p.misfit = misfit
	}
	cause, _ := l.cause(seats, p)
	l.waiting.Store(fmt.Sprintf("%d shards still count on this peer; %s", len(seats), cause))
}

// stillSeated returns the error of a leave that ended while shards count on this peer.
func (l *Leaver) stillSeated(seats []store.ShardID, p *progress, why error) error {
	cause, fix := l.cause(seats, p)
	text := fmt.Sprintf("leave: %d shards still count on this peer (%v); %s", len(seats), why, cause)
	return &client.Error{Code: client.CodeTimeout, Message: text, Fix: fix}
}

// cause says why some shards still count on this peer, and what the operator can do about it.
func (l *Leaver) cause(seats []store.ShardID, p *progress) (cause, fix string) {
	var away, full, copying, leaders []string
	add := func(list *[]string, name string) {
		if i, found := slices.BinarySearch(*list, name); !found {
			*list = slices.Insert(*list, i, name)
		}
	}
	for _, id := range seats {
		c := l.replica.Shards.Config(id)
		for _, v := range c.Members() {
			switch {
			case !l.mesh.Present(v):
				add(&away, l.mesh.FormatID(v.Peer))
			case c.IsVoter(v):
			case p.isFull(l.mesh.FormatID(v.Peer)):
				add(&full, l.mesh.DisplayName(v.Peer))
			default:
				add(&copying, l.mesh.DisplayName(v.Peer))
			}
		}
		if i := slices.IndexFunc(c.Voters, l.mesh.Present); i >= 0 {
			add(&leaders, l.mesh.DisplayName(c.Voters[i].Peer))
		}
	}
	stays := func(peer chord.Peer) bool { return peer.ID != l.mesh.Self.Peer && peer.Weight > 0 }
	for _, peer := range l.mesh.View().Peers() { // a log is copied before the configuration names its new members
		if len(copying) == 0 && stays(peer) && p.isFull(l.mesh.FormatID(peer.ID)) {
			add(&full, l.mesh.DisplayName(peer.ID))
		}
	}
	const longer = "peer doctor, then peer leave again with a longer --timeout"
	const room = "free some disk space there, or raise the --quota there, then peer leave again"
	switch {
	case len(away) > 0:
		return fmt.Sprintf("out of reach: %v", away), "peer forget " + strings.Join(away, " ") + " (only peers that will not come back; start the others), then peer leave again"
	case len(full) > 0:
		return "there is no room for them at " + mesh.JoinNames(full), room
	case p.misfit != "":
		return "there is no room at " + p.misfit, room
	case len(copying) > 0:
		return "they are being copied to " + mesh.JoinNames(copying), longer
	case !slices.ContainsFunc(l.mesh.View().Peers(), stays):
		return "all other peers are leaving too", "let one peer stay, or join another one, then peer leave again"
	}
	return "the next step is up to " + mesh.JoinNames(leaders), longer
}
