package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// fixClone is the advice if the home of a peer was copied.
const fixClone = "stop one of the two; to have both, give one a home of its own: peer run --home NEW --join TOKEN"

// checkIdentity looks for peers that others cannot tell apart: two processes with the same identity, and
// peers with the same name.
func (rp *Reporter) checkIdentity() client.Check {
	twice := rp.clone.Sightings()
	if s, ok := twice[rp.mesh.Self.Peer]; ok {
		return Broken("names", fixClone, "another process runs with the identity of this peer, or did %s ago, at %s: this home was copied",
			time.Since(s.At).Round(time.Second), strings.Join(s.Addrs, " and "))
	}
	for _, id := range slices.Sorted(maps.Keys(twice)) {
		s := twice[id]
		return Odd("names", fixClone, "the identity of %s (%s) answered from two places %s ago, %s: its home was copied",
			rp.mesh.DisplayName(id), rp.mesh.FormatID(id), time.Since(s.At).Round(time.Second), strings.Join(s.Addrs, " and "))
	}
	if same := rp.namesakes(); len(same) > 0 {
		return Odd("names", "peer run --name NAME (at one of them; commands take the end of an ID as well)", "peers share a name: %s", strings.Join(same, "; "))
	}
	return Fine("names", "no two peers share an identity or a name")
}

// namesakes returns the names that several peers of the ring share, each with the IDs of these peers.
func (rp *Reporter) namesakes() (same []string) {
	by := make(map[string][]string)
	for _, p := range rp.mesh.View().Peers() {
		if p.Name != "" {
			by[p.Name] = append(by[p.Name], mesh.ShortID(rp.mesh.FormatID(p.ID)))
		}
	}
	for _, name := range slices.Sorted(maps.Keys(by)) {
		if ids := by[name]; len(ids) > 1 {
			same = append(same, fmt.Sprintf("%q is %s", name, strings.Join(ids, " and ")))
		}
	}
	return same
}

// WarnOfNamesakes logs a warning if another peer of the ring has the same name as this one.
func (rp *Reporter) WarnOfNamesakes() {
	for _, p := range rp.mesh.View().Peers() {
		if p.ID != rp.mesh.Self.Peer && p.Name == rp.mesh.Name() {
			rp.mesh.Log.Warn("another peer of the ring has this peer's name: commands that take names need the ID for either; peer run --name gives another", "name", rp.mesh.Name(), "peer", rp.mesh.FormatID(p.ID))
			return
		}
	}
}
