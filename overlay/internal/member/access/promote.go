package access

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/chorus-net/chorus/bootstrap"
	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/internal/promotion"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Promote does the work of Node.Promote, where it is documented.
func (a *Access) Promote(ctx context.Context, spec client.PromoteSpec) (client.Promotion, error) {
	if spec.Inviter && a.Gate == nil {
		return client.Promotion{}, a.errOpenRing("promote --inviter")
	}
	keys, err := a.keysOf("promote", spec.Peers)
	if err != nil {
		return client.Promotion{}, err
	}
	if err := a.mayPromote(keys, spec.Inviter); err != nil {
		return client.Promotion{}, HomeError(err)
	}
	if spec.Inviter {
		if err := a.appoint(ctx, keys); err != nil {
			return client.Promotion{}, HomeError(err)
		}
	}
	return a.Servers.declare(ctx, keys, true)
}

// Demote does the work of Node.Demote, where it is documented.
func (a *Access) Demote(ctx context.Context, peers []string) (client.Promotion, error) {
	keys, err := a.keysOf("demote", peers)
	if err != nil {
		return client.Promotion{}, err
	}
	if a.IsClosed() && !a.CanInvite() {
		return client.Promotion{}, errNoInviter("demote")
	}
	return a.Servers.declare(ctx, keys, false)
}

// keysOf returns the keys of the peers that a user names, each once.
func (a *Access) keysOf(verb string, names []string) (keys []passes.Key, err error) {
	if len(names) == 0 || len(names) > promotion.Max {
		return nil, mesh.Usage("%s: %d peers are named, want 1 to %d", verb, len(names), promotion.Max)
	}
	for _, name := range names {
		id, err := a.mesh.FindPeer(name)
		if err != nil {
			return nil, err
		}
		key, err := passes.KeyOf(id)
		if err != nil {
			return nil, mesh.Usage("%s %s: %w", verb, name, err)
		}
		if !slices.Contains(keys, key) {
			keys = append(keys, key)
		}
	}
	return keys, nil
}

func errNoInviter(verb string) error {
	return &client.Error{
		Code: client.CodeRefused, Message: fmt.Sprintf("this peer may not %s: it was not made an inviter", verb),
		Fix: fmt.Sprintf("peer %s (at an inviter of the ring, such as the peer that made it)", verb),
	}
}

// mayPromote returns why this peer cannot promote all of some peers, so that a refused command changes nothing.
func (a *Access) mayPromote(keys []passes.Key, inviter bool) error {
	self := slices.ContainsFunc(keys, func(k passes.Key) bool { return k.PeerID() == a.mesh.Self.Peer })
	if self || inviter {
		if err := a.lookForRingKey(); err != nil {
			return err
		}
	}
	switch {
	case inviter && !a.HasRingKey():
		return &client.Error{
			Code: client.CodeRefused, Message: "this peer does not have the ring's key, which makes inviters",
			Fix: "peer promote --inviter (at the peer that made the ring), or copy " + bootstrap.RingKeyFile + " from its home into this one",
		}
	case a.IsClosed() && !a.CanInvite() && !(inviter && self):
		return errNoInviter("promote")
	case self && !a.HasRingKey():
		return &client.Error{Code: client.CodeRefused, Message: "a peer does not promote itself", Fix: "peer promote (at another peer; in a closed ring, at an inviter)"}
	}
	for _, key := range keys {
		name := a.mesh.DisplayName(key.PeerID())
		switch _, present := a.mesh.View().Peer(key.PeerID()); {
		case !present || a.Revoked(key):
			return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("promote: %s is not in the ring now", name), Fix: "peer peers (shows who is)"}
		case !a.knowsServers(key.PeerID()):
			return &client.Error{
				Code: client.CodeNotAvailable, Message: fmt.Sprintf("promote: %s runs an earlier release, which knows no servers", name), Fix: "upgrade that peer first",
			}
		}
	}
	return nil
}

// lookForRingKey takes the ring's key from the home, into which the operator may have just copied it.
func (a *Access) lookForRingKey() error {
	if !a.IsClosed() || a.HasRingKey() || a.mesh.Home == nil {
		return nil
	}
	return a.Gate.adoptRingKey(a.Gate.root())
}

// appoint makes inviters of members. The ring's key signs their links, and each takes its link as its pass when it hears of it.
func (a *Access) appoint(ctx context.Context, keys []passes.Key) error {
	list, err := a.Gate.inviterLinks(keys)
	if err != nil {
		return err
	}
	if _, err := a.enforce(ctx, list); err != nil {
		return fmt.Errorf("promote: %w", err)
	}
	// They should be able to invite when the command returns. One that does not answer hears of it by gossip.
	var wg sync.WaitGroup
	for i, key := range keys {
		if key != a.Gate.Key {
			wg.Go(func() {
				_, _ = a.Gossip.Exchange(ctx, key.PeerID(), passes.MaxDecrees, passes.AppendDecrees(nil, list[i:i+1]))
			})
		}
	}
	wg.Wait()
	return nil
}

