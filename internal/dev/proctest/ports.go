package proctest

import (
	"net"
	"strconv"
	"testing"
)

// The ports of FreeAddr lie below those that systems give to outgoing connections, so none is taken while its process restarts.
const firstPort, lastPort = 12000, 19999

// FreeAddr returns a loopback address, as host:port, at which a process may listen over TCP until the test ends.
//
// It holds the UDP port of the same number meanwhile. So tests in other processes do not choose the same port.
func FreeAddr(t testing.TB) string {
	t.Helper()
	for port := firstPort; port <= lastPort; port++ {
		addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
		held, err := net.ListenPacket("udp", addr)
		if err != nil {
			continue
		}
		l, err := net.Listen("tcp", addr)
		if err != nil {
			held.Close()
			continue
		}
		l.Close()
		t.Cleanup(func() { held.Close() })
		return addr
	}
	t.Errorf("no port from %d to %d is free", firstPort, lastPort)
	return ""
}
