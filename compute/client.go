package compute

import (
	"slices"
	"strings"

	"github.com/chorus-net/chorus/chord"
)

// client is what this peer, as a holder, owes to one owner: the tasks that it holds for that owner, reports
// of them, and their results. Each is kept until the owner has acknowledged it. When nothing is left, the
// client is removed.
type client struct {
	owner *peer
	// n counts the entries of list that are not heldGone: tasks in hand, copies of tasks that were given
	// away, and results that the owner has not acknowledged.
	n       int
	list    []*held
	cursor  int     // where in list the next renewal goes on
	downAt  instant // when the driver last reported the owner's connection as lost; never if the owner was heard since
	started instant
	renewed instant // when the last full renewal of the lease was sent
	renewAt instant // when the next renewal is due
	beatAt  instant // when the next sign of life of watched runs is due

	fresh   []*held  // tasks that came in lately, and of which the owner was not told yet
	freshAt instant  // when the oldest of fresh came in
	reports []report // Hold messages that the owner has not answered

	results []outcome // results that were not sent yet
	bytes   int       // of results
	urgent  bool      // one of results divides a task; its parts cannot leave this peer before the owner has taken the division
	since   instant   // when the oldest of results came in
	flights []flight  // Result messages that the owner has not acknowledged
}

// report is a Hold message that the owner has not answered.
type report struct {
	seq   uint64
	at    instant // when the message is repeated
	tries int     // how often it was repeated
	tasks []*held
}

// flight is a Result message that the owner has not answered.
type flight struct {
	seq      uint64
	at       instant // when the message is repeated
	tries    int     // how often it was repeated
	outcomes []outcome
}

// renewPutOff bounds how long results may stand in for a full renewal: each result renews the lease as
// well, and puts the next renewal off, up to this many times Config.Renew.
const renewPutOff = 4

// renewOthers bounds the queued tasks that one renewal names. It also names the running ones. The next
// renewal goes on where this one stopped, so after some of them the owner has heard of all.
const renewOthers = 256

// outcome is the result of a foreign task, with the task that it belongs to.
type outcome struct {
	held   *held
	result Result
}

// clientOf returns the client of an owner, and makes one if there is none.
func (s *Scheduler) clientOf(p *peer) *client {
	if p.client == nil {
		p.client = &client{owner: p, started: s.now, downAt: never, beatAt: never, renewed: s.now, renewAt: s.now + s.cfg.Renew}
		i, _ := s.holder.searchClient(p)
		s.holder.clients = slices.Insert(s.holder.clients, i, p.client)
	}
	return p.client
}

// searchClient returns where the client of an owner is in the sorted list, or belongs.
func (w *holder) searchClient(p *peer) (int, bool) {
	return slices.BinarySearchFunc(w.clients, p, func(c *client, p *peer) int {
		return strings.Compare(string(c.owner.id), string(p.id))
	})
}

// hold takes a foreign task from another peer into the queue. The arrival is the transfer that brought it, nil if the owner
// itself gave the task: then the owner knows where it is. Otherwise the owner is told soon.
func (s *Scheduler) hold(c *client, t Task, from chord.PeerID, a *arrival, top bool) {
	h := &held{task: t, client: c, from: from, arrival: a}
	c.n++
	c.list = append(c.list, h)
	s.holder.bytes += int64(t.size())
	s.enqueue(h, top)
	if a != nil {
		s.reportLater(c, h)
	}
}

// reportLater lets the next Hold message to the owner name a task. Waiting for Config.Locate joins several
// reports in one message, and saves the report of a task that ends within that time.
func (s *Scheduler) reportLater(c *client, h *held) {
	if len(c.fresh) == 0 {
		c.freshAt = s.now
	}
	c.fresh = append(c.fresh, h)
}

// known notes that the owner knows where a task is. Once this is so for all tasks of a transfer, the victim
// is told that it may forget its copies.
func (s *Scheduler) known(h *held) {
	a := h.arrival
	if a == nil {
		return
	}
	h.arrival = nil
	if a.left--; a.left == 0 {
		s.acknowledge(a)
	}
}

