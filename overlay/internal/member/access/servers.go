package access

import (
	"context"
	"crypto/sha256"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/promotion"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// metaPromotions is the name under which the disk keeps the statements.
const metaPromotions = "ring/promotions"

// Servers keeps and spreads the statements about who is a server, and tells mesh.Peer the result.
type Servers struct {
	access *Access
	// Changed is called after the set of servers has changed. It must not wait.
	Changed func()

	wake   chan struct{} // signalled when there is something to push, to save or to check
	saving chan struct{} // holds a token while a goroutine saves
	failed atomic.Bool   // the last attempt to save has failed

	mu      sync.Mutex
	set     *promotion.Set
	encoded []byte // all of set; the slice is never changed, only replaced
	digest  wire.Digest
	saved   wire.Digest           // of what the disk has
	pending []promotion.Statement // to be pushed
}

// OpenServers loads who is a server. The disk must be open, and the host not yet.
func (a *Access) OpenServers() error {
	b, _, err := a.replica.Disk.GetMeta(metaPromotions)
	if err != nil {
		return mesh.DiskError(err)
	}
	s := a.Servers
	s.set = promotion.NewSet(a.mesh.Ring.ID)
	s.publish()
	if err := s.learnEncoded(b); err != nil {
		a.mesh.Log.Warn("read who is a server: the other peers tell it anew", "err", err)
	}
	s.saved, s.pending = s.digest, nil
	if a.Gate != nil {
		a.Gate.admitServer = s.admit
	}
	return nil
}

// judge returns a function that reports whether the ring accepts a statement now. An open ring accepts any signer.
func (s *Servers) judge() func(promotion.Statement) bool {
	g := s.access.Gate
	if g == nil {
		return func(promotion.Statement) bool { return true }
	}
	accepts := promotion.Judge(g.Authority, g.Now())
	return func(st promotion.Statement) bool {
		g.Mu.RLock()
		defer g.Mu.RUnlock()
		return accepts(st)
	}
}

// learn puts statements into force. run saves and pushes those that are new.
func (s *Servers) learn(list []promotion.Statement) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	fresh, err := s.set.Merge(list, s.access.mesh.Now(), s.judge())
	if len(fresh) > 0 {
		s.pending = append(s.pending, fresh...)
		s.pending = s.pending[max(len(s.pending)-promotion.Max, 0):]
		s.publish()
		mesh.Signal(s.wake)
	}
	return err
}

func (s *Servers) learnEncoded(b []byte) error {
	list, err := promotion.Parse(b)
	if err != nil {
		return err
	}
	return s.learn(list)
}

// publish follows a change of the set. The caller holds the lock.
func (s *Servers) publish() {
	all, servers := s.set.All(), make(map[chord.PeerID]bool)
	for _, st := range all {
		if st.Server {
			servers[st.Peer.PeerID()] = true
		}
	}
	s.encoded = promotion.Append(nil, all...)
	s.digest = sha256.Sum256(s.encoded)
	s.access.mesh.SetServers(servers)
	s.Changed()
}

// state returns the encoding of the whole set, and its digest.
func (s *Servers) state() ([]byte, wire.Digest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.encoded, s.digest
}

// save returns when the disk has the set.
func (s *Servers) save(ctx context.Context) error {
	select {
	case s.saving <- struct{}{}:
		defer func() { <-s.saving }()
	case <-ctx.Done():
		return ctx.Err()
	}
	all, digest := s.state()
	if digest == s.saved {
		return nil
	}
	err := s.access.replica.Disk.PutMeta(ctx, metaPromotions, all)
	if err == nil {
		s.saved = digest
	}
	return err
}

// saveOrWarn is save for callers that go on without it. run tries again.
func (s *Servers) saveOrWarn(ctx context.Context) {
	err := s.save(ctx)
	if !s.failed.Swap(err != nil) && err != nil && ctx.Err() == nil {
		s.access.mesh.Log.Warn("save who is a server", "err", err)
	}
}

