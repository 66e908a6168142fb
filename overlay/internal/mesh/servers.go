package mesh

import "github.com/chorus-net/chorus/chord"

// IsServer reports whether the operator has said that a peer will stay, as far as this peer has heard.
func (m *Peer) IsServer(id chord.PeerID) bool { return m.Servers()[id] }

// Servers returns the servers, also those that are away. The caller must not change the map.
func (m *Peer) Servers() map[chord.PeerID]bool {
	if servers := m.servers.Load(); servers != nil {
		return *servers
	}
	return nil
}

// SetServers replaces what Servers returns.
func (m *Peer) SetServers(servers map[chord.PeerID]bool) { m.servers.Store(&servers) }
