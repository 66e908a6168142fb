package compute

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/chord"
)

// This file is the owner's side of "Tasks that end their peers" in doc.go. gate.go is the holder's.

// CodeEndsPeer is the Result.Code of a task that was given up because the peers that ran it ended.
const CodeEndsPeer = "ends-peer"

// Watch says how closely a run is watched. The numbers are part of the protocol.
type Watch uint8

// The ways to watch a run.
const (
	WatchNone     Watch = 0
	WatchTimed    Watch = 1 // the owner learns of the run before it begins, and then of how long it has lasted
	WatchAlone    Watch = 2 // as WatchTimed, and no other Go function runs beside it
	WatchHarmless Watch = 3 // only in a Ref: if the holder ends now, this run is not the cause
)

// Death is the end of a peer that had a task.
type Death struct {
	Peer  chord.PeerID
	Watch Watch         // how the run was watched. With WatchNone it is not even certain that the task ran
	Ran   time.Duration // how long the run had lasted at its last sign of life, if it was watched
	// Session is the peer's session number at that time, as long as the peer may turn out to be alive. With 0 the death is final.
	Session uint64

	at instant // when this peer took the other one for dead
}

// Fatal tells of a task that was given up with CodeEndsPeer.
type Fatal struct {
	Job ID
	Why string // names the task, its function and the peers
}

const (
	// maxDeaths is the number of deaths after which a task fails, if the evidence is clear.
	maxDeaths = 3
	// maxDeadPeers is the number of different peers that may end while they run a task alone, whatever the times of those runs.
	maxDeadPeers = 4
	// Two runs are alike if their times differ by no more than one part in alikeShare, plus alikeSlack.
	alikeShare = 5
	alikeSlack = 250 * time.Millisecond
	// maxPause bounds Task.Pause.
	maxPause = 30 * time.Second
	// watchCost is the time that the round trips may take which a death adds to the tasks that were not known to run.
	watchCost = 2 * time.Second
	// fewLost is the most tasks of a dead peer that are all left to thieves. Of more, only those are that were known to run.
	fewLost = 64
	// spareOwner is how many times Config.Avoid a task that runs alone waits for a thief.
	spareOwner = 5
)

// contained reports whether code runs outside the process of its peer, and so cannot end that.
func (s *Scheduler) contained(c Code) bool {
	return c.Func == "" || s.cfg.Contained != nil && s.cfg.Contained(c)
}

// original returns the task of which o is a copy, or else o. It keeps the deaths of all copies.
func (o *owned) original() *owned { return cmp.Or(o.of, o) }

// cheapToWatch reports whether so many tasks that were at a peer can all be watched.
func cheapToWatch(p *peer, tasks int) bool {
	return time.Duration(tasks)*max(p.rtt, time.Millisecond) <= watchCost
}

// noteDeath counts the end of the peer that has a task, if the task may have caused it, and reports whether it did so. That peer had
// so many tasks of this owner.
func (s *Scheduler) noteDeath(o *owned, had int) bool {
	switch {
	case s.contained(o.task.Code) || o.watch == WatchHarmless:
		return false
	// It would have been announced before it ran.
	case o.task.Watch != WatchNone && !o.running:
		return false
	// It was one of many, and has probably only waited there.
	case !o.running && !o.missed && !cheapToWatch(o.at, had):
		o.missed = true
		return false
	}
	d := Death{Peer: o.at.id, Watch: o.watch, Session: o.at.doubt.life, at: s.now}
	if d.Watch != WatchNone {
		d.Ran = o.named - o.since
	}
	of := o.original()
	of.deaths = append(slices.Clip(of.deaths), d)
	s.doubtDeaths(of, false)
	if len(of.deaths) > 1 {
		s.suspect(of)
	}
	return true
}

// watchNext says in the task how its next attempt is watched.
func (o *owned) watchNext() {
	deaths := o.original().deaths
	if len(deaths) == 0 {
		return
	}
	o.task.Watch, o.task.Pause = WatchTimed, 0
	if len(deaths) < maxDeaths-1 {
		return
	}
	o.task.Watch = WatchAlone
	// Every second run starts late. Whatever ends peers at fixed intervals then hits it at another point.
	if runs := watched(deaths); len(runs)%2 == 1 {
		o.task.Pause = min(runs[len(runs)-1].Ran/3+3*alikeSlack, maxPause)
	}
}

