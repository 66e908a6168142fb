package netns

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"
)

// Network is a set of network namespaces that stand for hosts: some on a public network, which is a bridge,
// some in offices behind routers that translate addresses.
type Network struct {
	t      *testing.T
	prefix string // of the names of the namespaces
	hosts  int    // on the public network
	made   int    // links
}

// networks counts the public networks of this process.
var networks atomic.Int64

// NewNetwork makes a public network without hosts. It skips the test where this machine does not allow it.
func NewNetwork(t *testing.T) *Network {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("network namespaces need root")
	}
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip("the tool ip (of iproute2) is not here")
	}
	sweep()
	m := &Network{t: t, prefix: fmt.Sprintf("chorus-%d-%d-", os.Getpid(), networks.Add(1))}
	m.try("netns", "add", m.prefix+"net")
	t.Cleanup(func() { _ = exec.Command("ip", "netns", "del", m.prefix+"net").Run() }) // it may be gone
	m.try("-n", m.prefix+"net", "link", "add", "bridge", "type", "bridge")
	m.IP("-n", m.prefix+"net", "link", "set", "bridge", "up")
	return m
}

// sweep removes the namespaces of test processes that were killed.
func sweep() {
	names, err := os.ReadDir("/run/netns")
	if err != nil {
		return
	}
	for _, name := range names {
		parts := strings.SplitN(name.Name(), "-", 3)
		if len(parts) != 3 || parts[0] != "chorus" {
			continue
		}
		pid, err := strconv.Atoi(parts[1])
		if err == nil && errors.Is(unix.Kill(pid, 0), unix.ESRCH) {
			_ = exec.Command("ip", "netns", "del", name.Name()).Run() // another test may have done it
		}
	}
}

// try runs ip; where it fails, this machine does not have what the test needs.
func (m *Network) try(args ...string) {
	m.t.Helper()
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		m.t.Skipf("this machine does not allow ip %s: %s", strings.Join(args, " "), strings.TrimSpace(string(out)))
	}
}

// IP runs the program ip, which has to succeed.
func (m *Network) IP(args ...string) {
	m.t.Helper()
	if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
		m.t.Fatalf("ip %s: %v: %s", strings.Join(args, " "), err, out)
	}
}

// Add makes a namespace and returns its name.
func (m *Network) Add(name string) string {
	m.t.Helper()
	ns := m.prefix + name
	m.IP("netns", "add", ns)
	m.t.Cleanup(func() { _ = exec.Command("ip", "netns", "del", ns).Run() }) // it may be gone
	m.IP("-n", ns, "link", "set", "lo", "up")
	return ns
}

// Link connects two namespaces by a cable, and returns the name of a's end. Without an address
// b's end belongs to the bridge.
func (m *Network) Link(a, addrA, b, addrB string) string {
	m.t.Helper()
	m.made++
	endA, endB := fmt.Sprintf("c%da", m.made), fmt.Sprintf("c%db", m.made)
	m.try("-n", a, "link", "add", endA, "type", "veth", "peer", "name", endB, "netns", b)
	m.IP("-n", a, "addr", "add", addrA, "dev", endA)
	m.IP("-n", a, "link", "set", endA, "up")
	if addrB != "" {
		m.IP("-n", b, "addr", "add", addrB, "dev", endB)
	} else {
		m.IP("-n", b, "link", "set", endB, "master", "bridge")
	}
	m.IP("-n", b, "link", "set", endB, "up")
	return endA
}

// Public adds a host to the public network.
func (m *Network) Public(name string) string {
	m.t.Helper()
	ns := m.Add(name)
	m.hosts++
	// Each is in a subnet of its own, as hosts on the internet are to each other.
	end := m.Link(ns, fmt.Sprintf("11.22.33.%d/32", m.hosts), m.prefix+"net", "")
	m.IP("-n", ns, "route", "add", "11.22.33.0/24", "dev", end)
	return ns
}

// Host adds a host with an address of the caller's choice, such as 10.0.0.1/24, to the bridge. It reaches the hosts of its subnet.
func (m *Network) Host(name, addr string) string {
	m.t.Helper()
	ns := m.Add(name)
	m.Link(ns, addr, m.prefix+"net", "")
	return ns
}

// Office adds a host at 192.168.SUBNET.2 behind a router of its own, which gives each connection a port
// of the router's public address: its own or, with random, one that nobody can foretell.
func (m *Network) Office(name string, subnet int, random bool) string {
	m.t.Helper()
	router := m.Public(name + "-nat")
	ns := m.Add(name)
	m.Link(ns, fmt.Sprintf("192.168.%d.2/24", subnet), router, fmt.Sprintf("192.168.%d.1/24", subnet))
	m.IP("-n", ns, "route", "add", "default", "via", fmt.Sprintf("192.168.%d.1", subnet))
	if err := Within(router, func() error { return masquerade(random) }); err != nil {
		m.t.Skipf("this machine translates no addresses: %v", err)
	}
	return ns
}

// Within runs f on a thread in a namespace. The thread ends with it.
func Within(ns string, f func() error) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // and never unlocked
		file, err := os.Open("/run/netns/" + ns)
		if err != nil {
			done <- err
			return
		}
		defer file.Close()
		if err := unix.Setns(int(file.Fd()), unix.CLONE_NEWNET); err != nil {
			done <- fmt.Errorf("enter %s: %w", ns, err)
			return
		}
		done <- f()
	}()
	return <-done
}
