package kv

import (
	"context"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

const (
	// scanPatience is how long a scan waits for the next answer of any peer, while a shard lacks its quorum.
	scanPatience = 2 * time.Second
	// scanGrace replaces it, with a round trip on top, if each such shard has a member that may answer when it is asked about
	// that shard alone.
	scanGrace = 250 * time.Millisecond
	// maxScanCalls bounds the peers that one scan asks at a time.
	maxScanCalls = 128
)

// peerState says what a scan can still expect of a peer.
type peerState uint8

const (
	peerUnasked  peerState = iota
	peerAsked              // it has yet to answer for some shards
	peerAnswered           // it has said all that it will, or does not know the call
	peerFailed             // it is out of reach, or missing from the ring
)

// peersScan counts the answers of peers to one wire.ShardsScan, shard by shard. It does no I/O.
//
// A shard is done when members of one configuration, as many as the level needs, have each answered under that
// configuration's epoch. That is the rule of store.Scan. It does not matter that the caller may have learnt the
// configuration from these answers, since a member serves no epoch but its newest.
type peersScan struct {
	level  store.Level
	shards map[store.ShardID]*shardScan // those that are not done
	peers  map[chord.PeerID]peerState
	page   keyPage // the keys of the shards that are done, not merged
}

// shardScan has the answers for one shard.
type shardScan struct {
	asked  uint64       // the epoch in the request
	config store.Config // the newest that is known; answers under others do not count
	acks   store.Set    // the members that have answered under it
	page   keyPage      // their keys
}

// take counts a page of a peer.
func (s *peersScan) take(from chord.PeerID, p *wire.ShardsPage) {
	epochs := make(map[store.ShardID]uint64, len(p.Newer))
	for _, info := range p.Newer {
		epochs[info.Shard] = info.Config.Epoch
		if sh := s.shards[info.Shard]; sh != nil && info.Config.Epoch > sh.config.Epoch {
			*sh = shardScan{asked: sh.asked, config: info.Config}
		}
	}
	keys := make(map[store.ShardID][]wire.Change)
	for _, k := range p.Keys {
		keys[k.Shard] = append(keys[k.Shard], k)
	}
	for id := range p.Shards.All() {
		sh := s.shards[id]
		if sh == nil || max(epochs[id], sh.asked) != sh.config.Epoch {
			continue
		}
		i := slices.Index(sh.config.Members(), store.Voter{Peer: from, Incarnation: p.Incarnation})
		if i < 0 || sh.acks.Has(i) {
			continue
		}
		sh.acks |= 1 << i
		sh.page.join(keyPage{keys[id], p.Upto()})
		if store.NewTally(sh.config, s.level).Reached(sh.acks) {
			s.page.join(sh.page)
			delete(s.shards, id)
		}
	}
	if p.Next == 0 {
		s.peers[from] = peerAnswered
	}
}

// patience returns how long to wait for the next answer. It is 0 if no answer can complete a shard.
func (s *peersScan) patience(trip func(...store.Voter) time.Duration) (longest time.Duration) {
	for _, sh := range s.shards {
		if sh.config.Epoch == 0 {
			return scanPatience // any peer may tell who keeps it
		}
		members, hope, passed := sh.config.Members(), sh.acks, false
		for i, v := range members {
			if state := s.peers[v.Peer]; state == peerAsked {
				hope |= 1 << i
			} else if state == peerAnswered && !sh.acks.Has(i) {
				passed = true
			}
		}
		switch {
		case !store.NewTally(sh.config, s.level).Reached(hope):
		case !passed:
			return scanPatience
		default:
			longest = max(longest, scanGrace+trip(members...))
		}
	}
	return longest
}

// peerAnswer is a page of a peer, or the failure of a call for one.
type peerAnswer struct {
	from chord.PeerID
	page wire.ShardsPage
	err  error
}

// scanPeers asks all members of some shards at once, each by one call. It returns as soon as each shard has its quorum, so a
// silent peer costs no time. The page is not merged. rest are the shards that it does not cover, in order.
func (kv *Store) scanPeers(ctx context.Context, ids []store.ShardID, level store.Level, in wire.KeyRange) (page keyPage, rest []store.ShardID) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var set wire.ShardSet
	for _, id := range ids {
		set.Add(id)
	}
	req := wire.ShardsScan{KeyRange: in, Shards: set}
	s := peersScan{level: level, shards: make(map[store.ShardID]*shardScan, len(ids)), peers: make(map[chord.PeerID]peerState)}
	for id := range set.All() {
		c := kv.replica.Shards.Config(id)
		s.shards[id], req.Epochs = &shardScan{asked: c.Epoch, config: c}, append(req.Epochs, c.Epoch)
	}
	answers, slots, waiting := make(chan peerAnswer), make(chan struct{}, maxScanCalls), 0
	askMembers := func(id store.ShardID) {
		for _, peer := range kv.likelyMembers(id, s.shards[id].config) {
			if s.peers[peer] != peerUnasked {
				continue
			}
			switch p, seen := kv.mesh.View().Peer(peer); {
			case peer != kv.mesh.Self.Peer && seen && p.Level < wire.LevelSites:
				s.peers[peer] = peerAnswered
			case peer != kv.mesh.Self.Peer && kv.isMissing(peer), !kv.mesh.Group.Start(func() { kv.askPages(ctx, peer, req, slots, answers) }):
				s.peers[peer] = peerFailed
			default:
				s.peers[peer] = peerAsked
				waiting++
			}
		}
	}
	for _, id := range ids {
		askMembers(id)
	}
	for waiting > 0 {
		a, ok := nextAnswer(ctx, answers, s.patience(kv.mesh.Trip))
		if !ok {
			break
		}
		if a.err != nil {
			kv.mesh.Log.Debug("scan shards", "peer", kv.mesh.FormatID(a.from), "err", a.err)
			s.peers[a.from] = peerFailed
			waiting--
			continue
		}
		if s.take(a.from, &a.page); a.page.Next == 0 {
			waiting--
		}
		for _, info := range a.page.Newer {
			if s.shards[info.Shard] != nil {
				askMembers(info.Shard)
			}
		}
		kv.learnNewer(a.page.Newer)
	}
	return s.page, slices.DeleteFunc(slices.Clone(ids), func(id store.ShardID) bool { return s.shards[id] == nil })
}

