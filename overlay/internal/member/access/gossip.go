package access

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/chorus-net/chorus/bootstrap"
	passes "github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// There are two ways by which decrees reach all peers. Whoever learns of one pushes it to a few others. And
// now and then each peer compares everything that it knows with a random one. The first way is fast, and
// the second leaves nobody out.
const (
	// fanout is how many peers a peer tells of new decrees.
	fanout = 8
	// gossipEvery is the mean time between two comparisons.
	gossipEvery = 10 * time.Second
	// exchangeTime is how long one call may take.
	exchangeTime = 5 * time.Second
	// reconcileTime is how long a comparison may take, which may need many calls.
	reconcileTime = time.Minute
	// recheckEvery is how often the connections are ended whose passes have expired.
	recheckEvery = time.Minute
	// catchUpTime bounds how long an inviter asks others before it redeems a token.
	catchUpTime = time.Second
	// maxAskedForKeys bounds the peers that are asked for the ring's keys.
	maxAskedForKeys = 8
)

// Gossip spreads decrees among the peers of a closed ring: revocations, and keys of the ring.
type Gossip struct {
	access *Access
	every  time.Duration
	wake   chan struct{} // holds a token while something waits to be pushed
	// Reachable returns the peers that this one can call: for a member all others, for a guest its
	// contacts.
	Reachable func() []chord.PeerID

	mu          sync.Mutex
	pending     []passes.Decree // to be pushed
	reconciling bool            // a comparison is under way
}

// OpenGossip makes the gossip of this peer, and has the Gate tell it of new decrees. That of a guest gets another Reachable.
func (a *Access) OpenGossip() {
	every := gossipEvery
	if a.Config.GossipEvery != 0 {
		every = a.Config.GossipEvery
	}
	a.Gossip = &Gossip{access: a, every: every, wake: make(chan struct{}, 1), Reachable: a.mesh.Others}
	a.Gate.Announce, a.Gate.CatchUp = a.Gossip.Spread, a.Gossip.CatchUp
}

// Spread has new decrees pushed to other peers, and has this peer act on them. Both happen in Run,
// which starts when the peer is in the ring.
func (s *Gossip) Spread(fresh []passes.Decree) {
	if len(fresh) == 0 {
		return
	}
	s.access.mesh.Log.Info("revocations or key changes received", "count", len(fresh))
	s.mu.Lock()
	s.pending = append(s.pending, fresh...)
	if len(s.pending) > passes.MaxDecrees {
		s.pending = s.pending[:passes.MaxDecrees] // comparing brings the rest
	}
	s.mu.Unlock()
	mesh.Signal(s.wake)
}

// Run ends the connections of peers that were revoked, pushes new decrees, and compares with random
// peers, until ctx ends. It waits for no answer of another peer, so that a revocation takes effect
// here at once.
func (s *Gossip) Run(ctx context.Context) {
	rechecked := time.Now()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		// Something is new: act on it here first, and then tell others.
		case <-s.wake:
			s.access.mesh.Host.Recheck()
			s.renewPass(ctx)
			s.push(ctx)
			continue
		case <-timer.C:
		case <-ctx.Done():
			return
		}
		// The timer: catch up with what this peer missed, and with what the time alone changes.
		s.renewPass(ctx)
		s.startReconciling(ctx)
		if time.Since(rechecked) >= min(recheckEvery, 6*s.every) {
			s.access.mesh.Host.Recheck()
			rechecked = time.Now()
		}
		timer.Reset(s.every/2 + rand.N(s.every))
	}
}

// CatchUp learns the decrees of a few peers, as far as they answer within catchUpTime.
func (s *Gossip) CatchUp() {
	if !s.access.mesh.Up.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(s.access.mesh.Ctx, catchUpTime)
	defer cancel()
	var wg sync.WaitGroup
	for _, peer := range s.randomPeers(fanout) {
		wg.Go(func() {
			if err := s.pull(ctx, peer); err != nil {
				s.access.mesh.Log.Debug("ask for revocations", "peer", s.access.mesh.FormatID(peer), "err", err)
			}
		})
	}
	wg.Wait()
}

