package ring

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// After a power cut all peers start together, and none is a member that could let the others in. The core would wait several
// seconds for one (chord.Config.Patience). So a peer that returns asks those that it remembers whether they are members. If none is,
// and some are starting too, it begins a ring of its own at once, and the rings merge.
const (
	// maxAsked bounds the remembered peers that are asked.
	maxAsked = 16
	// askEvery is the pause between two rounds of questions.
	askEvery = 50 * time.Millisecond
	// mergeTime bounds how long a peer that has begun a ring waits until the others that start are in it.
	mergeTime = time.Second
)

// ServeMember answers with one byte: 1 if this peer is a member of the ring, and 0 if it is still joining.
func (m *Membership) ServeMember(context.Context, *rpc.Request) ([]byte, error) {
	if m.isMember() {
		return []byte{1}, nil
	}
	m.othersStart.Store(true) // only peers that start ask
	return []byte{0}, nil
}

func (m *Membership) isMember() bool {
	select {
	case <-m.Driver.Joined:
		return true
	default:
		return false
	}
}

// findMember asks peers whether they are members. It returns the first that is, or "" if none says so in time. A peer of an earlier
// release does not know the question, and counts as a member.
func (m *Membership) findMember(ctx context.Context, known []chord.PeerID) chord.PeerID {
	ctx, cancel := context.WithTimeout(ctx, mesh.PingTimeout)
	defer cancel()
	known = known[:min(len(known), maxAsked)]
	answers := make(chan chord.PeerID, len(known))
	for _, id := range known {
		m.mesh.Group.Start(func() {
			b, err := m.mesh.Host.Call(ctx, id, rpc.Header{Method: wire.MethodMember}, nil)
			if err == nil && slices.Equal(b, []byte{0}) {
				m.othersStart.Store(true)
				id = ""
			} else if err != nil && !errors.Is(err, &rpc.Error{Code: rpc.CodeUnknownMethod}) {
				id = ""
			}
			answers <- id
		})
	}
	for range known {
		select {
		case id := <-answers:
			if id != "" {
				return id
			}
		case <-ctx.Done():
			return ""
		}
	}
	return ""
}

// startTogether is for a peer that has found no member. It begins a ring as soon as another peer turns out to be starting too. It
// returns when this peer is a member, or can join one that is.
func (m *Membership) startTogether(ctx context.Context, known []chord.PeerID) error {
	for !m.othersStart.Load() {
		if !mesh.Sleep(ctx, askEvery) || m.isMember() || m.findMember(ctx, known) != "" && !m.othersStart.Load() {
			return nil
		}
	}
	if err := m.Driver.Do(ctx, func(core *chord.Ring, now time.Time) chord.Output { return core.Create(now) }); err != nil {
		return err
	}
	// A peer answers for its ring only when it is a member, so those that have yet to begin theirs are asked again.
	lacking := slices.Clone(known[:min(len(known), maxAsked)])
	for end := time.Now().Add(mergeTime); time.Now().Before(end); {
		m.Healer.Try(ctx, lacking, ByMemory)
		if !mesh.Sleep(ctx, askEvery) {
			break
		}
		lacking = slices.DeleteFunc(lacking, func(id chord.PeerID) bool {
			_, ok := m.mesh.View().Peer(id)
			return ok || !m.mesh.Host.Connected(id)
		})
		if len(lacking) == 0 {
			break
		}
	}
	return nil
}
