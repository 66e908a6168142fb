package placement

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// voteTimeout bounds one ballot, and the message that tells a peer of its outcome. A ballot also has a round
	// trip for each phase.
	voteTimeout = 2 * time.Second
	// maxBallots is how often this peer proposes before it leaves the shard to a later sweep.
	maxBallots = 4

	// A peer that did not confirm a decided configuration is told again after tellFirst, and then after
	// twice as long each time, up to tellMax.
	tellFirst = 100 * time.Millisecond
	tellMax   = 5 * time.Second
)

var errNotDecided = errors.New("the vote came to nothing")

// decide has the voters decide which configuration follows base, by single-decree Paxos. It proposes
// want, but the outcome may be what another peer proposed. It tells the peers concerned, and reports
// whether there was a decision.
func (pl *Placement) decide(ctx context.Context, id store.ShardID, base, want store.Config) bool {
	p := store.NewProposer(pl.mesh.Self.Incarnation, base, want)
	for try := range maxBallots {
		phases := 2 * pl.mesh.Trip(p.Acceptors()...)
		// A random pause lets one of several proposers get through both phases.
		if try > 0 && !mesh.Sleep(ctx, time.Millisecond+rand.N(20*time.Millisecond<<try+2*phases)) {
			return false
		}
		decided, err := pl.runBallot(ctx, id, p, voteTimeout+phases)
		if decided {
			pl.announce(ctx, id, base, p.Outcome())
		}
		if decided || err != nil {
			return decided
		}
	}
	return false
}

// newEpoch gives a shard a later configuration than c, with the same voters. It gives up a move, or begins one that changes nothing
// and gives that up. So peers of all releases take part.
func (pl *Placement) newEpoch(ctx context.Context, id store.ShardID, c store.Config) {
	defer pl.tellMembers(id)
	if c.Stable() {
		want := c.Joint(c.Voters)
		if !pl.decide(ctx, id, c, want) || !pl.replica.Shards.Config(id).Equal(want) {
			return
		}
		c = want
	}
	pl.decide(ctx, id, c, c.Abort())
}

// vote is an acceptor's answer on its way to the proposer.
type vote struct {
	round uint32
	i     int // of the acceptor
	vote  store.Vote
	err   error
}

// runBallot runs both phases of one ballot. It reports whether that decided. The error says that too
// few acceptors answered in time; without one, another proposer had a higher ballot, and the caller
// may try again.
func (pl *Placement) runBallot(ctx context.Context, id store.ShardID, p *store.Proposer, limit time.Duration) (decided bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	votes := make(chan vote, 2*store.MaxVoters) // has room for both phases, so that late answers block nobody
	for st := p.Start(); ; {
		for i := range st.Send.All() {
			to, proposal, round := p.Acceptors()[i], st.Proposal, st.Round
			pl.mesh.Group.Start(func() {
				v, err := pl.replica.AskVote(ctx, to, id, proposal)
				votes <- vote{round, i, v, err}
			})
		}
		switch st.Attempt {
		case store.Decided:
			return true, nil
		case store.Backoff: // an acceptor has promised a higher ballot to another proposer
			return false, nil
		case store.Voting:
		}
		select {
		case v := <-votes:
			if v.err != nil {
				pl.mesh.Log.Debug("vote", "shard", id, "peer", pl.mesh.FormatID(p.Acceptors()[v.i].Peer), "err", v.err)
				st = p.Fail(v.round, v.i)
			} else {
				st = p.Vote(v.round, v.i, v.vote)
			}
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
}

// announce takes in a decided configuration, and sends it to the peers that lost their seats by it. Its
// members get it when the move ends (tellMembers), unless the move itself tells them.
func (pl *Placement) announce(ctx context.Context, id store.ShardID, base, c store.Config) {
	if err := pl.replica.Server.Learn(ctx, id, c); err != nil {
		pl.mesh.Log.Error("learn configuration", "shard", id, "err", err)
	}
	for _, v := range base.Members() {
		if !c.IsMember(v) {
			pl.mesh.Group.Start(func() { pl.tell(pl.mesh.Ctx, id, v, c) })
		}
	}
}

// tellMembers sends a shard's configuration to those of its members that have not confirmed it. Who
// takes the next step depends on who is suspected, so it may be a member that nobody has told yet.
func (pl *Placement) tellMembers(id store.ShardID) {
	c := pl.replica.Shards.Config(id)
	for _, v := range c.Members() {
		if _, ok := pl.confirmedBy(id, v, c.Epoch); !ok && v != pl.mesh.Self {
			pl.mesh.Group.Start(func() { pl.tell(pl.mesh.Ctx, id, v, c) })
		}
	}
}

// tell sends a decided configuration to a peer until the peer confirms it. The next step for the shard
// may be that peer's, and nobody would take it if the only message got lost: by the configuration that
// the peer knows, the step is another one's. tell gives up when the peer has left the ring, or when this peer
// knows of a newer configuration. Then the peer learns from the first replica that refuses its calls.
func (pl *Placement) tell(ctx context.Context, id store.ShardID, v store.Voter, c store.Config) {
	for pause := tellFirst; ; pause = min(2*pause, tellMax) {
		bounded, cancel := context.WithTimeout(ctx, voteTimeout)
		info, err := pl.repair.AskLearn(bounded, v, store.ShardInfo{Shard: id, Config: c})
		cancel()
		if err == nil {
			pl.noteConfirmed(id, v, info)
			return
		}
		pl.mesh.Log.Debug("tell configuration", "shard", id, "peer", pl.mesh.FormatID(v.Peer), "err", err)
		if !mesh.Sleep(ctx, pause) || !pl.mesh.Present(v) || pl.replica.Shards.Config(id).Epoch > c.Epoch {
			return
		}
	}
}
