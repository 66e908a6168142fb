package leave

import (
	"context"
	"fmt"
	"slices"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

// refuseWithoutRoom returns an error if the leave would make shards depend on peers that have no room. It has to be called before
// the leave is announced: a shard that nobody can take over drops this peer at once, whatever room its other voters have.
func (l *Leaver) refuseWithoutRoom(ctx context.Context) error {
	peers, err := l.report.Peers(ctx)
	if err != nil {
		return fmt.Errorf("leave: %w", err)
	}
	heard, view := progress{peers: peers}, l.mesh.View()
	var roomy, full []chord.PeerID
	for _, p := range view.Peers() {
		switch {
		case p.ID == l.mesh.Self.Peer || p.Weight == 0:
		case heard.isFull(l.mesh.FormatID(p.ID)):
			full = append(full, p.ID)
		case !view.Suspect(p.ID):
			roomy = append(roomy, p.ID)
		}
	}
	shards := 0
	for id := range l.replica.Shards.All() {
		if c := l.replica.Shards.Config(id); c.IsVoter(l.mesh.Self) && needsFullPeer(c, roomy, full) {
			shards++
		}
	}
	if shards == 0 {
		return nil
	}
	var names []string
	for _, p := range full {
		names = append(names, l.mesh.DisplayName(p))
	}
	slices.Sort(names)
	return &client.Error{
		Code: client.CodeDiskFull,
		Message: fmt.Sprintf("leave: there is no room at %s, and without this peer %d shards would take no writes; this peer stays a member",
			mesh.JoinNames(names), shards),
		Fix: "free some disk space there, raise the --quota there, or join a peer with room, then peer leave again; peer leave --force leaves all the same",
	}
}

// needsFullPeer reports whether a shard needs a full peer for its majority once one of its voters has left. roomy and full are the
// peers that stay. A shard in which a peer with room can take the free seat is no worse off than before.
func needsFullPeer(c store.Config, roomy, full []chord.PeerID) bool {
	voters := func(peers []chord.PeerID) (n int) {
		for _, v := range c.Voters {
			if slices.Contains(peers, v.Peer) {
				n++
			}
		}
		return n
	}
	if voters(roomy) < len(roomy) {
		return false
	}
	if len(c.Voters) == 1 {
		return len(full) > 0
	}
	remain := len(c.Voters) - 1
	return remain-voters(full) < store.Majority(remain)
}