// leaveToThieves keeps the next attempt at a suspect away from its owner for a while. If the owner ended, nobody might be left to
// say why.
func (s *Scheduler) leaveToThieves(o *owned) {
	if o.of != nil || slices.Contains(o.task.Avoid, s.cfg.Self) || len(o.task.Avoid) >= MaxAvoid || s.holder.slots == 0 {
		return
	}
	capability := o.task.Code.Cap()
	if len(o.deaths) >= maxDeaths-1 || slices.ContainsFunc(s.peers.all, func(p *peer) bool { return p != o.at && p.can(capability) }) {
		o.task.Avoid = append(slices.Clip(o.task.Avoid), s.cfg.Self)
	}
}

// watched returns the deaths during runs that were watched.
func watched(deaths []Death) []Death {
	return slices.DeleteFunc(slices.Clone(deaths), func(d Death) bool { return d.Watch == WatchNone })
}

// guilty reports whether deaths show that the task has caused them. The last one must have come while the task ran alone. Then it is
// enough that the latest watched runs, more than half of all, ended at the same point; or that many different peers have ended.
func guilty(deaths []Death) bool {
	if len(deaths) < maxDeaths || deaths[len(deaths)-1].Watch != WatchAlone {
		return false
	}
	runs := watched(deaths)
	alike, least, most := 0, never, time.Duration(0)
	for _, d := range slices.Backward(runs) {
		if least, most = min(least, d.Ran), max(most, d.Ran); most-least > most/alikeShare+alikeSlack {
			break
		}
		alike++
	}
	peers := make(map[chord.PeerID]bool)
	for _, d := range runs {
		if d.Watch == WatchAlone {
			peers[d.Peer] = true
		}
	}
	return alike >= 1+(len(runs)+1)/2 || len(peers) >= maxDeadPeers
}

// looksGuilty reports whether a task is guilty, or has seen Config.MaxLost deaths, if all of them are real.
func (s *Scheduler) looksGuilty(o *owned) bool {
	deaths := o.original().deaths
	return guilty(deaths) || len(deaths) >= s.cfg.MaxLost
}

// accuse reports whether a task looks guilty. It then fails the task, or begins its trial if one of the peers may be alive.
func (s *Scheduler) accuse(o *owned) bool {
	switch {
	case !s.looksGuilty(o):
		return false
	case slices.ContainsFunc(o.original().deaths, Death.inDoubt):
		s.beginTrial(o)
	default:
		s.convict(o)
	}
	return true
}

