package scrub

import (
	"context"
	"time"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/data/ordered"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
	"github.com/chorus-net/chorus/store/disk"
)

// The defaults of a Policy.
const (
	DefaultEvery = 7 * 24 * time.Hour
	DefaultRate  = 4 << 20
)

const (
	// saveEvery is how often the state of a pass is saved.
	saveEvery = 10 * time.Second
	// lookEvery bounds a sleep. The timer of a machine that is suspended falls behind the wall clock.
	lookEvery = time.Hour
	// hurryFor is how long a pass goes without pauses after a client has asked for its progress.
	hurryFor = 5 * time.Second
	// firstPause is the first pause before a failed step is repeated, or before damaged values are read again. It doubles each time.
	firstPause = 200 * time.Millisecond
	// recheckMost bounds the pause before damaged values are read again.
	recheckMost = 10 * time.Minute
	// maxFailures is how many steps may fail in a row before the error is reported. The engine is mended between them.
	maxFailures = 8
)

// Policy says how often a peer reads its data, and how fast.
type Policy struct {
	Every time.Duration // from the beginning of a pass to that of the next; negative: only when it is asked to
	Rate  int64         // bytes a second
}

// Scrubber makes the passes of a running peer.
type Scrubber struct {
	reader
	mesh    *mesh.Peer
	replica *replica.Local
	repair  *repair.Repairer
	logs    *ordered.Logs
	policy  Policy
	wake    chan struct{}

	// The mutex of reader guards these.
	asked   time.Time // when a client last asked for the progress
	again   bool      // a pass is to begin at once
	checked bool      // the pass under way was begun by a client
	failure error     // why the pass does not go on
}

// New returns a scrubber. Open must be called when the disk is open.
func New(mesh *mesh.Peer, replica *replica.Local, repair *repair.Repairer, logs *ordered.Logs, policy Policy) *Scrubber {
	return &Scrubber{mesh: mesh, replica: replica, repair: repair, logs: logs, policy: policy, wake: make(chan struct{}, 1)}
}

// Open reads what the disk remembers of its scrubs.
func (s *Scrubber) Open() {
	s.disk = s.replica.Disk
	s.report = func(d disk.Doubt) {
		if d.Space == disk.Records {
			s.repair.Damage(d.Shard, d.From)
		}
	}
	s.pending = func(d disk.Doubt) bool {
		ns, key := store.SplitKey(d.From)
		return d.Space == disk.Records && s.repair.IsRestoring(d.Shard, ns, key)
	}
	if err := s.load(); err != nil {
		s.mesh.Log.Warn("read the state of the scrub", "err", err)
	}
	s.again = s.now.Unrepaired > 0 && s.policy.Every > 0
}

// Start starts the scrub in the background.
func (s *Scrubber) Start() { s.mesh.Loop(s.run) }

// run makes the passes, until the context ends.
func (s *Scrubber) run(ctx context.Context) {
	defer func() {
		last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
		defer cancel()
		s.keep(last)
	}()
	var savedAt, recheckAt time.Time
	for pause, failures := firstPause, 0; ctx.Err() == nil; {
		if s.isDue() {
			s.begin()
			s.mu.Lock()
			s.again = false
			s.mu.Unlock()
		}
		reading := s.isReading()
		if len(s.flaws) == 0 {
			pause, recheckAt = firstPause, time.Now()
		} else if !time.Now().Before(recheckAt) || !reading && s.isHurried() {
			s.recheck(ctx, s.replica.Server.Throttle.Step)
			recheckAt, pause = time.Now().Add(pause), min(2*pause, recheckMost)
		}
		wait := s.untilDue()
		if reading {
			wait, failures = s.advance(ctx, failures)
		} else if len(s.flaws) > 0 {
			wait = min(wait, time.Until(recheckAt))
		}
		if !s.isReading() || time.Since(savedAt) >= saveEvery {
			savedAt = time.Now()
			s.keep(ctx)
		}
		s.sleep(ctx, wait)
	}
}

// advance takes a step, and returns the pause after it. failures counts the steps that have failed in a row.
func (s *Scrubber) advance(ctx context.Context, failures int) (time.Duration, int) {
	cost, err := s.step(ctx, s.replica.Server.Throttle.Step)
	if err != nil {
		if failures++; failures == maxFailures {
			s.mesh.Log.Warn("the scrub cannot read the disk, and keeps trying", "err", err)
			s.fail(err)
		}
		mesh.Sleep(ctx, firstPause<<min(failures-1, maxFailures)) // clients that ask must not shorten it
		return 0, failures
	}
	s.fail(nil)
	if now := s.state(); !now.Reading {
		if now.Found > 0 {
			s.mesh.Log.Warn("the scrub has found damaged values", "values", now.Found, "fix", "peer verify")
		}
		return 0, 0
	}
	if s.isHurried() {
		return 0, 0
	}
	return time.Duration(float64(cost) / float64(s.policy.Rate) * float64(time.Second)), 0
}

// fail notes why the pass does not go on, or nil if it does.
func (s *Scrubber) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failure = err
}

// keep saves the state. If that fails, a restart repeats some steps.
func (s *Scrubber) keep(ctx context.Context) {
	if err := s.save(ctx); err != nil {
		s.mesh.Log.Debug("save the state of the scrub", "err", err)
	}
}

// sleep waits for a time, or until a client asks.
func (s *Scrubber) sleep(ctx context.Context, d time.Duration) {
	if d <= 0 {
		return
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
	case <-s.wake:
	case <-ctx.Done():
	}
}

// isHurried reports whether a client waits for the pass.
func (s *Scrubber) isHurried() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.asked) < hurryFor
}

// isReading reports whether there is a step to take. Without a period, a pass goes on only while a client waits.
func (s *Scrubber) isReading() bool {
	return s.state().Reading && (s.policy.Every > 0 || s.isHurried())
}

// isDue reports whether a pass is to begin.
func (s *Scrubber) isDue() bool {
	due := s.untilDue() <= 0
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.again || due && !s.now.Reading {
		s.checked = s.again && time.Since(s.asked) < hurryFor
		return true
	}
	return false
}

// untilDue returns how long it is until the next pass, and at most lookEvery.
func (s *Scrubber) untilDue() time.Duration {
	now, every := s.state(), s.policy.Every
	if every <= 0 {
		return lookEvery
	}
	if now.Ended.IsZero() {
		every -= time.Duration(s.disk.Incarnation() % uint64(every/2+1))
	}
	passed := time.Now().Round(0).Sub(now.Began).Abs() // by the wall clock, which may have been set back
	return min(every-passed, lookEvery)
}

// Report returns when the disk was last read, and how much damage it has had. Before Open it is nil.
func (s *Scrubber) Report() *wire.ScrubReport {
	if s.disk == nil {
		return nil
	}
	now, harm := s.state(), s.disk.Harm()
	r := &wire.ScrubReport{
		Every: max(s.policy.Every, 0), Began: now.Began, Ended: now.Ended, Reading: now.Reading, Unrepaired: now.Unrepaired,
		Damaged: now.Damaged, Corrected: harm.Corrected, Lost: harm.Lost, LastDamage: now.LastDamage,
	}
	if harm.Last.After(r.LastDamage) {
		r.LastDamage = harm.Last
	}
	if now.Reading {
		r.Bytes = now.Bytes
	}
	return r
}
