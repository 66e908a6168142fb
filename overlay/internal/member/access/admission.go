package access

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/p2p"
)

// errNotInvited is the answer to a stranger who shows neither a token nor a pass.
var errNotInvited = &bootstrap.Error{
	Code: bootstrap.CodeNotInvited, Message: "the ring is closed: a peer without a pass needs a token",
	Fix: "peer invite (at an inviter of the ring), then peer run --join TOKEN",
}

// Admit implements p2p.Gate. A stranger with a token gets a pass. One with a pass learns what is wrong with it, or else gets
// the key changes that it needs to connect to others.
func (g *Gate) Admit(id chord.PeerID, request []byte) []byte {
	a, err := g.admit(id, request)
	if err != nil {
		a = bootstrap.Admission{Refusal: &bootstrap.Error{Code: bootstrap.CodeRefused, Message: "the request cannot be served"}}
		var refusal *bootstrap.Error
		if errors.As(err, &refusal) {
			a.Refusal = refusal
		}
		g.log.Debug("stranger refused", "peer", p2p.FormatPeerID(id), "err", err)
	}
	b, err := a.Marshal()
	if err != nil {
		g.log.Error("answer a stranger", "err", err)
	}
	return b
}

// admit carries out Admit. Its error is the refusal.
func (g *Gate) admit(id chord.PeerID, request []byte) (bootstrap.Admission, error) {
	r, err := bootstrap.ParseAdmissionRequest(request)
	if err != nil {
		return bootstrap.Admission{}, err
	}
	switch {
	// A newcomer, who wants a pass.
	case r.Token != "":
		a, err := g.redeem(id, r.Token, r.Name)
		if err == nil && a.Pass.Right().Invite {
			err = g.announceInviter(a.Pass)
		}
		return a, err
	// A peer that only asks whether the ring is closed.
	case len(r.Pass) == 0:
		return bootstrap.Admission{}, errNotInvited
	}
	// A peer that has a pass, and asks for the ring's keys since others refuse the pass.
	if _, err := g.verify(id, r.Pass); err != nil {
		return bootstrap.Admission{}, bootstrap.PassError("the pass", err)
	}
	chain, err := passes.ParseChain(r.Pass)
	return bootstrap.Admission{Decrees: g.decreesFor(chain)}, err
}

// redeem issues a pass to the peer that presents a token. A single-use token is first marked as spent on disk, so that a crash
// cannot let a second peer in with it. A guest may give its name.
func (g *Gate) redeem(id chord.PeerID, text, name string) (bootstrap.Admission, error) {
	token, err := passes.ParseToken(text)
	if err != nil {
		return bootstrap.Admission{}, bootstrap.PassError("the token", err)
	}
	joiner, err := passes.KeyOf(id)
	if err != nil {
		return bootstrap.Admission{}, bootstrap.PassError("the token", err)
	}
	now := g.Now()
	right, err := g.rightOf(token, joiner, now)
	// CatchUp asks other peers. Only a token that looks valid is worth that.
	if err == nil && g.CatchUp != nil {
		g.CatchUp() // a revocation may have voided the token a moment ago
		now = g.Now()
		right, err = g.rightOf(token, joiner, now)
	}
	if err != nil {
		return bootstrap.Admission{}, bootstrap.PassError("the token", err)
	}
	if err := g.spend(token, joiner, now); err != nil {
		return bootstrap.Admission{}, err
	}
	a, err := g.admission(token, passes.Link{Key: joiner, Right: right, Issued: now})
	if err != nil {
		return bootstrap.Admission{}, err
	}
	if token.Server {
		if err := g.admitServer(joiner); err != nil {
			return bootstrap.Admission{}, err
		}
	}
	if right.Role < passes.Member {
		g.addGuest(id, name, right.Role, now)
	}
	g.log.Info("token redeemed", "peer", p2p.FormatPeerID(id), "role", right.Role.String(), "inviter", right.Invite, "server", token.Server)
	return a, nil
}

// rightOf returns the right that a token gives to a peer, or why this peer cannot redeem it.
func (g *Gate) rightOf(t passes.Token, joiner passes.Key, now time.Time) (passes.Right, error) {
	g.Mu.RLock()
	defer g.Mu.RUnlock()
	return g.lockedRightOf(t, joiner, now)
}