// release ends this peer's duty for a foreign task: the owner has its result, or has no use for it, or
// another peer has taken it over. The client goes with its last task.
func (s *Scheduler) release(h *held) {
	s.known(h)
	h.state, h.provisional = heldGone, false
	s.holder.bytes -= int64(h.task.size())
	c := h.client
	c.n--
	if c.n == 0 {
		c.owner.client = nil
		i, _ := s.holder.searchClient(c.owner)
		s.holder.clients = slices.Delete(s.holder.clients, i, i+1)
		return
	}
	// Removed tasks stay on the list until they are the majority, so that removing one is cheap.
	if len(c.list) > 2*c.n+64 {
		c.list = slices.DeleteFunc(c.list, func(h *held) bool { return h.state == heldGone })
		c.cursor = 0
	}
}

// post queues the result of a foreign task. flush sends it to the owner.
func (s *Scheduler) post(h *held, r *Result) {
	c := h.client
	if len(c.results) == 0 {
		c.since = s.now
	}
	c.results = append(c.results, outcome{h, *r})
	c.bytes += r.size()
	c.urgent = c.urgent || len(r.Fork) > 0
	s.holder.outbox += int64(r.size())
}

// flush sends the results and reports that have waited long enough. Waiting for up to Config.Flush puts
// several results into one message. Results go out at once if the message would be large, if one of them
// divides a task, or if this peer has no more work: then the owner may have some for it.
func (s *Scheduler) flush() {
	hungry := !s.holder.queue.runnable()
	for _, c := range s.holder.clients {
		full := c.bytes >= s.cfg.MessageBytes/4 || len(c.results) >= 256
		if len(c.results) > 0 && (hungry || full || c.urgent || s.now >= c.since+s.cfg.Flush) {
			s.sendResults(c)
		}
		if len(c.fresh) > 0 && s.now >= c.freshAt+s.cfg.Locate {
			s.sendReport(c)
		}
	}
}

// sendResults sends all waiting results of a client, in as many messages as they need. Each message is
// repeated until the owner acknowledges it.
func (s *Scheduler) sendResults(c *client) {
	refs := s.runningFor(c.owner.id)
	for len(c.results) > 0 {
		n, bytes := 0, 0
		for n < len(c.results) && n < MaxMessageTasks {
			bytes += c.results[n].result.size()
			if n > 0 && bytes > s.cfg.MessageBytes {
				break
			}
			n++
		}
		f := flight{seq: s.nextSeq(), at: s.now + s.backoff(0), outcomes: c.results[:n:n]}
		c.results = c.results[n:]
		c.flights = append(c.flights, f)
		s.sendFlight(c, &f, refs)
	}
	c.results, c.bytes, c.urgent = nil, 0, false
	// Results renew the lease too; the list is put off, but not for ever.
	c.renewAt = min(s.now+s.cfg.Renew, c.renewed+renewPutOff*s.cfg.Renew)
}

// sendFlight sends or repeats one Result message. refs name the owner's tasks that run here, which renews
// their lease.
func (s *Scheduler) sendFlight(c *client, f *flight, refs []Ref) {
	m := Message{Kind: KindResult, Seq: f.seq, Refs: refs, Results: make([]Result, len(f.outcomes))}
	for i := range f.outcomes {
		m.Results[i] = f.outcomes[i].result
	}
	s.send(c.owner, m)
}

// sendReport sends the owner a Hold message for the tasks that came in lately. Those that have left this
// peer or ended meanwhile need none.
func (s *Scheduler) sendReport(c *client) {
	fresh := slices.DeleteFunc(c.fresh, func(h *held) bool {
		return h.state != heldQueued && h.state != heldRunning
	})
	c.fresh = nil
	for len(fresh) > 0 {
		n := min(len(fresh), MaxMessageRefs)
		r := report{seq: s.nextSeq(), at: s.now + s.backoff(0), tasks: fresh[:n:n]}
		fresh = fresh[n:]
		c.reports = append(c.reports, r)
		s.sendHold(c, r.seq, r.tasks)
	}
}

