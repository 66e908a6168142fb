package scrub

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// askTime bounds a question to another peer. It is shorter than hurryFor, so that one silent peer does not slow the others down.
const askTime = 2 * time.Second

// compareTime bounds the comparison of one ordered shard by another peer, which may hash its state twice.
const compareTime = time.Hour

// Register adds the call of other peers that this part serves.
func (s *Scrubber) Register(add rpc.Add) {
	add(wire.MethodVerify, rpc.Spec{Name: "ring.verify"}, s.serveVerify)
}

// serveVerify answers the Verify of another peer.
func (s *Scrubber) serveVerify(ctx context.Context, req *rpc.Request) ([]byte, error) {
	var in wire.ControlVerify
	if _, err := wire.ParseControl(req.Payload, &in); err != nil {
		return nil, err
	}
	if in.Compare {
		req.Park()
		return wire.AppendControl(nil, client.Verification{Logs: s.compare(ctx, in.Compared)}, nil)
	}
	return wire.AppendControl(nil, s.hurry(in.Begin), nil)
}

// hurry has the pass go without pauses for a while, and returns its progress. With begin, a new pass begins, unless another
// client waits for one that it has begun.
func (s *Scrubber) hurry(begin bool) client.PeerVerification {
	s.mu.Lock()
	if begin && (!s.checked || !s.now.Reading || time.Since(s.asked) >= hurryFor) {
		s.again = true
	}
	s.asked = time.Now()
	again, failure := s.again, s.failure
	s.mu.Unlock()
	mesh.Signal(s.wake)
	v := client.PeerVerification{Of: s.disk.Totals().Bytes}
	if !again {
		v = s.result()
	}
	if failure != nil {
		v.Error = "it cannot read its disk: " + failure.Error()
	}
	return v
}

// Verify answers one call of client.Client.Verify: it asks some peers to begin, how far they are, or to compare replicas. away returns
// the peers that have dropped out of the ring lately.
func (s *Scrubber) Verify(ctx context.Context, in wire.ControlVerify, away func() []mesh.SeenPeer) (out client.Verification, err error) {
	var peers []chord.PeerID
	for _, name := range in.Peers {
		id, err := s.mesh.FindPeer(name)
		if err != nil {
			return out, err
		}
		peers = append(peers, id)
	}
	switch {
	case in.All:
		peers = append(s.mesh.Others(), s.mesh.Self.Peer)
		for _, p := range away() {
			peers = append(peers, p.ID)
		}
	case len(peers) == 0:
		peers = append(peers, s.mesh.Self.Peer)
	}
	if in.Compare {
		return s.askCompare(ctx, peers[0], in.Compared), s.mesh.OrClosed(ctx.Err())
	}
	slices.Sort(peers)
	peers = slices.Compact(peers)
	out.Peers = make([]client.PeerVerification, len(peers))
	err = s.mesh.Each(ctx, len(peers), func(ctx context.Context, i int) error {
		v := s.ask(ctx, peers[i], in.Begin)
		v.ID, v.Name = s.mesh.FormatID(peers[i]), s.mesh.DisplayName(peers[i])
		out.Peers[i] = v
		return nil
	})
	slices.SortFunc(out.Peers, func(a, b client.PeerVerification) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID))
	})
	return out, s.mesh.OrClosed(err)
}

// ask is hurry at any peer. The result has an Error if the peer does not answer.
func (s *Scrubber) ask(ctx context.Context, peer chord.PeerID, begin bool) client.PeerVerification {
	if peer == s.mesh.Self.Peer {
		return s.hurry(begin)
	}
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	payload, _ := wire.AppendControl(nil, wire.ControlVerify{Begin: begin}, nil) // it has nothing that JSON refuses
	v, err := mesh.Call(ctx, s.mesh, peer, rpc.Header{Method: wire.MethodVerify}, payload, func(b []byte) (v client.PeerVerification, err error) {
		_, err = wire.ParseControl(b, &v)
		v.Named = v.Named[:min(len(v.Named), maxNamed)]
		return v, err
	})
	var e *rpc.Error
	switch {
	case errors.As(err, &e) && e.Code == rpc.CodeUnknownMethod:
		return client.PeerVerification{Error: "it runs an earlier release, which cannot verify its disk"}
	case err != nil:
		return client.PeerVerification{Error: "it does not answer: " + mesh.Reason(err)}
	}
	return v
}

// askCompare is compare at any peer. If that does not answer, the result has it with an Error.
func (s *Scrubber) askCompare(ctx context.Context, peer chord.PeerID, done []int) client.Verification {
	if peer == s.mesh.Self.Peer {
		return client.Verification{Logs: s.compare(ctx, done)}
	}
	ctx, cancel := context.WithTimeout(ctx, compareTime)
	defer cancel()
	payload, _ := wire.AppendControl(nil, wire.ControlVerify{Compare: true, Compared: done}, nil) // as in ask
	v, err := mesh.Call(ctx, s.mesh, peer, rpc.Header{Method: wire.MethodVerify}, payload, func(b []byte) (v client.Verification, err error) {
		_, err = wire.ParseControl(b, &v)
		return client.Verification{Logs: v.Logs[:min(len(v.Logs), 1)]}, err
	})
	if err != nil {
		v.Peers = []client.PeerVerification{{ID: s.mesh.FormatID(peer), Error: "it has not compared its ordered namespaces: " + mesh.Reason(err)}}
	}
	return v
}

// compare compares the replicas of this peer's first ordered shard that is not among done. The result is empty if there is none.
func (s *Scrubber) compare(ctx context.Context, done []int) []client.LogComparison {
	r, ok := s.logs.CompareNext(ctx, done)
	if !ok {
		return nil
	}
	names := func(peers []chord.PeerID) (list []string) {
		for _, id := range peers {
			list = append(list, s.mesh.DisplayName(id))
		}
		slices.Sort(list)
		return list
	}
	c := client.LogComparison{
		Shard: int(r.Shard), Namespaces: r.Namespaces, Index: r.Index, Equal: names(r.Equal), Differ: names(r.Differ), Disputed: names(r.Disputed),
	}
	for _, out := range r.LeftOut {
		c.LeftOut = append(c.LeftOut, s.mesh.DisplayName(out.Peer)+": "+out.Why)
	}
	if r.Err != nil {
		c.Error = r.Err.Error()
	}
	return []client.LogComparison{c}
}
