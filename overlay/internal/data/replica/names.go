package replica

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/jsonrest"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// MetaNames is the disk's name for the list of peers and their names. It includes peers that are
// away and still voters of a shard, with the time since when they are. So after a restart an error
// can still say which peer has to be started, and a peer of an earlier release still counts as one.
const MetaNames = "ring/names"

const namesEvery = 5 * time.Second // the list is saved this often, if it has changed

// namesJSON is the format of the list on disk.
type namesJSON struct {
	Format int              `json:"format"`
	Peers  []mesh.KnownPeer `json:"peers"`
}

// loadNames reads the list. The peer can do without it, so damage is only logged.
func (l *Local) loadNames() {
	l.mesh.Names.ByID, l.mesh.Names.Wake = make(map[chord.PeerID]mesh.KnownPeer), make(chan struct{}, 1)
	b, found, err := l.Disk.GetMeta(MetaNames)
	var list namesJSON
	if err == nil && found {
		err = json.Unmarshal(b, &list)
	}
	if err != nil {
		l.mesh.Log.Warn("read names of peers", "err", err)
	}
	for _, p := range list.Peers {
		if id, err := p2p.ParsePeerID(p.ID); err == nil && list.Format == 1 && len(l.mesh.Names.ByID) < mesh.MaxNames {
			l.mesh.Names.ByID[id] = p
		}
	}
}

// keepNames saves the list whenever it has changed, until the context ends. It saves a new level at once,
// since peers restart in quick succession during an upgrade. Fields that a newer release wrote stay as they are.
func (l *Local) keepNames(ctx context.Context) {
	l.mesh.Names.Mu.Lock()
	saved := sortedNames(l.mesh.Names.ByID) // as the disk has them
	l.mesh.Names.Mu.Unlock()
	l.noteNames()
	failed := false // a full disk is logged once, and not every namesEvery
	tick := time.NewTicker(namesEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-l.mesh.Names.Wake:
			if !hasNewLevel(l.mesh, saved) {
				continue
			}
		case <-ctx.Done():
			return
		}
		peers := l.noteNames()
		if slices.Equal(peers, saved) {
			continue
		}
		old, _, err := l.Disk.GetMeta(MetaNames)
		var b []byte
		if err == nil {
			b, err = jsonrest.Marshal(namesJSON{Format: 1, Peers: peers}, old)
		}
		if err == nil {
			err = l.Disk.PutMeta(ctx, MetaNames, b)
		}
		if err == nil {
			saved = peers
		} else if ctx.Err() == nil && !failed {
			l.mesh.Log.Warn("save names of peers", "err", err)
		}
		failed = err != nil
	}
}

// hasNewLevel reports whether a peer of the ring has another level than a saved list would give it after a restart.
func hasNewLevel(m *mesh.Peer, saved []mesh.KnownPeer) bool {
	for p := range m.View().All() {
		level := uint32(wire.Level)
		if i, listed := slices.BinarySearchFunc(saved, m.FormatID(p.ID), func(k mesh.KnownPeer, id string) int { return cmp.Compare(k.ID, id) }); listed {
			level = saved[i].Level
		}
		if p.ID != m.Self.Peer && p.Level != level {
			return true
		}
	}
	return false
}

// noteNames makes the list anew and returns it in order: the other peers in the ring, and voters of
// this peer's shards that are away.
func (l *Local) noteNames() []mesh.KnownPeer {
	now := make(map[chord.PeerID]mesh.KnownPeer)
	view := l.mesh.View()
	for _, p := range view.Peers() {
		if p.ID != l.mesh.Self.Peer && len(now) < mesh.MaxNames {
			now[p.ID] = mesh.KnownPeer{ID: l.mesh.FormatID(p.ID), Name: p.Name, Zone: p.Zone, Level: p.Level}
		}
	}
	for id := range l.Shards.All() {
		for _, v := range l.Shards.Config(id).Members() {
			if _, known := now[v.Peer]; known || v.Peer == l.mesh.Self.Peer || len(now) >= 2*mesh.MaxNames {
				continue
			}
			now[v.Peer] = l.mesh.LastKnown(v.Peer)
		}
	}
	l.mesh.Names.Mu.Lock()
	l.mesh.Names.ByID = now
	l.mesh.Names.Mu.Unlock()
	return sortedNames(now)
}

// sortedNames returns a list in the order in which it is saved.
func sortedNames(names map[chord.PeerID]mesh.KnownPeer) []mesh.KnownPeer {
	return slices.SortedFunc(maps.Values(names), func(a, b mesh.KnownPeer) int { return cmp.Compare(a.ID, b.ID) })
}