// sendHold sends or repeats one Hold message, without the tasks that this peer no longer has.
func (s *Scheduler) sendHold(c *client, seq uint64, tasks []*held) {
	m := Message{Kind: KindHold, Seq: seq, Refs: make([]Ref, 0, len(tasks))}
	for _, h := range tasks {
		if h.state != heldQueued && h.state != heldRunning {
			continue
		}
		m.Refs = append(m.Refs, s.refOf(h))
	}
	s.send(c.owner, m)
}

// renew renews the lease of an owner's tasks. It names all that run, and the next renewOthers of the queued
// ones.
func (s *Scheduler) renew(c *client) {
	refs := s.runningFor(c.owner.id)
	for range min(renewOthers, len(c.list)) {
		if c.cursor >= len(c.list) {
			c.cursor = 0
		}
		if h := c.list[c.cursor]; h.state == heldQueued && !h.provisional {
			refs = append(refs, h.task.ref())
		}
		c.cursor++
	}
	c.renewed, c.renewAt = s.now, s.now+s.cfg.Renew
	s.send(c.owner, Message{Kind: KindHold, Seq: s.nextSeq(), Refs: refs})
}

// onHeld handles the owner's answer to a Hold or Return message. The tasks of that message are now known to
// the owner, except for those that it wants dropped.
func (s *Scheduler) onHeld(p *peer, m *Message) {
	c := p.client
	if c == nil {
		return
	}
	if i := slices.IndexFunc(c.reports, func(r report) bool { return r.seq == m.Seq }); i >= 0 {
		tasks := c.reports[i].tasks
		c.reports = slices.Delete(c.reports, i, i+1)
		for _, h := range tasks {
			s.known(h)
		}
	}
	s.drop(c, m.Refs)
	if i := slices.IndexFunc(s.holder.gated, func(h *held) bool { return h.client == c && h.gate == gateTold && h.told == m.Seq }); i >= 0 {
		s.open(s.holder.gated[i])
	}
}

// drop removes attempts that the owner has no use for. An attempt that has changed hands since, and so has
// another hop number, is not meant.
func (s *Scheduler) drop(c *client, refs []Ref) {
	for _, r := range refs {
		h := s.holder.held[r.Task]
		if h == nil || h.client != c || h.task.Attempt != r.Attempt || h.task.Hop != r.Hop {
			continue
		}
		s.stats.Dropped++
		s.unhold(h)
		s.release(h)
	}
}

// onSettled handles the owner's acknowledgement of a Result message. If a result has divided a task, the
// parts in this queue now either count like other tasks, or are dropped because the owner refused the
// division.
func (s *Scheduler) onSettled(p *peer, m *Message) {
	c := p.client
	if c == nil {
		return
	}
	i := slices.IndexFunc(c.flights, func(f flight) bool { return f.seq == m.Seq })
	if i < 0 {
		return
	}
	f := c.flights[i]
	c.flights = slices.Delete(c.flights, i, i+1)
	for _, o := range f.outcomes {
		if refusedIn(m.Refs, &o.result) {
			s.dropParts(o.held)
		} else {
			s.partsTaken(o.held)
		}
	}
	s.ended(f.outcomes)
}

// ended removes results that the owner has acknowledged, or will never ask for.
func (s *Scheduler) ended(outcomes []outcome) {
	for _, o := range outcomes {
		s.holder.outbox -= int64(o.result.size())
		s.release(o.held)
	}
}

// onCancel handles the owner's order to drop all tasks of a job, or single attempts.
func (s *Scheduler) onCancel(p *peer, m *Message) {
	c := p.client
	if c == nil {
		return
	}
	if m.Job == (ID{}) {
		s.drop(c, m.Refs)
		return
	}
	for _, h := range slices.Clone(c.list) {
		if h.task.Job == m.Job && (h.state == heldQueued || h.state == heldRunning) {
			s.stats.Dropped++
			s.unhold(h)
			s.release(h)
		}
	}
}

