package ring

import (
	"context"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// weightEvery is the least time between two changes of the weight. Other peers refuse a record that changes more often.
const weightEvery = time.Second

// MaxWeight returns the weight that takes all positions that a peer may have.
func (s Share) MaxWeight() int { return chord.MaxIndexes * chord.DefaultWeight / s.Positions }

// Weight returns the weight that this peer has while it does not leave.
func (m *Membership) Weight() uint32 {
	m.Record.mu.Lock()
	defer m.Record.mu.Unlock()
	return m.Record.Weight
}

// ReportWeight implements Node.Weight.
func (m *Membership) ReportWeight(context.Context) (client.Weight, error) {
	return client.Weight{Weight: int(m.Weight()), Positions: len(m.Self().Indexes), Owns: m.mesh.View().Owns(m.mesh.Self.Peer)}, nil
}

// SetWeight implements Node.SetWeight. The positions are on disk before the ring hears of them.
func (m *Membership) SetWeight(ctx context.Context, spec client.WeightSpec) (client.Weight, error) {
	if err := m.checkWeight(spec.Weight); err != nil {
		return client.Weight{}, err
	}
	select {
	case m.weighing <- struct{}{}:
		defer func() { <-m.weighing }()
	case <-ctx.Done():
		return client.Weight{}, ctx.Err()
	}
	if !mesh.Sleep(ctx, time.Until(m.weighedAt.Add(weightEvery))) {
		return client.Weight{}, ctx.Err()
	}
	had, weight, view := m.Self(), uint32(spec.Weight), m.mesh.View()
	if had.Weight == 0 {
		return client.Weight{}, &client.Error{Code: client.CodeConflict, Message: "weight: this peer is leaving the ring", Fix: "stop peer leave first, with Ctrl-C"}
	}
	indexes := m.choose(view.Peers(), had.Indexes, weight)
	// A table that is not complete may lack the successors of the new positions. A lookup brings them in.
	for i := len(had.Indexes); i < len(indexes) && !view.Complete(); i++ {
		if _, err := m.Lookup(ctx, chord.Position(had.ID, indexes[i])); err != nil {
			return client.Weight{}, fmt.Errorf("weight: look up a new position: %w", err)
		}
	}
	// From here on the caller cannot give up: the disk and the ring must not differ.
	ctx = m.mesh.Ctx
	if err := replica.SavePositions(ctx, m.replica.Disk, indexes, weight); err != nil {
		return client.Weight{}, mesh.DiskError(fmt.Errorf("weight: %w", err))
	}
	err := m.Publish(ctx, func(p *chord.Peer) {
		if p.Indexes, m.Record.Weight = indexes, weight; p.Weight != 0 { // unless a leave has begun meanwhile
			p.Weight = weight
		}
	})
	if err != nil {
		return client.Weight{}, fmt.Errorf("weight: %w", err)
	}
	m.weighedAt = time.Now()
	m.mesh.Log.Info("the weight of this peer has changed", "weight", weight, "was", had.Weight, "positions", len(indexes))
	return m.ReportWeight(ctx)
}

// checkWeight returns the user's error for a weight that no peer can have.
func (m *Membership) checkWeight(weight int) error {
	switch most := m.Share.MaxWeight(); {
	case weight == 0:
		return &client.Error{
			Code: client.CodeUsage, Message: "weight: a member always keeps some keys, so its weight cannot be 0",
			Fix: "peer weight 1 (for the smallest share), or peer leave (to hand all keys over)",
		}
	case weight < 0 || weight > most:
		return &client.Error{
			Code: client.CodeUsage, Message: fmt.Sprintf("weight: %d is not within 1 to %d", weight, most),
			Fix: "give the weight in percent of an ordinary peer's, which has 100",
		}
	}
	return nil
}
