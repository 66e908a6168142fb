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

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// The names of the checks about damaged records.
const (
	lostCheck   = "lost"
	damageCheck = "damage"
)

// acceptTime bounds each of the two steps by which peers accept a loss.
const acceptTime = 2 * time.Minute

// Lost implements Node.Lost.
func (rp *Reporter) Lost(ctx context.Context) (client.Losses, error) {
	return rp.askLosses(ctx, wire.LossList, reportTime)
}

// AcceptLoss implements Node.AcceptLoss. All replicas must know of a loss before one accepts it, or the others would bring it back.
func (rp *Reporter) AcceptLoss(ctx context.Context) (client.Losses, error) {
	found, err := rp.askLosses(ctx, wire.LossReview, acceptTime)
	if err != nil || len(found.Losses) == 0 {
		return found, err
	}
	accepted, err := rp.askLosses(ctx, wire.LossAccept, acceptTime)
	for _, l := range found.Losses {
		if err == nil && l.Kind == client.LostOrdered && !slices.ContainsFunc(accepted.Losses, func(a client.Loss) bool { return a.What == l.What }) {
			err = &client.Error{
				Code: client.CodeValueDamaged, Message: "the loss of " + l.What + " cannot be accepted; any loss of another kind is accepted now",
				Fix: "peer doctor says how to go on",
			}
		}
	}
	return accepted, err
}

// askLosses has all peers take a step at the same time, and merges their answers.
func (rp *Reporter) askLosses(whole context.Context, step wire.LossStep, limit time.Duration) (client.Losses, error) {
	ctx, cancel := context.WithTimeout(whole, limit)
	defer cancel()
	peers := rp.mesh.View().Peers()
	peers = peers[:min(len(peers), maxReports)]
	answers, errs := make([]wire.Losses, len(peers)), make([]error, len(peers))
	var wg sync.WaitGroup
	for i, p := range peers {
		wg.Go(func() { answers[i], errs[i] = rp.lossesAt(ctx, p.ID, step) })
	}
	wg.Wait()
	all := client.Losses{Losses: []client.Loss{}}
	for i, a := range answers {
		if errs[i] != nil && !errors.Is(errs[i], &rpc.Error{Code: rpc.CodeUnknownMethod}) {
			all.Silent = append(all.Silent, rp.mesh.DisplayName(peers[i].ID))
		}
		for _, l := range a.List {
			all.Losses = append(all.Losses, lossOf(l))
		}
		all.More = max(all.More, a.More)
	}
	slices.SortFunc(all.Losses, func(a, b client.Loss) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.What, b.What), a.Found.Compare(b.Found))
	})
	all.Losses = slices.CompactFunc(all.Losses, func(a, b client.Loss) bool { return a.What == b.What })
	slices.Sort(all.Silent)
	return all, rp.mesh.OrClosed(whole.Err())
}

// lossesAt has one peer take a step. That may be this peer.
func (rp *Reporter) lossesAt(ctx context.Context, peer chord.PeerID, step wire.LossStep) (r wire.Losses, err error) {
	switch {
	case peer != rp.mesh.Self.Peer:
		ctx, stop := rp.mesh.UntilSilent(ctx, peer)
		defer stop()
		return mesh.Call(ctx, rp.mesh, peer, rpc.Header{Method: wire.MethodLosses}, wire.AppendLossStep(nil, step), wire.ParseLosses)
	case step == wire.LossReview:
		r.List, err = rp.repair.ReviewLosses(ctx)
	case step == wire.LossAccept:
		r.List, err = rp.repair.AcceptLosses(ctx)
	default:
		r.List = rp.repair.Losses()
	}
	ordered, why := rp.listOrderedLosses(ctx, step == wire.LossAccept)
	r.List = append(r.List, ordered...)
	return r, errors.Join(err, why)
}

// serveLosses answers lossesAt of another peer.
func (rp *Reporter) serveLosses(ctx context.Context, req *rpc.Request) ([]byte, error) {
	step, err := wire.ParseLossStep(req.Payload)
	if err != nil {
		return nil, err
	}
	req.Park()
	r, err := rp.lossesAt(ctx, rp.mesh.Self.Peer, step)
	return wire.AppendLosses(nil, &r), err
}

// lossOf returns a loss as users see it.
func lossOf(l wire.Loss) client.Loss {
	c := client.Loss{Shard: int(l.Shard), What: replica.LossText(l), Found: l.Found}
	switch key, register := strings.CutPrefix(l.From, replica.RegisterPrefix); {
	case l.Ordered != "":
		if c.Kind, c.Namespace = client.LostOrdered, l.Ordered; l.IsKey() {
			c.Key = l.Ordered + "/" + l.From
		}
	case l.Value != "":
		c.Kind, c.Key = client.LostValue, l.Value
	case !l.IsKey():
		c.Kind, c.From, c.To = client.LostRange, l.From, l.To
	case register:
		c.Kind, c.Key = client.LostRegister, key
	default:
		c.Kind, c.Key = client.LostKey, key
	}
	return c
}

// damageProblems returns what this peer's shards have lost, and which of them are being restored.
func (rp *Reporter) damageProblems() (all []client.Check) {
	var names []string
	for _, l := range rp.repair.Losses() {
		names = append(names, replica.LossText(l))
	}
	slices.Sort(names)
	if names = slices.Compact(names); len(names) > 0 {
		c := here(Broken(lostCheck, "peer lost (lists all of it, and says how to go on)", "disks were damaged, and no replica has a good copy of %s", someOf(names)), "peer lost")
		c.About = names[0] // the replicas of a shard report the same
		all = append(all, c)
	}
	shards, waits := 0, []string(nil)
	for id := range rp.replica.Shards.All() {
		if restoring, voters := rp.repair.Restoring(id); restoring {
			shards++
			for _, v := range voters {
				waits = append(waits, rp.mesh.DisplayName(v.Peer))
			}
		}
	}
	if shards == 0 {
		return all
	}
	c := Odd(damageCheck, "wait, and stop no other peer until peer wait returns", "")
	c.About = rp.mesh.DisplayName(rp.mesh.Self.Peer)
	c.Detail = fmt.Sprintf("%s has damaged records in %s, and fetches them from the other replicas", c.About, counted(shards, "shard"))
	if slices.Sort(waits); len(waits) > 0 {
		who := someOf(slices.Compact(waits))
		c.Detail += "; it waits for " + who
		c.Fix = "start " + who + ", which may have the last good copy; only if that disk is gone for good: peer forget NAME"
	}
	return append(all, c)
}

// emptyProblems reports a ring in which no peer keeps a shard. That is left when all peers have lost their data, or set it aside.
func emptyProblems(s Survey) []client.Check {
	if len(s.Shards) > 0 || slices.ContainsFunc(s.peers, func(p heard) bool { return p.report == nil || len(p.report.Seats) > 0 }) || len(s.peers) == 0 {
		return nil
	}
	return []client.Check{Broken(lostCheck,
		"start the peers that are down. Otherwise keep each folder data.damaged in the homes: peer salvage --out FILE makes a backup of it, and peer restore FILE --new-ring NAME a new ring",
		"no peer that runs has any of the ring's data, so keys can be neither read nor written")}
}

// checkDamage returns the doctor's checks about damaged and lost records. There is none if all is well.
func checkDamage(h client.Health) []client.Check {
	return slices.DeleteFunc(slices.Clone(h.Problems), func(c client.Check) bool { return c.Name != lostCheck && c.Name != damageCheck })
}
