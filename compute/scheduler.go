package compute

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// instant is the time since the scheduler was made, without the time in which the whole process was paused.
type instant = time.Duration

const (
	never instant = math.MaxInt64 // later than all other instants
	// stallAfter is how late the driver may call after a deadline before the delay counts as a pause of the
	// process. No timer runs during a pause.
	stallAfter = time.Second
)

// Output is what the driver must do after a call. The driver owns everything in it.
type Output struct {
	Send     []Message // to Message.To; may be lost
	Run      []Task    // start each on a free worker, then report it by Ran
	Stop     []Ref     // end these runs early; each is still reported by Ran
	Resume   []Ref     // these runs have a worker again, see Waits
	Fatal    []Fatal   // own tasks that were given up because they end their peers
	Suspects bool      // the suspects of some job have changed, see Scheduler.Suspects
	Changed  []ID      // own jobs whose status has changed
	Finished []ID      // own jobs that became final
}

// Scheduler is the state machine of one peer. It must not be used by several goroutines at once. The
// package documentation lists the duties of its driver.
type Scheduler struct {
	cfg     Config
	rng     *rand.Rand
	start   time.Time     // the driver's time when the scheduler was made
	now     instant       // the time of the present call
	stalled time.Duration // how long the process was paused since start
	due     instant       // when the earliest timer runs out
	seq     uint64        // number of the last message that needed one
	out     Output        // what the present call hands to the driver
	stats   Stats
	bumps   uint64 // how often an owner was given up on; see abandon
	peers   peerTable

	can      []string // what this peer can run, sorted
	draining bool     // the peer is stopping, see Drain

	holder holder
	victim victim
	thief  thief
	owner  owner
	gossip gossip
	fit    fit
	runs   runLog
}

// New returns the scheduler of a peer that knows no other peer yet. It fails only if a field of cfg is out
// of bounds.
func New(cfg Config, now time.Time, rng *rand.Rand) (*Scheduler, error) {
	if err := cfg.validate(); err != nil {
		return nil, err
	}
	cfg = cfg.withDefaults(now)
	s := &Scheduler{cfg: cfg, rng: rng, start: now, due: never, seq: cfg.Session, peers: newPeerTable()}
	s.holder = newHolder(cfg.Slots)
	s.thief = newThief()
	s.owner = newOwner()
	s.gossip = newGossip()
	s.runs.last = cfg.Session
	s.setFuncs(cfg.Funcs)
	return s, nil
}

// sortedSet returns the names in order, each once.
func sortedSet(names []string) []string {
	names = slices.Clone(names)
	slices.Sort(names)
	return slices.Compact(names)
}

// Step handles a message from another peer. If it returns an error that is not ErrUnproven, the message was
// refused and has changed nothing. The refusal is counted. ErrUnproven means that parts of the message were
// refused.
func (s *Scheduler) Step(now time.Time, m Message) (Output, error) {
	s.advance(now)
	before := s.stats.Unproven
	if err := s.step(&m); err != nil {
		s.stats.Refused++
		return s.settle(), err
	}
	var err error
	if n := s.stats.Unproven - before; n > 0 {
		err = fmt.Errorf("%s from %s: %d %w", m.Kind, m.From, n, ErrUnproven)
	}
	return s.settle(), err
}

// step checks a message and hands it to the handler of its kind.
func (s *Scheduler) step(m *Message) error {
	if m.To != s.cfg.Self || m.From == s.cfg.Self || m.From == "" || len(m.From) > MaxPeerID {
		return fmt.Errorf("%w: %s: from %q to %q", ErrBadMessage, m.Kind, m.From, m.To)
	}
	if err := m.Validate(); err != nil {
		return err
	}
	p, err := s.meet(m.From)
	if err != nil {
		return err
	}
	// The session number tells the lives of the sender apart. A message of an earlier life says nothing
	// about the present one.
	switch {
	case m.Session < p.session:
		return fmt.Errorf("%s from %s: an earlier session: %w", m.Kind, p.id, ErrStale)
	case m.Session > p.session:
		if p.session != 0 {
			s.restarted(p)
		}
		p.session = m.Session
	}
	p.heard = s.now
	s.heardOf(p)
	if p.client != nil {
		p.client.downAt = never
	}
	s.stats.Received[m.Kind]++
	switch m.Kind {
	case KindLoad:
		s.onLoad(p, m)
	case KindWake:
		s.onWake(p, m)
	case KindSteal:
		s.onSteal(p, m)
	case KindGive:
		s.onGive(p, m)
	case KindTaken:
		s.onTaken(p, m)
	case KindHold:
		s.onHold(p, m)
	case KindHeld:
		s.onHeld(p, m)
	case KindResult:
		s.onResult(p, m)
	case KindSettled:
		s.onSettled(p, m)
	case KindCancel:
		s.onCancel(p, m)
	case KindReturn:
		s.onReturn(p, m)
	}
	return nil
}

// ErrStale is wrapped by the error for a message from an earlier life of its sender.
var ErrStale = errors.New("stale message")

// ErrUnproven is wrapped by the error for claims about attempts that the sender was never handed. The
// sender need not be a liar: it may have been lied to.
var ErrUnproven = errors.New("claims without the token of the attempt")

