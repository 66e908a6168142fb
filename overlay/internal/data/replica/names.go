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
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// MetaNames is the disk's name for the list of peers and their names. It includes peers that are
// away and still voters of a shard, with the time since when they are. So after a restart an error
// can still say which peer has to be started.
const MetaNames = "ring/names"

const namesEvery = 5 * time.Second // the list is saved this often, if it has changed

// namesJSON is the format of the list on disk.
type namesJSON struct {
	Format int              `json:"format"`
	Peers  []mesh.KnownPeer `json:"peers"`
}

// loadNames reads the list. The peer can do without it, so damage is only logged.
func (n *Local) loadNames() {
	n.mesh.Names.ByID = make(map[chord.PeerID]mesh.KnownPeer)
	b, found, err := n.Disk.GetMeta(MetaNames)
	var list namesJSON
	if err == nil && found {
		err = json.Unmarshal(b, &list)
	}
	if err != nil {
		n.mesh.Log.Warn("read names of peers", "err", err)
	}
	for _, p := range list.Peers {
		if id, err := p2p.ParsePeerID(p.ID); err == nil && list.Format == 1 && len(n.mesh.Names.ByID) < mesh.MaxNames {
			n.mesh.Names.ByID[id] = p
		}
	}
}

// keepNames saves the list whenever it has changed, until the context ends. Fields that a newer
// release wrote stay as they are.
func (n *Local) keepNames(ctx context.Context) {
	saved := n.noteNames()
	failed := false // a full disk is logged once, and not every namesEvery
	for mesh.Sleep(ctx, namesEvery) {
		peers := n.noteNames()
		if slices.Equal(peers, saved) {
			continue
		}
		old, _, err := n.Disk.GetMeta(MetaNames)
		var b []byte
		if err == nil {
			b, err = jsonrest.Marshal(namesJSON{Format: 1, Peers: peers}, old)
		}
		if err == nil {
			err = n.Disk.PutMeta(ctx, MetaNames, b)
		}
		if err == nil {
			saved = peers
		} else if ctx.Err() == nil && !failed {
			n.mesh.Log.Warn("save names of peers", "err", err)
		}
		failed = err != nil
	}
}

// noteNames makes the list anew and returns it in order: the other peers in the ring, and voters of
// this peer's shards that are away.
func (n *Local) noteNames() []mesh.KnownPeer {
	now := make(map[chord.PeerID]mesh.KnownPeer)
	view := n.mesh.View()
	for _, p := range view.Peers() {
		if p.ID != n.mesh.Self.Peer && len(now) < mesh.MaxNames {
			now[p.ID] = mesh.KnownPeer{ID: n.mesh.FormatID(p.ID), Name: p.Name}
		}
	}
	for id := range n.Shards.All() {
		for _, v := range n.Shards.Config(id).Members() {
			if _, known := now[v.Peer]; known || v.Peer == n.mesh.Self.Peer || len(now) >= 2*mesh.MaxNames {
				continue
			}
			now[v.Peer] = n.mesh.LastKnown(v.Peer)
		}
	}
	n.mesh.Names.Mu.Lock()
	n.mesh.Names.ByID = now
	n.mesh.Names.Mu.Unlock()
	return slices.SortedFunc(maps.Values(now), func(a, b mesh.KnownPeer) int { return cmp.Compare(a.ID, b.ID) })
}
