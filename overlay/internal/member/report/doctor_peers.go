package report

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// answersSoon is how long a peer may take before this one probes its machine.
	answersSoon = 500 * time.Millisecond
	// awayCounts is how long a peer that dropped out of the ring counts as missing. After that the ring has long gone on without it.
	awayCounts = 24 * time.Hour
	// heardLately is how recently another peer must have heard from a silent one to prove that it runs.
	heardLately = 2 * time.Second
)

// errAway says that the ring has dropped a peer because it did not answer.
var errAway = errors.New("the peer dropped out of the ring")

// Visit is what another peer has told the doctor.
type Visit struct {
	id     chord.PeerID
	Name   string        // what people call the peer
	Err    error         // why the peer did not answer; nil if it did
	Ahead  time.Duration // how far its clock is ahead of this machine's
	Unsure time.Duration // the possible error of Ahead: half of the round trip
	digest bool          // it knows the same revocations as this peer; always true in an open ring

	knocked p2p.Knocked // what its machine tells if the peer does not answer
	since   time.Time   // when the ring dropped it; zero if it is in the ring
	told    wire.PeerFindings
	times   wire.PeerTimes
}

// visitPeers asks the peers of the ring for their clocks, for what they find wrong with themselves, for their times and, in a
// closed ring, for what they know of revocations. It also looks for those that the ring has dropped.
func (rp *Reporter) visitPeers(ctx context.Context) []Visit {
	ctx, cancel := context.WithTimeout(ctx, VisitTime)
	defer cancel()
	var visits []Visit
	for _, p := range rp.mesh.View().Peers() {
		if p.ID != rp.mesh.Self.Peer && len(visits) < maxVisited {
			visits = append(visits, Visit{id: p.ID})
		}
	}
	away := rp.Away()
	var wg sync.WaitGroup
	for i := range visits {
		wg.Go(func() {
			id := visits[i].id
			answered, stop := context.WithCancel(ctx)
			knocked := make(chan p2p.Knocked, 1)
			go func() { knocked <- rp.knockLate(answered, ctx, id) }()
			v := rp.VisitPeer(ctx, id)
			if v.Err == nil { // peers of earlier releases know neither call; checkReleases names them
				stop()
				var told sync.WaitGroup
				told.Go(func() {
					v.told, _ = mesh.Call(ctx, rp.mesh, id, rpc.Header{Method: wire.MethodFindings}, nil, wire.ParseFindings)
				})
				v.times, _ = rp.askTimes(ctx, id, steadySamples)
				told.Wait()
			}
			v.knocked = <-knocked
			stop()
			visits[i] = v
		})
	}
	gone := make([]Visit, len(away))
	for i, p := range away {
		wg.Go(func() {
			gone[i] = Visit{id: p.ID, Name: cmp.Or(p.Name, rp.mesh.DisplayName(p.ID)), Err: errAway, digest: true, since: p.Gone, knocked: rp.mesh.Host.Knock(ctx, p.ID, p.Addrs)}
		})
	}
	wg.Wait()
	return append(visits, gone...)
}

// knockLate probes the TCP port of a peer, unless the peer answers within answersSoon.
func (rp *Reporter) knockLate(answered, ctx context.Context, id chord.PeerID) p2p.Knocked {
	if !mesh.Sleep(answered, answersSoon) {
		return p2p.KnockedUnknown
	}
	p, _ := rp.mesh.View().Peer(id)
	return rp.mesh.Host.Knock(ctx, id, p.Addrs)
}

// Away returns the peers that the ring has dropped lately because they did not answer, and those that have not come back since this
// peer was started. Those that left, were forgotten or were revoked are not among them.
func (rp *Reporter) Away() []mesh.SeenPeer {
	forgotten := rp.placement.ForgottenVoters()
	all := slices.DeleteFunc(append(rp.mesh.Seen.Away(rp.mesh.View()), rp.neverSeen()...), func(p mesh.SeenPeer) bool {
		if rp.mesh.Seen.IsRetired(p.ID) {
			return true
		}
		if p.Weight == 0 || time.Since(p.Gone) > awayCounts || slices.ContainsFunc(forgotten, func(v store.Voter) bool { return v.Peer == p.ID }) {
			return true
		}
		key, err := passes.KeyOf(p.ID)
		return err == nil && rp.access.Revoked(key)
	})
	return all[:min(len(all), maxVisited)]
}

// Expected returns those of some missing peers that may come back: they are Away, or share a shard with this peer. It changes ids.
func (rp *Reporter) Expected(ids []chord.PeerID) []chord.PeerID {
	if len(ids) == 0 {
		return nil
	}
	expected := make(map[chord.PeerID]bool)
	for _, p := range rp.Away() {
		expected[p.ID] = true
	}
	for id := range rp.replica.Shards.All() {
		if c := rp.replica.Shards.Config(id); c.IsMember(rp.mesh.Self) {
			for _, v := range c.Members() {
				expected[v.Peer] = true
			}
		}
	}
	return slices.DeleteFunc(ids, func(id chord.PeerID) bool { return !expected[id] })
}

