package port

import (
	"net"
	"os"
)

// Reserved is a TCP address that a peer will listen on once it has started. Until Open, connections are refused. A listener that
// nobody serves would instead let clients wait, while other peers could serve them.
//
// It is a net.Listener after Open. Before, only Addr and Close may be called.
type Reserved struct {
	net.Listener
	addr   *net.TCPAddr
	socket *os.File // bound, but not listening; nil after Open, and on systems that do not refuse connections to such a socket
}

// Addr returns the address, with the port that the system has chosen for port 0.
func (r *Reserved) Addr() net.Addr { return r.addr }

// Close gives the address up.
func (r *Reserved) Close() error {
	switch {
	case r.Listener != nil:
		return r.Listener.Close()
	case r.socket != nil:
		return r.socket.Close()
	}
	return nil
}
