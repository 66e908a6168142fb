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

// Revocations and key changes spread in two ways. A peer that learns of one pushes it to a few others, which is fast. And each
// peer regularly compares its whole set with a random one, which reaches everybody.
const (
	// fanout is how many peers get each push.
	fanout = 8
	// gossipEvery is the mean time between two comparisons.
	gossipEvery = 10 * time.Second
	// exchangeTime is how long one call may take.
	exchangeTime = 5 * time.Second
	// reconcileTime is how long a comparison may take, which may need many calls.
	reconcileTime = time.Minute
	// recheckEvery is how often connections with expired passes are closed.
	recheckEvery = time.Minute
	// catchUpTime bounds how long an inviter asks others before it redeems a token.
	catchUpTime = time.Second
	// maxAskedForKeys bounds the peers that are asked for the ring's keys.
	maxAskedForKeys = 8
)

// Gossip spreads revocations and key changes among the peers of a closed ring.
type Gossip struct {
	access *Access
	every  time.Duration
	wake   chan struct{} // signalled when pending is not empty
	// Reachable returns the peers that this one can call: for a member all others, for a guest its
	// contacts.
	Reachable func() []chord.PeerID

	mu          sync.Mutex
	pending     []passes.Decree // to be pushed
	reconciling bool            // a comparison is under way
}

// OpenGossip makes this peer's Gossip, and connects the Gate to it. A guest then replaces Reachable.
func (a *Access) OpenGossip() {
	every := gossipEvery
	if a.Config.GossipEvery != 0 {
		every = a.Config.GossipEvery
	}
	a.Gossip = &Gossip{access: a, every: every, wake: make(chan struct{}, 1), Reachable: a.mesh.Others}
	a.Gate.Announce, a.Gate.CatchUp = a.Gossip.Spread, a.Gossip.CatchUp
}

// Spread logs and queues new inviters, revocations and key changes. Run, which starts when the peer is in the ring, enforces and pushes them.
func (s *Gossip) Spread(fresh []passes.Decree) {
	if len(fresh) == 0 {
		return
	}
	count := make(map[passes.Kind]int)
	for _, d := range fresh {
		count[d.Kind]++
	}
	for _, news := range []struct {
		kind    passes.Kind
		message string
	}{{passes.Inviter, "learned of new inviters"}, {passes.Revoke, "revocations received"}, {passes.Rotate, "key changes received"}} {
		if n := count[news.kind]; n > 0 {
			s.access.mesh.Log.Info(news.message, "count", n)
		}
	}
	s.mu.Lock()
	s.pending = append(s.pending, fresh...)
	if len(s.pending) > passes.MaxDecrees {
		s.pending = s.pending[:passes.MaxDecrees] // comparing brings the rest
	}
	s.mu.Unlock()
	mesh.Signal(s.wake)
}

// Run closes the connections of revoked peers, pushes what is new, and compares with random peers, until ctx ends. It never
// waits for another peer, so a revocation takes effect here at once.
func (s *Gossip) Run(ctx context.Context) {
	rechecked := time.Now()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		// Something is new: act on it here first, and then tell others.
		case <-s.wake:
			s.access.mesh.Host.Recheck()
			mesh.Signal(s.access.Servers.wake) // a revocation ends promotions
			s.renewPass(ctx)
			s.push(ctx)
			continue
		case <-timer.C:
		case <-ctx.Done():
			return
		}
		// The timer: fetch what this peer missed, and handle what has expired.
		s.renewPass(ctx)
		s.startReconciling(ctx)
		if time.Since(rechecked) >= min(recheckEvery, 6*s.every) {
			s.access.mesh.Host.Recheck()
			rechecked = time.Now()
		}
		timer.Reset(s.every/2 + rand.N(s.every))
	}
}

// CatchUp fetches revocations and key changes from a few peers, for at most catchUpTime.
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

// Exchange sends a page of revocations and key changes to a peer, and asks for a page of that peer's, starting at index from.
// The reply is empty if both have the same set.
func (s *Gossip) Exchange(ctx context.Context, peer chord.PeerID, from int, page []byte) (wire.DecreesReply, error) {
	ctx, cancel := context.WithTimeout(ctx, exchangeTime)
	defer cancel()
	request := wire.DecreesRequest{Digest: s.access.Gate.Digest(), From: from, Decrees: page}
	return mesh.Call(ctx, s.access.mesh, peer, rpc.Header{Method: wire.MethodDecrees}, wire.AppendDecreesRequest(nil, &request), wire.ParseDecreesReply)
}

// Register adds the calls of other peers that this part serves.
func (a *Access) Register(add rpc.Add) {
	add(wire.MethodServers, rpc.Spec{Name: "ring.servers", MaxBytes: wire.MaxDecreesPage + 4<<10}, a.Servers.serve)
	if a.Gate == nil {
		return // an open ring has no revocations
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
	if err != nil && len(list) > 0 { // a caller that sent nothing is not affected by a failed save
		return nil, err
	}
	mine, digest := a.Gate.Decrees()
	out := wire.DecreesReply{Digest: digest, Total: len(mine)}
	if out.Digest != in.Digest {
		out.Decrees, _ = firstPage(mine[min(in.From, len(mine)):])
	}
	return wire.AppendDecreesReply(nil, &out), nil
}

// renewPass follows a key change: it repeats this peer's revocations under the new key, and renews this peer's pass when that
// is due.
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

// pushNow sends a list to a few random peers, and waits for their answers. It returns how many peers have it, including this
// one.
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

// pages encodes a list in parts that each fit into a message.
func pages(list []passes.Decree) [][]byte {
	var out [][]byte
	for len(list) > 0 {
		page, n := firstPage(list)
		out, list = append(out, page), list[n:]
	}
	return out
}

// firstPage encodes as much of a list as fits into a message, and returns the number of items.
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

// reconcile compares this peer's set with that of a random peer. Both have the same afterwards.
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

// pull fetches a peer's whole set, and then sends it this peer's if they still differ.
func (s *Gossip) pull(ctx context.Context, peer chord.PeerID) error {
	var theirs wire.Digest
	// The peer sends nothing if both digests are equal.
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
	// If the digests still differ, the other peer lacks something. It does not say what, so it gets everything.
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

// fetchRingKeys asks peers for the key changes that this peer has missed. It asks as a stranger, since it cannot connect to
// peers whose passes are under an unknown key. This is also how a peer learns that it was revoked, since a closed connection
// gives no reason. The log and the doctor report that.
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
