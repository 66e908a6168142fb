package report

import (
	"slices"

	"github.com/chorus-net/chorus/overlay/client"
)

// here returns the check with a remedy that is carried out at the peer that has made the check. command is the one in its fix, or "".
func here(c client.Check, command string) client.Check {
	c.Remedy = &client.Remedy{Here: true, Command: command}
	return c
}

// atPeers returns the check with a remedy that is carried out at the peers that the check is about.
func atPeers(c client.Check, command string) client.Check {
	c.Remedy = &client.Remedy{At: slices.Clone(c.Peers), Command: command}
	return c
}

// nameRemedies completes the remedies that concern this peer: by its name, or by Here.
func (rp *Reporter) nameRemedies(checks []client.Check) {
	self := rp.mesh.DisplayName(rp.mesh.Self.Peer)
	for _, c := range checks {
		switch r := c.Remedy; {
		case r == nil:
		case r.Here && !slices.Contains(r.At, self):
			r.At = slices.Insert(r.At, 0, self)
		case slices.Contains(r.At, self) && len(rp.namesakes()) == 0:
			r.Here = true
		}
	}
}

// addPlace adds a peer to those at which the remedy of a check is carried out, if the check has one.
func addPlace(c client.Check, peer string) {
	if c.Remedy != nil {
		c.Remedy.At = append(c.Remedy.At, peer)
	}
}
