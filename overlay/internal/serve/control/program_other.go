//go:build !linux

package control

import "net"

// programAt names the program at the other end of a control socket; "" if that is not known.
func programAt(net.Conn) string { return "" }