// returnTasks offers the queued foreign tasks back to their owners, because this peer stops. They stay in
// the queue until the owner's answer drops them, so none is lost with a message.
func (s *Scheduler) returnTasks() {
	for _, c := range s.holder.clients {
		var refs []Ref
		for _, h := range c.list {
			if h.state == heldQueued && !h.provisional {
				refs = append(refs, h.task.ref())
			}
		}
		for len(refs) > 0 {
			n := min(len(refs), MaxMessageRefs)
			s.send(c.owner, Message{Kind: KindReturn, Seq: s.nextSeq(), Refs: refs[:n]})
			refs = refs[n:]
		}
		c.renewed, c.renewAt = s.now, s.now+s.cfg.Renew
	}
}

// expireClients repeats messages that owners have not answered, renews leases that are due, and gives up on
// owners that were silent for too long.
func (s *Scheduler) expireClients() {
	for _, c := range slices.Clone(s.holder.clients) {
		if s.now >= s.orphanAt(c) {
			s.abandon(c)
			continue
		}
		for i := range c.flights {
			if f := &c.flights[i]; s.now >= f.at {
				f.tries++
				f.at = s.now + s.backoff(f.tries)
				s.stats.Resent++
				s.sendFlight(c, f, nil)
			}
		}
		for i := range c.reports {
			if r := &c.reports[i]; s.now >= r.at {
				r.tries++
				r.at = s.now + s.backoff(r.tries)
				s.stats.Resent++
				s.sendHold(c, r.seq, r.tasks)
			}
		}
		if s.now >= c.beatAt {
			s.sendBeat(c)
		}
		if s.now >= c.renewAt {
			s.renew(c)
			if s.draining {
				s.returnTasks()
			}
		}
	}
}

// orphanAt returns when this peer gives up on an owner unless it hears of that owner before. The time is
// shorter if the connection to it broke.
func (s *Scheduler) orphanAt(c *client) instant {
	end := max(c.owner.heard, c.started) + s.cfg.Orphan
	if c.downAt != never {
		end = min(end, c.downAt+s.cfg.Lease)
	}
	return end
}

// abandon forgets everything that is held for an owner. The owner may be alive and merely out of reach. So
// this peer tells it a greater session number from now on. The owner takes that for a restart, and runs its
// tasks again.
func (s *Scheduler) abandon(c *client) {
	for _, h := range slices.Clone(c.list) {
		switch h.state {
		case heldQueued, heldRunning:
			s.stats.Dropped++
			s.unhold(h)
			s.release(h)
		case heldGiven:
			s.victim.forget(h)
			s.release(h)
		case heldRan:
			if h.provisional {
				s.unpark(h)
				s.release(h)
			}
		case heldGone:
		}
		h.parts = nil
	}
	s.ended(c.results)
	for _, f := range c.flights {
		s.ended(f.outcomes)
	}
	s.bumps++
	c.owner.bump = s.bumps
}

// sessionFor returns the session number for messages to a peer. It grows each time this peer has abandoned
// that peer's tasks.
func (s *Scheduler) sessionFor(p *peer) uint64 { return s.cfg.Session + p.bump }

// clientTimer returns when expireClients or flush next has something to do.
func (s *Scheduler) clientTimer() instant {
	next := never
	for _, c := range s.holder.clients {
		next = min(next, c.renewAt, c.beatAt, s.orphanAt(c))
		if len(c.results) > 0 {
			next = min(next, c.since+s.cfg.Flush)
		}
		if len(c.fresh) > 0 {
			next = min(next, c.freshAt+s.cfg.Locate)
		}
		for i := range c.flights {
			next = min(next, c.flights[i].at)
		}
		for i := range c.reports {
			next = min(next, c.reports[i].at)
		}
	}
	return next
}
