package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/netns"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// A token leads to a host on whose bridges many containers live, though it has room for six addresses: that of the
// network comes before those of the bridges, which mean nothing elsewhere.
func TestTokenOfHostWithBridges(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	m := netns.NewNetwork(t)
	host, other := m.Add("host"), m.Add("other")
	m.Link(host, "192.168.7.2/24", other, "192.168.7.3/24")
	m.IP("-n", host, "route", "add", "default", "via", "192.168.7.3")
	for i := range 5 {
		name := fmt.Sprintf("br-%d", i)
		m.IP("-n", host, "link", "add", name, "type", "bridge")
		m.IP("-n", host, "addr", "add", fmt.Sprintf("10.%d.0.1/16", i), "dev", name)
		m.IP("-n", host, "link", "set", name, "up")
	}
	ada, bob := shellAt(t, "ada", host), shellAt(t, "bob", other)
	ada.ok("init", "--ring", "choir")
	first := ada.start()
	if !strings.HasPrefix(first.addr, "/ip4/192.168.7.2/") {
		t.Errorf("the first address is %s", first.addr)
	}
	bob.start("--join", strings.TrimSpace(ada.ok("invite")))
}
