// Package netns gives tests hosts of their own, as network namespaces of Linux.
//
// A Network has hosts on a bridge, and offices behind routers that translate addresses. Wires carries the packets between its hosts
// in the test's process, so that a test can delay, limit, drop and cut them:
//
//	w := netns.NewWires(t, 3)
//	cmd := exec.Command("ip", "netns", "exec", w.Host(0), "peer", "run")
//	w.Set(0, 1, netns.Wire{Loss: 1})
//
// Both need root and the program ip, and skip the test where these are missing. No packet leaves the namespaces.
package netns
