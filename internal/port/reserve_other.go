//go:build !linux

package port

import "net"

// Reserve checks that host:port is free, with the errors of net.Listen.
func Reserve(address string) (*Reserved, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	return &Reserved{addr: l.Addr().(*net.TCPAddr)}, l.Close()
}

// Open begins to listen. It fails if another program has taken the address meanwhile.
func (r *Reserved) Open() (err error) {
	r.Listener, err = net.Listen("tcp", r.addr.String())
	return err
}
