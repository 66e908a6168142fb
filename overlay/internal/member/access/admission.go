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
	Code: bootstrap.CodeNotInvited, Message: "the ring is closed: who has no pass enters with a token",
	Fix: "peer invite (at an inviter of the ring), then peer run --join TOKEN",
}

// Admit implements p2p.Gate. A stranger with a token gets a pass. One with a pass learns what is wrong with it, or else gets
// the key changes that it needs to connect to others.
func (d *Gate) Admit(id chord.PeerID, request []byte) []byte {
	a, err := d.admit(id, request)
	if err != nil {
		a = bootstrap.Admission{Refusal: &bootstrap.Error{Code: bootstrap.CodeRefused, Message: "the request cannot be served"}}
		var refusal *bootstrap.Error
		if errors.As(err, &refusal) {
			a.Refusal = refusal
		}
		d.log.Debug("stranger refused", "peer", p2p.FormatPeerID(id), "err", err)
	}
	b, err := a.Marshal()
	if err != nil {
		d.log.Error("answer a stranger", "err", err)
	}
	return b
}

// admit carries out Admit. Its error is the refusal.
func (d *Gate) admit(id chord.PeerID, request []byte) (bootstrap.Admission, error) {
	r, err := bootstrap.ParseAdmissionRequest(request)
	if err != nil {
		return bootstrap.Admission{}, err
	}
	switch {
	// A newcomer, who wants a pass.
	case r.Token != "":
		a, err := d.redeem(id, r.Token, r.Name)
		if err == nil && a.Pass.Right().Invite {
			err = d.announceInviter(a.Pass)
		}
		return a, err
	// A peer that only asks whether the ring is closed.
	case len(r.Pass) == 0:
		return bootstrap.Admission{}, errNotInvited
	}
	// A peer that has a pass, and asks for the ring's keys since others refuse the pass.
	if _, err := d.verify(id, r.Pass); err != nil {
		return bootstrap.Admission{}, bootstrap.PassError("the pass", err)
	}
	chain, err := passes.ParseChain(r.Pass)
	return bootstrap.Admission{Decrees: d.decreesFor(chain)}, err
}

// redeem issues a pass to the peer that presents a token. A single-use token is first marked as spent on disk, so that a crash
// cannot let a second peer in with it. A guest may give its name.
func (d *Gate) redeem(id chord.PeerID, text, name string) (bootstrap.Admission, error) {
	token, err := passes.ParseToken(text)
	if err != nil {
		return bootstrap.Admission{}, bootstrap.PassError("the token", err)
	}
	joiner, err := passes.KeyOf(id)
	if err != nil {
		return bootstrap.Admission{}, bootstrap.PassError("the token", err)
	}
	now := d.Now()
	right, err := d.rightOf(token, joiner, now)
	// CatchUp asks other peers. Only a token that looks valid is worth that.
	if err == nil && d.CatchUp != nil {
		d.CatchUp() // a revocation may have voided the token a moment ago
		now = d.Now()
		right, err = d.rightOf(token, joiner, now)
	}
	if err != nil {
		return bootstrap.Admission{}, bootstrap.PassError("the token", err)
	}
	if err := d.spend(token, joiner, now); err != nil {
		return bootstrap.Admission{}, err
	}
	a, err := d.admission(token, passes.Link{Key: joiner, Right: right, Issued: now})
	if err != nil {
		return bootstrap.Admission{}, err
	}
	if right.Role < passes.Member {
		d.addGuest(id, name, right.Role, now)
	}
	d.log.Info("token redeemed", "peer", p2p.FormatPeerID(id), "role", right.Role.String(), "inviter", right.Invite)
	return a, nil
}

// rightOf returns the right that a token gives to a peer, or why this peer cannot redeem it.
func (d *Gate) rightOf(t passes.Token, joiner passes.Key, now time.Time) (passes.Right, error) {
	d.Mu.RLock()
	defer d.Mu.RUnlock()
	return d.lockedRightOf(t, joiner, now)
}

// lockedRightOf is rightOf for callers that hold the lock.
func (d *Gate) lockedRightOf(t passes.Token, joiner passes.Key, now time.Time) (passes.Right, error) {
	right, err := d.Authority.Redeem(t, d.Key, joiner, now)
	if err == nil {
		err = d.mayIssue(right)
	}
	return right, err
}