// learnNewer remembers the configurations that a peer has named. Those of shards in which this peer has or had a seat are synced
// to disk, and the caller does not wait for that.
func (kv *Store) learnNewer(newer []store.ShardInfo) {
	var own []store.ShardInfo
	for _, info := range newer {
		if kv.replica.Shards.WasMember(info.Shard) || info.Config.IsMember(kv.mesh.Self) {
			own = append(own, info)
		} else {
			kv.LearnConfig(info.Shard, info.Config, info.Config)
		}
	}
	if len(own) > 0 {
		kv.mesh.Group.Start(func() {
			for _, info := range own {
				if kv.mesh.Ctx.Err() == nil {
					kv.LearnConfig(info.Shard, info.Config, info.Config)
				}
			}
		})
	}
}

// likelyMembers returns the members of a shard's configuration, or the peers that are likely to be if none is known.
func (kv *Store) likelyMembers(id store.ShardID, c store.Config) (peers []chord.PeerID) {
	for _, v := range c.Members() {
		peers = append(peers, v.Peer)
	}
	if c.Epoch == 0 {
		for _, p := range kv.peersNear(id) {
			peers = append(peers, p.ID)
		}
	}
	return peers
}

// askPages asks a peer until it has answered for all shards, and sends each answer on. It takes one of slots meanwhile.
func (kv *Store) askPages(ctx context.Context, peer chord.PeerID, req wire.ShardsScan, slots chan struct{}, answers chan<- peerAnswer) {
	select {
	case slots <- struct{}{}:
		defer func() { <-slots }()
	case <-ctx.Done():
		return
	}
	for more := true; more; {
		page, err := kv.replica.AskScanShards(ctx, peer, req)
		req.From, more = page.Next, page.Next != 0
		select {
		case answers <- peerAnswer{peer, page, err}:
		case <-ctx.Done():
			return
		}
	}
}

// nextAnswer waits for an answer for as long as patience says. It leaves half of the context's time for the shards that are
// then scanned one by one.
func nextAnswer(ctx context.Context, answers <-chan peerAnswer, patience time.Duration) (a peerAnswer, ok bool) {
	if end, limited := rpc.Deadline(ctx); limited {
		patience = min(patience, time.Until(end)/2)
	}
	if patience <= 0 {
		return a, false
	}
	t := time.NewTimer(patience)
	defer t.Stop()
	select {
	case a = <-answers:
		return a, true
	case <-t.C:
	case <-ctx.Done():
	}
	return a, false
}