// convict fails a task because it ends its peers.
func (s *Scheduler) convict(o *owned) {
	deaths := o.original().deaths
	var names []string
	for _, d := range deaths {
		name := string(d.Peer)
		if s.cfg.Name != nil {
			name = s.cfg.Name(d.Peer)
		}
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	last := deaths[len(deaths)-1]
	why := fmt.Sprintf("task %d of %s has ended its peer %d times (%s), last after about %s, and does not run again; "+
		"the output of that peer may say why", o.root().number(), o.task.Code, len(deaths), strings.Join(names, ", "), last.Ran.Round(100*time.Millisecond))
	o.result = Result{Task: o.task.ID, Attempt: o.task.Attempt, Peer: last.Peer, Err: why, Code: CodeEndsPeer, Crashed: true}
	s.stats.Fatal++
	s.out.Fatal = append(s.out.Fatal, Fatal{Job: o.job.id, Why: why})
	s.finish(o, TaskFailed)
}

// Past is what the earlier owners of a job have left to this one. A job that has it also leaves a record to the next one: see
// [Scheduler.Suspects].
type Past struct {
	Owners int          // how many there were; 0: this peer is the first
	Owner  chord.PeerID // the one before this peer
	// Session is a time at which Owner had the job, by its own clock, in nanoseconds of Unix time. If its session number turns out
	// to be no greater, it has not ended. 0: not known.
	Session uint64
	// Keys has for each input a number that names its task at all owners. Its lower 32 bits are the number by which people know
	// the task. The keys of parts follow from their inputs.
	Keys   []uint64
	Deaths map[uint64][]Death // by key, as the last owner has stored them
}

// Suspect is what the next owner of a job must know of a task if this one ends now.
type Suspect struct {
	Key    uint64
	Deaths []Death // empty: forget what the earlier owners have stored
	Here   bool    // the task runs at this peer, and the last death is the one that this peer would die
}

// number returns the number by which people know one of the job's own tasks.
func (o *owned) number() uint32 {
	if o.job.past != nil {
		return uint32(o.key)
	}
	return o.task.Index
}

// inherit gives a new task or part what earlier owners knew of it.
func (s *Scheduler) inherit(o *owned) {
	past := o.job.past
	if past == nil {
		return
	}
	owners := past.Owners
	if o.parent == nil {
		o.key = past.Keys[o.task.Index]
	} else {
		h := sha256.Sum256(o.task.Input)
		o.key = binary.BigEndian.Uint64(h[:]) | 1<<63
		owners-- // parts are many and small, so they are watched only once two owners are gone
	}
	// A part that its holder has kept may run already.
	if s.contained(o.task.Code) || o.parent != nil && o.parent.kept {
		return
	}
	deaths := past.Deaths[o.key]
	if len(deaths) > 0 {
		s.suspect(o)
	} else if owners > 0 {
		deaths = []Death{{Peer: past.Owner, Session: past.Session}}
	}
	o.deaths = s.inheritDeaths(deaths)
	s.doubtDeaths(o, true)
	o.watchNext()
}

// suspect notes that the record for the next owner has changed for a task. It returns the version that has the change.
func (s *Scheduler) suspect(o *owned) uint64 {
	j := o.job
	if j.past == nil {
		return 0
	}
	if j.suspects == nil {
		j.suspects = make(map[*owned]bool)
	}
	j.suspects[o] = true
	j.version++
	s.out.Suspects = true
	return j.version
}

// clear takes a task off the record that has ended. One that ended its peers stays, until its result is safe with the driver.
func (s *Scheduler) clear(o *owned) {
	if j := o.job; j.suspects[o] && o.result.Code != CodeEndsPeer {
		o.deaths = nil
		s.suspect(o)
		if len(j.past.Deaths[o.key]) == 0 {
			delete(j.suspects, o)
		}
	}
}

// Suspects returns what the next owner of a job with Spec.Past must know, ordered by key. The driver stores it where that owner finds
// it, and then calls Saved with the version. It does so whenever Output.Suspects is set, and every so often
// while a suspect runs here, since the time of that run is part of the record. again says when; 0 if no suspect runs here.
func (s *Scheduler) Suspects(now time.Time, id ID) (list []Suspect, version uint64, again time.Duration) {
	j := s.owner.jobs[id]
	if j == nil {
		return nil, 0, 0
	}
	for o := range j.suspects {
		x := Suspect{Key: o.key, Deaths: slices.Clone(o.deaths)}
		for _, c := range append([]*owned{o}, o.copies...) {
			h := s.holder.held[c.task.ID]
			if h == nil || h.state != heldRunning || h.watch == WatchNone || h.gate == gateClear || s.draining {
				continue
			}
			d := Death{Peer: s.cfg.Self, Watch: h.watch, Session: s.cfg.Session}
			if h.gate == gateOpen {
				d.Ran = max(now.Sub(s.start)-s.stalled-h.began, 0)
			}
			x.Deaths, x.Here = append(x.Deaths, d), true
			again = min(cmp.Or(again, never), beat(d.Ran))
		}
		list = append(list, x)
	}
	slices.SortFunc(list, func(a, b Suspect) int {
		return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(len(a.Deaths), len(b.Deaths)))
	})
	return list, j.version, again
}

// Saved tells that a version of a job's suspects is stored. The runs that have waited for that begin.
func (s *Scheduler) Saved(now time.Time, id ID, version uint64) Output {
	s.advance(now)
	for _, h := range slices.Clone(s.holder.gated) {
		if h.client == nil && h.task.Job == id && h.gate == gateTold && h.told <= version {
			s.open(h)
		}
	}
	return s.settle()
}