// Exchange sends decrees to a peer, and asks for a page of its own from a position on. The answer
// has none if both know the same.
func (s *Gossip) Exchange(ctx context.Context, peer chord.PeerID, from int, page []byte) (wire.DecreesReply, error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTime)
	defer cancel()
	request := wire.DecreesRequest{Digest: s.access.Gate.Digest(), From: from, Decrees: page}
	return mesh.Call(ctx, s.access.mesh, peer, rpc.Header{Method: wire.MethodDecrees}, wire.AppendDecreesRequest(nil, &request), wire.ParseDecreesReply)
}

// Register adds the calls of other peers that this part serves.
func (a *Access) Register(add rpc.Add) {
	if a.Gate == nil {
		return // an open ring has no decrees
	}
	add(wire.MethodDecrees, rpc.Spec{Name: "ring.decrees", Role: rpc.RoleRead, MaxBytes: wire.MaxDecreesPage + 4<<10}, a.ServeDecrees)
}

// ServeDecrees answers Exchange.
func (a *Access) ServeDecrees(ctx context.Context, req *rpc.Request) ([]byte, error) {
	in, err := wire.ParseDecreesRequest(req.Payload)
	if err != nil {
		return nil, err
	}
	list, err := passes.ParseDecrees(in.Decrees)
	if err != nil {
		return nil, err
	}
	fresh, err := a.Gate.learnFor(ctx, list, req.Park)
	a.Gossip.Spread(fresh)
	if err != nil && len(list) > 0 { // who only asks can do without what this peer could not keep
		return nil, err
	}
	mine, digest := a.Gate.Decrees()
	out := wire.DecreesReply{Digest: digest, Total: len(mine)}
	if out.Digest != in.Digest {
		out.Decrees, _ = firstPage(mine[min(in.From, len(mine)):])
	}
	return wire.AppendDecreesReply(nil, &out), nil
}

// renewPass does what follows from a rotation of the ring's key: it repeats the revocations of this
// peer under the new key, and renews this peer's pass once it is time. The certificate goes on
// showing the pass of the start, which others renew by the same decrees.
func (s *Gossip) renewPass(ctx context.Context) {
	list, err := s.access.Gate.reissueRevocations()
	if err == nil && len(list) > 0 {
		list, err = s.access.Gate.Learn(ctx, list)
		s.Spread(list)
	}
	if err != nil {
		s.access.mesh.Log.Warn("repeat revocations under the ring's new key", "err", err)
	}
	if err := s.access.Gate.renewPass(); err != nil {
		s.access.mesh.Log.Warn("renew pass", "err", err)
	}
}

// push sends what is pending to a few random peers, and waits for none.
func (s *Gossip) push(ctx context.Context) {
	s.mu.Lock()
	fresh := s.pending
	s.pending = nil
	s.mu.Unlock()
	for _, page := range pages(fresh) {
		for _, peer := range s.randomPeers(fanout) {
			s.access.mesh.Group.Start(func() {
				if _, err := s.Exchange(ctx, peer, 0, page); err != nil {
					s.access.mesh.Log.Debug("tell of revocations", "peer", s.access.mesh.FormatID(peer), "err", err)
				}
			})
		}
	}
}

// pushNow sends decrees to a few random peers and waits for their answers. It returns how many
// peers know the decrees, this one included.
func (s *Gossip) pushNow(ctx context.Context, list []passes.Decree) int {
	peers := s.randomPeers(fanout)
	answers := make(chan error, len(peers))
	for _, peer := range peers {
		told := s.access.mesh.Group.Start(func() {
			var err error
			for _, page := range pages(list) {
				_, bad := s.Exchange(ctx, peer, 0, page)
				err = errors.Join(err, bad)
			}
			answers <- err
		})
		if !told {
			answers <- client.ErrClosed
		}
	}
	told := 1 // this peer
	for range peers {
		if err := <-answers; err == nil {
			told++
		}
	}
	return told
}