// inviterLinks returns the announcement of each key as an inviter, in their order, and then that of this peer if it is one.
func (g *Gate) inviterLinks(keys []passes.Key) (list []passes.Decree, err error) {
	g.Mu.RLock()
	defer g.Mu.RUnlock()
	for _, key := range keys {
		c, known := g.Authority.InviterPass(key)
		if !known {
			if c, err = g.IssuePass(passes.Link{Key: key, Right: passes.Right{Role: passes.Member, Invite: true}, Issued: g.Now()}); err != nil {
				return nil, err
			}
		}
		d, err := passes.InviterOf(c)
		if err != nil {
			return nil, err
		}
		list = append(list, d)
	}
	if own, err := passes.InviterOf(g.Chain); err == nil {
		list = append(list, own)
	}
	return list, nil
}

// declare says of some peers whether they are servers, and tells these peers and a few others.
func (s *Servers) declare(ctx context.Context, keys []passes.Key, server bool) (client.Promotion, error) {
	a := s.access
	list, err := s.issue(keys, server)
	if err != nil {
		return client.Promotion{}, err
	}
	peers := s.some(a.mesh.Others(), fanout)
	p := client.Promotion{Of: a.mesh.View().Len()}
	for _, key := range keys {
		id := key.PeerID()
		if id != a.mesh.Self.Peer && a.knowsServers(id) && !slices.Contains(peers, id) {
			peers = append(peers, id)
		}
		p.Peers = append(p.Peers, client.PeerRole{ID: a.mesh.FormatID(id), Name: a.mesh.NameOf(id), Server: a.mesh.IsServer(id), Inviter: a.IsInviter(id)})
	}
	var told atomic.Int64
	var wg sync.WaitGroup
	for _, peer := range peers {
		wg.Go(func() {
			if s.tell(ctx, peer, list) == nil {
				told.Add(1)
			}
		})
	}
	err = s.save(ctx)
	wg.Wait()
	if err != nil && told.Load() == 0 { // otherwise it comes back from the others after a restart
		return client.Promotion{}, fmt.Errorf("save who is a server: %w", mesh.DiskError(err))
	}
	p.Told = 1 + int(told.Load())
	return p, nil
}

// issue signs a statement about each key, and puts them into force at this peer.
func (s *Servers) issue(keys []passes.Key, server bool) (list []promotion.Statement, err error) {
	m := s.access.mesh
	for _, key := range keys {
		st := promotion.Statement{Peer: key, Server: server}
		sign, err := s.access.signer(&st)
		if err != nil {
			return nil, err
		}
		s.mu.Lock()
		st.Issued = s.set.Next(key, m.Now())
		s.mu.Unlock()
		if st, err = st.Sign(m.Ring.ID, sign); err != nil {
			return nil, err
		}
		list = append(list, st)
	}
	return list, s.learn(list)
}

// signer fills in who signs a statement: this peer or, to promote this peer, the ring's key.
func (a *Access) signer(st *promotion.Statement) (sign passes.Sign, err error) {
	g := a.Gate
	if st.Signer, err = passes.KeyOf(a.mesh.Self.Peer); err != nil || g == nil {
		return a.mesh.Key.Sign, err
	}
	g.Mu.RLock()
	defer g.Mu.RUnlock()
	if st.Peer != g.Key || !st.Server || g.ringKey == nil {
		st.Pass = g.Chain.Append(nil)
		return g.Sign, nil
	}
	st.Signer = g.Authority.Root()
	c, err := g.IssuePass(passes.Link{Key: st.Signer, Right: passes.Right{Role: passes.Member, Invite: true}, Issued: g.Now()})
	st.Pass = c.Append(nil)
	return g.ringKey.Sign, err
}

// admit promotes a peer that has redeemed a token for servers. The peer with the ring's key, which no token has let in, becomes a
// server along with it. Neither happens to a peer that was demoted: it could otherwise undo that with a token that it has kept.
func (s *Servers) admit(joiner passes.Key) error {
	keys := []passes.Key{joiner}
	if own := s.access.Gate.Key; s.access.HasRingKey() {
		keys = append(keys, own)
	}
	s.mu.Lock()
	keys = slices.DeleteFunc(keys, s.set.Has)
	s.mu.Unlock()
	_, err := s.issue(keys, true)
	ctx, cancel := context.WithTimeout(s.access.mesh.Ctx, catchUpTime)
	defer cancel()
	s.saveOrWarn(ctx)
	return err
}
