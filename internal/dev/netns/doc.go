// Package netns gives tests hosts of their own, as network namespaces of Linux.
//
// A Network has hosts on a bridge, and offices behind routers that translate addresses. Wires carries the packets between its hosts
// in the test's process, so that a test can delay, limit, drop and cut them:
//
//	w := netns.NewWires(t, 3)
//	cmd := exec.Command("ip", "netns", "exec", w.Host(0), "peer", "run")
//	w.Set(0, 1, netns.Wire{Loss: 1})
//
// Hosts may stand on sites. A packet crosses the uplink of its host, the line between the sites, and the way between the two hosts:
//
//	w.Place(1, 2) // host 2 is on site 1
//	w.Link(0, 1, netns.Wire{Delay: 50 * time.Millisecond, Rate: 100 * netns.Mbit})
//	w.Uplink(0, 4*netns.Mbit)
//	w.Cut(2)
//
// Both kinds of network need root and the program ip, and skip the test where these are missing.
// No packet leaves the namespaces.
package netns
