package mesh

import (
	"regexp"
	"sync"

	"github.com/chorus-net/chorus/chord"
)

// plainWord matches the names that mean nothing to a shell, and are no flags.
var plainWord = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`) })

// WordFor returns how a command names a peer: by its name if that can be pasted and means no other peer, else by its ID.
func (m *Peer) WordFor(id chord.PeerID) string {
	name := m.DisplayName(id)
	if found, _ := m.FindPeer(name); found == id && plainWord().MatchString(name) {
		return name
	}
	return m.FormatID(id)
}