// run drops the statements that revocations have ended, pushes and saves new ones, and compares the set with that of a random peer
// now and then. A peer that has no statement calls nobody.
func (s *Servers) run(ctx context.Context) {
	timer := time.NewTimer(gossipEvery)
	defer timer.Stop()
	for {
		count := 0
		select {
		case <-s.wake:
		case <-timer.C:
			count = 1
			timer.Reset(gossipEvery/2 + rand.N(gossipEvery))
		case <-ctx.Done():
			return
		}
		s.mu.Lock()
		if s.set.Prune(s.judge()) {
			s.publish()
		}
		fresh := s.pending
		s.pending = nil
		s.mu.Unlock()
		if len(fresh) > 0 {
			count = fanout
		}
		s.tellSoon(s.some(s.access.mesh.Others(), count), fresh)
		s.saveOrWarn(ctx)
	}
}

// Met compares the set with peers that are new or back. All peers of the ring see them, so in a large ring only a few do it.
func (s *Servers) Met(peers []chord.PeerID) {
	if rand.N(max(s.access.mesh.View().Len(), 1)) < 2*fanout {
		s.tellSoon(s.some(slices.Clone(peers), fanout), nil)
	}
}

// some returns up to n of peers, at random, whose release knows servers. It changes the slice.
func (s *Servers) some(peers []chord.PeerID, n int) []chord.PeerID {
	peers = slices.DeleteFunc(peers, func(id chord.PeerID) bool { return !s.access.knowsServers(id) })
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	return peers[:min(n, len(peers))]
}

// knowsServers reports whether a peer is in the ring, and runs a release that knows servers.
func (a *Access) knowsServers(id chord.PeerID) bool {
	p, _ := a.mesh.View().Peer(id)
	return p.Level >= wire.LevelSites
}

// tellSoon calls tell for some peers in the background, unless the set is empty.
func (s *Servers) tellSoon(peers []chord.PeerID, fresh []promotion.Statement) {
	m := s.access.mesh
	if all, _ := s.state(); len(all) == 0 {
		return
	}
	for _, peer := range peers {
		m.Group.Start(func() {
			if err := s.tell(m.Ctx, peer, fresh); err != nil {
				m.Log.Debug("tell who is a server", "peer", m.FormatID(peer), "err", err)
			}
		})
	}
}

// tell sends statements to a peer. If the two sets differ after that, each side gets the whole set of the other.
func (s *Servers) tell(ctx context.Context, peer chord.PeerID, fresh []promotion.Statement) error {
	ctx, cancel := context.WithTimeout(ctx, exchangeTime)
	defer cancel()
	exchange := func(list []byte) (wire.Digest, error) {
		_, digest := s.state()
		request := wire.AppendDecreesRequest(nil, &wire.DecreesRequest{Digest: digest, Decrees: list})
		reply, err := mesh.Call(ctx, s.access.mesh, peer, rpc.Header{Method: wire.MethodServers}, request, wire.ParseDecreesReply)
		if err != nil {
			return wire.Digest{}, err
		}
		return reply.Digest, s.learnEncoded(reply.Decrees)
	}
	theirs, err := exchange(promotion.Append(nil, fresh...))
	if all, digest := s.state(); err == nil && digest != theirs {
		_, err = exchange(all)
	}
	return err
}

// serve answers tell. It confirms new statements when it has saved them, if the disk allows it.
func (s *Servers) serve(ctx context.Context, req *rpc.Request) ([]byte, error) {
	in, err := wire.ParseDecreesRequest(req.Payload)
	if err != nil {
		return nil, err
	}
	if len(in.Decrees) > 0 {
		req.Park()
		if err := s.learnEncoded(in.Decrees); err != nil {
			return nil, err
		}
		s.saveOrWarn(ctx)
	}
	var out wire.DecreesReply
	if out.Decrees, out.Digest = s.state(); out.Digest == in.Digest {
		out.Decrees = nil
	}
	return wire.AppendDecreesReply(nil, &out), nil
}
