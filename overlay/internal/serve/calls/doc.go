// Package calls carries out what programs ask of a peer: in its own process by the methods of overlay.Node, over the control
// socket, and over HTTP. There are two ways, and both implement control.Calls: a [Member] does the work with its own parts, and
// a [Guest] has members do it. Which one a peer is shows when it has read its pass, so a [Switch] stands before them.
package calls

import "github.com/chorus-net/chorus/overlay/internal/serve/control"

// Switch carries out calls by whatever Calls is set to. That changes only while the peer joins, before anybody can make a call.
type Switch struct{ control.Calls }
