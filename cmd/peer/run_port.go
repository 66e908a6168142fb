package main

import (
	"fmt"

	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/overlay/client"
)

// openPort begins to listen on a port that was reserved while the peer started. Starting can take seconds, and meanwhile it is
// better to refuse clients, which then go to another peer.
func openPort(flag string, p *port.Reserved) error {
	if err := p.Open(); err != nil {
		return &client.Error{Code: client.CodePortInUse, Message: fmt.Sprintf("--%s: %v", flag, err), Fix: "give each flag a port of its own, or stop the other program"}
	}
	return nil
}
