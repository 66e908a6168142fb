package port

import (
	"errors"
	"math"
	"net"
	"os"
	"strconv"
	"syscall"
)

// Reserve binds host:port, with the errors of net.Listen. As there, 0.0.0.0 and :: both mean all addresses of IPv4 and IPv6.
func Reserve(address string) (*Reserved, error) {
	addr, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: err}
	}
	all, r := addr.IP == nil || addr.IP.IsUnspecified(), &Reserved{}
	switch {
	case all:
		if err = r.bind(syscall.AF_INET6, &syscall.SockaddrInet6{Port: addr.Port}); err != nil && !errors.Is(err, syscall.EADDRINUSE) {
			err = r.bind(syscall.AF_INET, &syscall.SockaddrInet4{Port: addr.Port}) // the machine may lack IPv6
		}
	case addr.IP.To4() != nil:
		err = r.bind(syscall.AF_INET, &syscall.SockaddrInet4{Port: addr.Port, Addr: [4]byte(addr.IP.To4())})
	default:
		zone, _ := strconv.Atoi(addr.Zone)
		if i, err := net.InterfaceByName(addr.Zone); err == nil {
			zone = i.Index
		}
		if err = r.bind(syscall.AF_INET6, &syscall.SockaddrInet6{Port: addr.Port, Addr: [16]byte(addr.IP), ZoneId: uint32(zone)}); err == nil {
			r.addr.Zone = addr.Zone
		}
	}
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Addr: addr, Err: err}
	}
	return r, nil
}

func (r *Reserved) bind(family int, to syscall.Sockaddr) error {
	fd, err := syscall.Socket(family, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	err = syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) // connections of the last run may linger
	if err == nil && family == syscall.AF_INET6 {
		err = syscall.SetsockoptInt(fd, syscall.IPPROTO_IPV6, syscall.IPV6_V6ONLY, 0)
	}
	if err == nil {
		err = syscall.Bind(fd, to)
	}
	if err == nil {
		to, err = syscall.Getsockname(fd)
	}
	if err != nil {
		_ = syscall.Close(fd)
		return os.NewSyscallError("bind", err)
	}
	switch to := to.(type) {
	case *syscall.SockaddrInet4:
		r.addr = &net.TCPAddr{IP: to.Addr[:], Port: to.Port}
	case *syscall.SockaddrInet6:
		r.addr = &net.TCPAddr{IP: to.Addr[:], Port: to.Port}
	}
	r.socket = os.NewFile(uintptr(fd), r.addr.String())
	return nil
}

// Open begins to listen. It fails if another socket has begun to listen on the address meanwhile.
func (r *Reserved) Open() (err error) {
	if err := syscall.Listen(int(r.socket.Fd()), math.MaxUint16); err != nil { // the system lowers the backlog to its limit
		return &net.OpError{Op: "listen", Net: "tcp", Addr: r.addr, Err: os.NewSyscallError("listen", err)}
	}
	if r.Listener, err = net.FileListener(r.socket); err != nil {
		return err
	}
	err, r.socket = r.socket.Close(), nil
	return err
}