// lockedRightOf is rightOf for callers that hold the lock.
func (g *Gate) lockedRightOf(t passes.Token, joiner passes.Key, now time.Time) (passes.Right, error) {
	right, err := g.Authority.Redeem(t, g.Key, joiner, now)
	if err == nil {
		err = g.mayIssue(right)
	}
	return right, err
}

// admission returns the answer to a peer that is let in by a token, with a new pass.
func (g *Gate) admission(t passes.Token, l passes.Link) (bootstrap.Admission, error) {
	g.Mu.RLock()
	defer g.Mu.RUnlock()
	// A revocation may have voided the token while spend ran.
	if _, err := g.lockedRightOf(t, l.Key, g.Now()); err != nil {
		return bootstrap.Admission{}, bootstrap.PassError("the token", err)
	}
	chain, err := g.IssuePass(l)
	if err != nil {
		return bootstrap.Admission{}, err
	}
	ring := g.ring
	ring.Key = chain.Root
	return bootstrap.Admission{Ring: ring, Pass: chain, Decrees: g.Authority.Introduce(chain)}, nil
}

// mayIssue returns why this peer cannot issue a pass with some right. The caller holds the lock.
func (g *Gate) mayIssue(right passes.Right) error {
	if !g.Chain.Right().Invite {
		return fmt.Errorf("%w: this peer may not invite", passes.ErrInviter)
	}
	if right.Invite && g.ringKey == nil {
		return fmt.Errorf("%w: this peer does not have the ring's key", passes.ErrRight)
	}
	return nil
}

// spend marks a token as redeemed, on disk if there is a home. It fails if another peer has redeemed a single-use token.
func (g *Gate) spend(t passes.Token, joiner passes.Key, now time.Time) error {
	g.spending <- struct{}{}
	defer func() { <-g.spending }()
	changed, err := g.spent.Spend(t, joiner, now)
	if err != nil {
		return bootstrap.PassError("the token", err)
	}
	g.spentUnsaved = g.spentUnsaved || changed
	if !g.spentUnsaved || g.home == nil {
		return nil
	}
	if err := g.home.SaveSpent(g.spent); err != nil {
		return err
	}
	g.spentUnsaved = false
	return nil
}

// IssuePass signs a pass: with the ring's key for an inviter, and with this peer's key for others.
// The caller holds the lock.
func (g *Gate) IssuePass(l passes.Link) (passes.Chain, error) {
	if l.Invite {
		return passes.NewChain(g.ring.ID, g.Authority.Root(), l, g.ringKey.Sign)
	}
	return g.Chain.Extend(g.ring.ID, l, g.Sign)
}

// announceInviter tells the other peers of a new inviter before that has its pass, so that they recognise the passes it signs.
// It announces this peer too, since nobody has announced the ring's first peer.
func (g *Gate) announceInviter(c passes.Chain) error {
	decree, err := passes.InviterOf(c)
	if err != nil {
		return err
	}
	own, err := g.inviterLinks(nil)
	if err != nil {
		return err
	}
	fresh, err := g.Learn(context.Background(), append(own, decree))
	g.Announce(fresh)
	return err
}

// CheckClock implements p2p.ClockGate. It refuses a stranger whose clock is more than 10 minutes off, and says by how much.
// Either clock may be the wrong one, so this peer logs the difference too.
func (g *Gate) CheckClock(id chord.PeerID, ahead time.Duration) []byte {
	if ahead.Abs() <= passes.Skew {
		return nil
	}
	how := fmt.Sprintf("%v ahead of", ahead)
	if ahead < 0 {
		how = fmt.Sprintf("%v behind", -ahead)
	}
	now := time.Now()
	g.Mu.Lock()
	if now.Sub(g.clockWarned) > time.Minute { // rate-limited, since any stranger can cause it
		g.clockWarned = now
		g.log.Warn("a stranger's clock differs from this machine's: one of them is wrong", "peer", p2p.FormatPeerID(id), "ahead", ahead)
	}
	g.Mu.Unlock()
	b, err := bootstrap.Admission{Refusal: &bootstrap.Error{
		Code: bootstrap.CodeBadClock, Message: fmt.Sprintf("the clock of this machine is %s that of the peer which lets others in, where it is %s", how, now.UTC().Format(time.RFC3339)),
		Fix: "set the clock of this machine (date -u shows it), or that of the other if it is the wrong one",
	}}.Marshal()
	if err != nil {
		g.log.Error("answer a stranger", "err", err)
	}
	return b
}