// pages encodes decrees in parts that fit a message.
func pages(list []passes.Decree) [][]byte {
	var out [][]byte
	for len(list) > 0 {
		page, n := firstPage(list)
		out, list = append(out, page), list[n:]
	}
	return out
}

// firstPage encodes as many decrees as a message has room for, and returns their number.
func firstPage(list []passes.Decree) (page []byte, n int) {
	for n < len(list) {
		longer := passes.AppendDecrees(page, list[n:n+1])
		if len(longer) > wire.MaxDecreesPage {
			break
		}
		page, n = longer, n+1
	}
	return page, n
}

// randomPeers returns up to n of the peers that this one can call.
func (s *Gossip) randomPeers(n int) []chord.PeerID {
	ids := s.Reachable()
	rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	return ids[:min(n, len(ids))]
}

// startReconciling begins a comparison in the background, unless one is under way. If this peer may
// lack a key of the ring, it asks for the keys, too.
func (s *Gossip) startReconciling(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reconciling {
		return
	}
	s.reconciling = s.access.mesh.Group.Start(func() {
		ctx, cancel := context.WithTimeout(ctx, reconcileTime)
		defer cancel()
		s.reconcile(ctx)
		// If no peer can be reached, all others may have gone over to a new key of the ring.
		if s.access.Gate.unknownKey.Swap(false) || len(s.Reachable()) == 0 {
			s.fetchRingKeys(ctx)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.reconciling = false
	})
}

// reconcile compares the decrees of this peer with those of a random one. Both know the same afterwards.
func (s *Gossip) reconcile(ctx context.Context) {
	peers := s.randomPeers(1)
	if p := s.access.Config.GossipWith; p != "" {
		peers = []chord.PeerID{p}
	}
	for _, peer := range peers {
		if err := s.pull(ctx, peer); err != nil {
			s.access.mesh.Log.Debug("compare revocations", "peer", s.access.mesh.FormatID(peer), "err", err)
		}
	}
}

// pull learns all decrees of a peer, page by page, and then sends it those that it lacks.
func (s *Gossip) pull(ctx context.Context, peer chord.PeerID) error {
	var theirs wire.Digest
	// Take all that the peer knows, page by page. It sends none if both digests are the same.
	for from := 0; ; {
		reply, err := s.Exchange(ctx, peer, from, nil)
		if err != nil {
			return err
		}
		list, err := passes.ParseDecrees(reply.Decrees)
		if err != nil {
			return err
		}
		fresh, err := s.access.Gate.Learn(ctx, list)
		s.Spread(fresh)
		if err != nil {
			return err
		}
		if reply.Total > passes.MaxDecrees {
			return errors.New("too many revocations and key changes")
		}
		theirs = reply.Digest
		if from += len(list); len(list) == 0 || from >= reply.Total {
			break
		}
	}
	// Whatever this peer knows beyond that, the other one lacks. It does not say what, so it gets all.
	mine, digest := s.access.Gate.Decrees()
	if wire.Digest(digest) == theirs {
		return nil
	}
	for _, page := range pages(mine) {
		if _, err := s.Exchange(ctx, peer, len(mine), page); err != nil {
			return err
		}
	}
	return nil
}

// fetchRingKeys asks peers for the keys that the ring has had since this peer last heard. It asks
// as a stranger may, since it cannot connect to peers whose passes are under a key that it does not
// know. It also learns that it was revoked in this way, since connections that end do not say why.
// The log and the doctor tell of that.
func (s *Gossip) fetchRingKeys(ctx context.Context) {
	contacts := s.access.mesh.Seen.Contacts(maxAskedForKeys)
	f := Finder{access: s.access, rng: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))}
	ctx, cancel := context.WithTimeout(ctx, exchangeTime)
	defer cancel()
	refusal, err := f.showPass(ctx, contacts)
	var why *bootstrap.Error
	switch {
	case err == nil:
		s.access.Gate.Refusal.Store(nil)
	case errors.As(refusal, &why):
		if s.access.Gate.Refusal.Swap(why) == nil {
			s.access.mesh.Log.Warn("the ring refuses this peer", "err", refusal)
		}
	}
}