// VisitPeer asks one peer for its clock. In a closed ring it also asks for the digest of the peer's
// revocations.
func (rp *Reporter) VisitPeer(ctx context.Context, id chord.PeerID) Visit {
	v := Visit{id: id, Name: rp.mesh.DisplayName(id), digest: true}
	var asked sync.WaitGroup
	if rp.access.IsClosed() {
		asked.Go(func() { v.digest = !rp.access.DecreesDiffer(ctx, id) })
	}
	start := time.Now()
	var at time.Time
	at, v.Err = mesh.Call(ctx, rp.mesh, id, rpc.Header{Method: wire.MethodClock}, nil, wire.ParseClock)
	v.Unsure = time.Since(start) / 2
	// The answer was written about half a round trip ago.
	v.Ahead = at.Sub(rp.mesh.Now().Add(-v.Unsure))
	asked.Wait()
	return v
}

// silence is a reason why peers do not answer.
type silence struct{ detail, fix string }

// ifGone ends the fixes for peers that may be lost.
const ifGone = "If it is gone for good: peer forget NAME"

// fixFor returns the fix for some silent peers. The command to forget them names all, and any other the first.
func (s silence) fixFor(silent []Visit, word func(chord.PeerID) string) string {
	fix, forgets := strings.CutSuffix(s.fix, ifGone)
	if !forgets || len(silent) == 1 {
		return strings.ReplaceAll(s.fix, "NAME", word(silent[0].id))
	}
	fix += "If they are gone for good: peer forget"
	for _, v := range silent {
		fix += " " + word(v.id)
	}
	return fix
}

// The reasons, those first that are certain.
var (
	notRunning = silence{
		"not running: the machine answers, and refuses connections to the peer's port",
		"start the peer: peer run (on its machine, with the home that it had). " + ifGone,
	}
	halted = silence{
		"the process is halted or hangs: its machine accepts connections for it, and the process does not answer",
		"look at the process on its machine: ps shows the state T if it is halted, and kill -CONT PID continues it; otherwise restart it",
	}
	cutOff = silence{
		"the network between this peer and the silent one is cut: other peers still reach it",
		"look at firewalls, routes and cables between the two machines; peer ping NAME shows when the link works again",
	}
	noMachine = silence{
		"neither the peer nor its machine answers: the machine is down, or its network is cut",
		"start the machine, or repair its network. " + ifGone,
	}
	noReason = silence{
		"the peer does not answer, and has no direct TCP address by which to find out why", "peer ring (shows the addresses); start the peer, or open its ports to this host",
	}
)

// whySilent returns why a peer did not answer.
func whySilent(v Visit, visits []Visit) silence {
	heard := slices.ContainsFunc(visits, func(o Visit) bool {
		return o.Err == nil && slices.ContainsFunc(o.told.Links, func(l wire.Link) bool { return l.Peer == v.id && l.Silent < heardLately })
	})
	switch {
	case v.knocked == p2p.KnockedRefused:
		return notRunning
	case v.knocked == p2p.KnockedOpen:
		return halted
	case heard:
		return cutOff
	case v.knocked == p2p.KnockedSilent:
		return noMachine
	default:
		return noReason
	}
}

// checkPeers says which of the visited peers have not answered, and why: one check for each reason. word returns how
// a command names a peer.
func checkPeers(visits []Visit, word func(chord.PeerID) string) (all []client.Check) {
	by := make(map[silence][]Visit)
	deaf := 0
	for _, v := range visits {
		if v.Err != nil {
			why := whySilent(v, visits)
			by[why] = append(by[why], v)
			deaf++
		}
	}
	switch {
	case len(visits) == 0:
		return []client.Check{here(Odd("peers", "peer invite (prints a token; keys are safe with 3 peers, and with --server at once)", "this peer is alone in its ring"), "peer invite")}
	case deaf == 0:
		return []client.Check{Fine("peers", "all %d that were asked answer", len(visits))}
	case deaf == len(visits) && len(by[notRunning]) < deaf:
		return []client.Check{here(Broken("peers", "look at the network of this machine, and at its firewall; then at the other peers: peer ring shows their addresses", "none of %d peers answers", deaf), "peer ring")}
	}
	for _, why := range []silence{notRunning, halted, cutOff, noMachine, noReason} {
		if len(by[why]) == 0 {
			continue
		}
		c := Odd("peers", why.fixFor(by[why], word), "%s", why.detail)
		var first time.Time
		for _, v := range by[why] {
			c.Peers = append(c.Peers, v.Name)
			if first.IsZero() || !v.since.IsZero() && v.since.Before(first) {
				first = v.since
			}
		}
		if !first.IsZero() {
			c.Detail += fmt.Sprintf(" (away for %v)", time.Since(first).Round(time.Second))
		}
		if deaf == len(visits) {
			c.State = client.CheckFail
		}
		switch why {
		case notRunning:
			c = atPeers(c, "peer run")
		case cutOff:
			c = here(c, "peer ping "+word(by[why][0].id))
		default:
			c = atPeers(c, "")
		}
		all = append(all, c)
	}
	return all
}