// Tick lets timers run out. Call it at Deadline; calling it more often does no harm.
func (s *Scheduler) Tick(now time.Time) Output {
	s.advance(now)
	return s.settle()
}

// Deadline returns when Tick must be called next, unless another call comes
// first; the zero time means not at all.
func (s *Scheduler) Deadline() time.Time {
	if s.due == never {
		return time.Time{}
	}
	return s.start.Add(s.due + s.stalled)
}

// advance sets the clock of this call. If the driver calls far too late after a deadline, the process was
// paused. The pause does not count, so that a peer which wakes up does not take its own silence for that of
// all others.
func (s *Scheduler) advance(now time.Time) {
	t := now.Sub(s.start) - s.stalled
	if s.due != never && t-s.due > stallAfter {
		s.stalled += t - s.due
		if s.owner.endAt != never {
			s.owner.endAt -= t - s.due // job deadlines go by the clock, so pauses count for them
		}
		t = s.due
	}
	s.now = max(t, s.now)
}

// settle ends every call. It runs the timers that are due, starts tasks on free workers, looks for work or
// for peers that take some, and returns what the driver has to do.
func (s *Scheduler) settle() Output {
	if s.now >= s.due {
		s.expire()
	}
	s.openGates()
	s.startTasks()
	s.seek()
	s.wakeSleepers()
	s.handOut()
	s.spread()
	s.flush()
	s.due = s.nextTimer()
	out := s.out
	s.out = Output{}
	for _, id := range out.Changed {
		if j := s.owner.jobs[id]; j != nil {
			j.touched = false
		}
	}
	return out
}

// expire runs the timers whose time has come.
func (s *Scheduler) expire() {
	s.expireThief()
	s.expireVictim()
	s.expireShelf()
	s.expireClients()
	s.expireLeases()
	s.expireDoubts()
	s.expireJobs()
	s.expireStragglers()
}

// nextTimer returns when the next timer is due.
func (s *Scheduler) nextTimer() instant {
	return min(s.thiefTimer(), s.victimTimer(), s.shelfTimer(), s.gateTimer(), s.clientTimer(), s.leaseTimer(),
		s.owner.doubtAt, s.owner.endAt, s.owner.lagAt, s.gossipTimer(), s.handTimer())
}

// send puts a message to a peer into the output.
func (s *Scheduler) send(p *peer, m Message) {
	m.From, m.To, m.Session = s.cfg.Self, p.id, s.sessionFor(p)
	if m.Kind == KindLoad || m.Kind == KindSteal {
		s.tellMeans(&m)
	}
	s.stats.Sent[m.Kind]++
	s.out.Send = append(s.out.Send, m)
}

// nextSeq returns a number that this peer has not used before, also not in an earlier life: numbers begin
// at the session number.
func (s *Scheduler) nextSeq() uint64 {
	s.seq++
	return s.seq
}

// backoff returns the pause before an unanswered message is repeated, after so many repeats. It doubles
// three times.
func (s *Scheduler) backoff(tries int) time.Duration {
	return s.cfg.Resend << min(tries, 3)
}

// SetFuncs replaces the capabilities of this peer. Other peers hear of the change with the next gossip.
func (s *Scheduler) SetFuncs(now time.Time, names []string) (Output, error) {
	if err := validFuncs(names); err != nil {
		return Output{}, err
	}
	s.advance(now)
	s.setFuncs(names)
	s.gossip.force = true
	s.thief.rouse()
	return s.settle(), nil
}

// Neighbor is a peer that the driver can reach.
type Neighbor struct {
	ID  chord.PeerID
	RTT time.Duration // measured round trip, 0 if unknown
	// Lifeline marks the peers by which this one asks to be woken: its Chord fingers and successors.
	Lifeline bool
	// SameZone marks the peers of this peer's zone, such as its site. A thief tries them first, and a victim wakes them first.
	SameZone bool
}

// SetPeers replaces the set of peers that are gossiped with and stolen from.
// Call it when the ring's view has changed, and now and then for the round trips.
func (s *Scheduler) SetPeers(now time.Time, neighbors []Neighbor) Output {
	s.advance(now)
	s.setNeighbors(neighbors)
	return s.settle()
}

// PeerDown tells the scheduler that a peer is gone for now: a connection to it broke for good, or the ring
// has dropped it. Own tasks that it had run again.
func (s *Scheduler) PeerDown(now time.Time, id chord.PeerID) Output {
	s.advance(now)
	if p := s.peers.get(id); p != nil {
		s.lost(p, "peer down")
		if p.client != nil {
			p.client.downAt = min(p.client.downAt, s.now)
		}
		p.session = 0
		p.load, p.funcs, p.means = Load{}, nil, means{}
	}
	return s.settle()
}

// Drain begins to stop this peer. It takes and starts no more tasks, and gives queued ones back to their
// owners. The peer may stop once Drained reports true.
func (s *Scheduler) Drain(now time.Time) Output {
	s.advance(now)
	s.draining = true
	s.stopWatching()
	s.returnTasks()
	return s.settle()
}

// Drained reports whether the peer is draining and nothing of other peers is left here.
func (s *Scheduler) Drained() bool {
	return s.draining && len(s.holder.running) == 0 && len(s.holder.clients) == 0
}