// admission returns the answer to a peer that is let in by a token, with a new pass.
func (d *Gate) admission(t passes.Token, l passes.Link) (bootstrap.Admission, error) {
	d.Mu.RLock()
	defer d.Mu.RUnlock()
	// A revocation may have voided the token while spend ran.
	if _, err := d.lockedRightOf(t, l.Key, d.Now()); err != nil {
		return bootstrap.Admission{}, bootstrap.PassError("the token", err)
	}
	chain, err := d.IssuePass(l)
	if err != nil {
		return bootstrap.Admission{}, err
	}
	ring := d.ring
	ring.Key = chain.Root
	return bootstrap.Admission{Ring: ring, Pass: chain, Decrees: d.Authority.Introduce(chain)}, nil
}

// mayIssue returns why this peer cannot issue a pass with some right. The caller holds the lock.
func (d *Gate) mayIssue(right passes.Right) error {
	if !d.Chain.Right().Invite {
		return fmt.Errorf("%w: this peer may not invite", passes.ErrInviter)
	}
	if right.Invite && d.ringKey == nil {
		return fmt.Errorf("%w: this peer does not have the ring's key", passes.ErrRight)
	}
	return nil
}

// spend marks a token as redeemed, on disk if there is a home. It fails if another peer has redeemed a single-use token.
func (d *Gate) spend(t passes.Token, joiner passes.Key, now time.Time) error {
	d.spending <- struct{}{}
	defer func() { <-d.spending }()
	changed, err := d.spent.Spend(t, joiner, now)
	if err != nil {
		return bootstrap.PassError("the token", err)
	}
	d.spentUnsaved = d.spentUnsaved || changed
	if !d.spentUnsaved || d.home == nil {
		return nil
	}
	if err := d.home.SaveSpent(d.spent); err != nil {
		return err
	}
	d.spentUnsaved = false
	return nil
}

// IssuePass signs a pass: with the ring's key for an inviter, and with this peer's key for others.
// The caller holds the lock.
func (d *Gate) IssuePass(l passes.Link) (passes.Chain, error) {
	if l.Invite {
		return passes.NewChain(d.ring.ID, d.Authority.Root(), l, d.ringKey.Sign)
	}
	return d.Chain.Extend(d.ring.ID, l, d.Sign)
}

// announceInviter tells the other peers of a new inviter before that has its pass, so that they recognise the passes it signs.
func (d *Gate) announceInviter(c passes.Chain) error {
	decree, err := passes.InviterOf(c)
	if err != nil {
		return err
	}
	fresh, err := d.Learn(context.Background(), []passes.Decree{decree})
	d.Announce(fresh)
	return err
}

// CheckClock implements p2p.ClockGate. It refuses a stranger whose clock is more than 10 minutes off, and says by how much.
// Either clock may be the wrong one, so this peer logs the difference too.
func (d *Gate) CheckClock(id chord.PeerID, ahead time.Duration) []byte {
	if ahead.Abs() <= passes.Skew {
		return nil
	}
	how := fmt.Sprintf("%v ahead of", ahead)
	if ahead < 0 {
		how = fmt.Sprintf("%v behind", -ahead)
	}
	now := time.Now()
	d.Mu.Lock()
	if now.Sub(d.clockWarned) > time.Minute { // rate-limited, since any stranger can cause it
		d.clockWarned = now
		d.log.Warn("a stranger's clock differs from this machine's: one of them is wrong", "peer", p2p.FormatPeerID(id), "ahead", ahead)
	}
	d.Mu.Unlock()
	b, err := bootstrap.Admission{Refusal: &bootstrap.Error{
		Code: bootstrap.CodeBadClock, Message: fmt.Sprintf("the clock of this machine is %s that of the peer which lets others in, where it is %s", how, now.UTC().Format(time.RFC3339)),
		Fix: "set the clock of this machine (date -u shows it), or that of the other if it is the wrong one",
	}}.Marshal()
	if err != nil {
		d.log.Error("answer a stranger", "err", err)
	}
	return b
}
