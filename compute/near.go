package compute

import (
	"slices"

	"github.com/chorus-net/chorus/chord"
)

// MaxNear bounds the peers that Task.Near names.
const MaxNear = 8

// nearGrain decides when a peer is too busy for the tasks that name it: when each of its workers has more
// than twice as many tasks before it as those of the least busy peer, and nearGrain more.
const nearGrain = 4

// seat is a peer at which tasks may be placed.
type seat struct {
	slots  int     // workers
	had    int     // tasks that wait or run there, as far as is known
	placed []*held // tasks that this call places there
}

// busy returns how many tasks each worker has before it, those included that are being placed.
func (t *seat) busy() int { return (t.had + len(t.placed)) / t.slots }

// place hands own tasks to the peers that they name in Task.Near, each to the least busy one of them. If
// even that one is much busier than others, the task waits here. From then on all of them are ordinary
// tasks, and idle peers may steal them.
func (s *Scheduler) place(hands []*held) {
	capability := hands[0].task.Code.Cap()
	seats := s.seats(capability)
	least := -1
	for _, t := range seats {
		if least < 0 || t.busy() < least {
			least = t.busy()
		}
	}
	for _, h := range hands {
		var best *seat
		for _, id := range h.task.Near {
			t := seats[id]
			if t != nil && t.had/t.slots <= 2*least+nearGrain && (best == nil || t.busy() < best.busy()) {
				best = t
			}
		}
		if best == nil {
			s.enqueue(h, false)
			continue
		}
		best.placed = append(best.placed, h)
	}
	for _, p := range s.peers.all {
		if t := seats[p.id]; t != nil {
			s.giveAll(p, t.placed)
		}
	}
	if t := seats[s.cfg.Self]; t != nil {
		for _, h := range t.placed {
			s.enqueue(h, false)
		}
	}
}

// seats returns the peers that can run tasks which need a capability, this one included, by their IDs.
func (s *Scheduler) seats(capability string) map[chord.PeerID]*seat {
	seats := make(map[chord.PeerID]*seat)
	for _, p := range s.peers.all {
		if p.session == 0 || !p.can(capability) || s.shuns(p) {
			continue
		}
		t := &seat{slots: max(int(p.load.Slots), 1)}
		// An old load says nothing any more. The peer then counts as idle.
		if p.load.Seq > 0 && s.now-p.loadAt <= maxAge {
			t.had = p.load.queued() + int(p.load.Running)
		}
		seats[p.id] = t
	}
	if s.holder.slots > 0 && s.holder.queue.has(capability) {
		seats[s.cfg.Self] = &seat{slots: s.holder.slots, had: s.holder.queue.n + s.holder.busy()}
	}
	return seats
}

// giveAll gives a peer tasks that it has not asked for, in as many transfers as they need. If too many
// transfers are under way, the rest is queued here.
func (s *Scheduler) giveAll(p *peer, hands []*held) {
	for len(hands) > 0 && len(s.victim.transfers) < maxTransfers/2 {
		n := s.fits(hands)
		s.give(p, hands[:n], 0)
		hands = hands[n:]
	}
	for _, h := range hands {
		s.enqueue(h, false)
	}
}

// fits returns how many of the tasks fit into one message: at least one, however large it is.
func (s *Scheduler) fits(hands []*held) int {
	n, bytes := 0, 0
	for n < len(hands) && n < MaxMessageTasks {
		bytes += hands[n].task.load()
		if n > 0 && bytes > s.cfg.MessageBytes {
			break
		}
		n++
	}
	return n
}

// isNear reports whether a task names a peer in Near.
func (t *Task) isNear(p chord.PeerID) bool { return slices.Contains(t.Near, p) }
