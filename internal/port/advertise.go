package port

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/internal/wire"
)

// MaxAdvertised bounds the addresses at which clients are told to reach one port.
const MaxAdvertised = 8

// ParseAdvertise returns the addresses in a list with commas between them, as host:port. An address without a port gets that of
// the listener. For etcd it may be a URL, whose scheme must fit the port.
func ParseAdvertise(list, protocol string, secure bool, listener net.Addr) (addrs []string, err error) {
	if list == "" {
		return nil, nil
	}
	scheme := "http://"
	if secure {
		scheme = "https://"
	}
	_, number, _ := net.SplitHostPort(listener.String())
	for addr := range strings.SplitSeq(list, ",") {
		if addr = strings.TrimSpace(addr); protocol == "etcd" && strings.Contains(addr, "://") {
			if !strings.HasPrefix(addr, scheme) {
				return nil, fmt.Errorf("address %.300q: the scheme of this port is %s", addr, scheme)
			}
			addr = strings.TrimSuffix(addr[len(scheme):], "/")
		}
		if _, _, err := net.SplitHostPort(addr); err != nil {
			addr = net.JoinHostPort(strings.Trim(addr, "[]"), number)
		}
		if err := wire.CheckHostPort(addr); err != nil {
			return nil, err
		}
		if !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	if len(addrs) > MaxAdvertised {
		return nil, fmt.Errorf("%d addresses, at most %d", len(addrs), MaxAdvertised)
	}
	return addrs, nil
}
