package zookeeper

import (
	"fmt"
	"net"
	"strings"
)

// config returns the data of configPath for a client whose connection ends at local: a line for each peer that serves the namespace.
// A single peer gives no data, as a standalone ZooKeeper does. Parsers require two different ports, and some a 32-bit ID.
//
// Curator replaces its addresses by those after the semicolons, and release 5.4 loses its chroot with them. So, as in ZooKeeper,
// a line has that part only if the operator has set it.
func (s *Server) config(local net.Addr) string {
	var lines []string
	for _, m := range s.Cluster.Members(local) {
		if m.TLS != (s.TLS != nil) { // a client has one setting for all its addresses
			continue
		}
		addr := local.String()
		if len(m.Addrs) > 0 {
			addr = m.Addrs[0]
		}
		line := fmt.Sprintf("server.%d=%s:0:participant", m.ID>>33, addr)
		if s.Advertised {
			line += ";" + addr
		}
		lines = append(lines, line+"\n")
	}
	if len(lines) < 2 {
		return ""
	}
	return strings.Join(lines, "") + "version=0"
}

// configNotice is the event for a new list of peers. The list is not in the namespace, so it has no zxid.
var configNotice = notice{zxid: unknownZxid, typ: nodeDataChanged, path: configPath}

// followConfig fires the watches of configPath whenever its data change, until the server closes.
func (s *Server) followConfig() {
	for {
		changed := s.Cluster.Changed()
		s.feed.reconfigure()
		select {
		case <-changed:
		case <-s.ctx.Done():
			return
		}
	}
}

// reconfigure tells the connections for which the list of peers has changed.
func (f *feed) reconfigure() {
	f.mu.Lock()
	defer f.mu.Unlock()
	configs := map[string]string{} // by the address at which connections end
	changed := map[*conn]bool{}
	for c := range f.conns {
		local := c.net.LocalAddr()
		config, known := configs[local.String()]
		if !known {
			config = f.server.config(local)
			configs[local.String()] = config
		}
		changed[c], c.config = config != c.config, config
	}
	f.all.tell(configNotice, func(c *conn, n notice, spent watchKind) {
		if changed[c] {
			c.unwatch(n.path, spent)
			c.notify(n)
		}
	})
}

// recheckConfig fires the one-shot watch of configPath that a client has brought from another connection. Nothing tells which list
// it has read there. The feed's lock is held.
func (c *conn) recheckConfig() {
	if c.config != "" && c.watched[configPath]&watchData != 0 {
		c.unwatch(configPath, watchData)
		c.notify(configNotice)
	}
}
