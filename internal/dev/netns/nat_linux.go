package netns

import (
	encoding "encoding/binary"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// masquerade makes this thread's namespace forward packets, rewrite the source of those that it
// sends on, and drop what comes for itself, as the routers of offices do. It tells the kernel itself, so
// that neither nft nor iptables is needed.
func masquerade(random bool) error {
	if err := os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0); err != nil {
		return err
	}
	flags := uint32(0)
	if random {
		flags = 1 << 4 // NF_NAT_RANGE_PROTO_RANDOM_FULLY
	}
	nft := func(kind uint16) uint16 { return unix.NFNL_SUBSYS_NFTABLES<<8 | kind }
	name := func(kind uint16, s string) []byte { return attr(kind, append([]byte(s), 0)) }
	number := func(kind uint16, n uint32) []byte { return attr(kind, encoding.BigEndian.AppendUint32(nil, n)) }
	const create = unix.NLM_F_REQUEST | unix.NLM_F_ACK | unix.NLM_F_CREATE
	masq := attr(unix.NFTA_LIST_ELEM|unix.NLA_F_NESTED, name(unix.NFTA_EXPR_NAME, "masq"),
		attr(unix.NFTA_EXPR_DATA|unix.NLA_F_NESTED, number(unix.NFTA_MASQ_FLAGS, flags)))
	chain := func(s, kind string, hook, priority, policy uint32) []byte {
		return message(nft(unix.NFT_MSG_NEWCHAIN), create, unix.NFPROTO_IPV4,
			name(unix.NFTA_CHAIN_TABLE, "nat"), name(unix.NFTA_CHAIN_NAME, s), name(unix.NFTA_CHAIN_TYPE, kind),
			attr(unix.NFTA_CHAIN_HOOK|unix.NLA_F_NESTED, number(unix.NFTA_HOOK_HOOKNUM, hook), number(unix.NFTA_HOOK_PRIORITY, priority)),
			number(unix.NFTA_CHAIN_POLICY, policy))
	}
	var batch []byte
	batch = append(batch, message(unix.NFNL_MSG_BATCH_BEGIN, unix.NLM_F_REQUEST, 0)...)
	batch = append(batch, message(nft(unix.NFT_MSG_NEWTABLE), create, unix.NFPROTO_IPV4, name(unix.NFTA_TABLE_NAME, "nat"))...)
	batch = append(batch, chain("in", "filter", 1, 0, 0)...) // drops
	batch = append(batch, chain("out", "nat", 4, 100, 1)...) // accepts
	batch = append(batch, message(nft(unix.NFT_MSG_NEWRULE), create|unix.NLM_F_APPEND, unix.NFPROTO_IPV4,
		name(unix.NFTA_RULE_TABLE, "nat"), name(unix.NFTA_RULE_CHAIN, "out"),
		attr(unix.NFTA_RULE_EXPRESSIONS|unix.NLA_F_NESTED, masq))...)
	batch = append(batch, message(unix.NFNL_MSG_BATCH_END, unix.NLM_F_REQUEST, 0)...)
	return tellKernel(batch, 4)
}

// tellKernel sends messages to netfilter, of which so many are acknowledged.
func tellKernel(messages []byte, acks int) error {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC, unix.NETLINK_NETFILTER)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if err := unix.SetsockoptTimeval(fd, unix.SOL_SOCKET, unix.SO_RCVTIMEO, &unix.Timeval{Sec: 10}); err != nil {
		return err
	}
	if err := unix.Sendto(fd, messages, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return err
	}
	buf := make([]byte, 1<<14)
	for acks > 0 {
		n, _, err := unix.Recvfrom(fd, buf, 0)
		if err != nil {
			return fmt.Errorf("no answer from netfilter: %w", err)
		}
		for b := buf[:n]; len(b) >= unix.NLMSG_HDRLEN+4; {
			size := int(encoding.NativeEndian.Uint32(b))
			if size < unix.NLMSG_HDRLEN+4 || size > len(b) {
				return errors.New("netfilter answers in fragments")
			}
			if encoding.NativeEndian.Uint16(b[4:]) == unix.NLMSG_ERROR {
				if code := int32(encoding.NativeEndian.Uint32(b[unix.NLMSG_HDRLEN:])); code != 0 {
					return fmt.Errorf("netfilter: %w", unix.Errno(-code))
				}
				acks--
			}
			b = b[min(len(b), (size+3)&^3):]
		}
	}
	return nil
}

// message is a netlink message to netfilter: a header, the family, and attributes.
func message(kind, flags uint16, family byte, attrs ...[]byte) []byte {
	res := uint16(0)
	if kind == unix.NFNL_MSG_BATCH_BEGIN || kind == unix.NFNL_MSG_BATCH_END {
		res = unix.NFNL_SUBSYS_NFTABLES
	}
	body := encoding.BigEndian.AppendUint16([]byte{family, unix.NFNETLINK_V0}, res)
	for _, a := range attrs {
		body = append(body, a...)
	}
	b := encoding.NativeEndian.AppendUint32(nil, uint32(unix.NLMSG_HDRLEN+len(body)))
	b = encoding.NativeEndian.AppendUint16(b, kind)
	b = encoding.NativeEndian.AppendUint16(b, flags)
	b = append(b, make([]byte, 8)...) // sequence number and port: whoever has the socket
	return append(b, body...)
}

// attr is a netlink attribute, padded.
func attr(kind uint16, data ...[]byte) []byte {
	b := make([]byte, 4)
	for _, d := range data {
		b = append(b, d...)
	}
	encoding.NativeEndian.PutUint16(b, uint16(len(b)))
	encoding.NativeEndian.PutUint16(b[2:], kind)
	for len(b)%4 != 0 {
		b = append(b, 0)
	}
	return b
}
