package overlay

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/chorus-net/chorus/bootstrap/pass"
	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/program"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// Program allows one command line to run at this peer, for the peers that it names. Its fields are the keys of a table
// [program.NAME] in config.toml, which docs/allowing.md explains. Unconfined stands for confine = false.
//
//	overlay.Program{
//		Name: "thumb", From: []string{"self", peerID},
//		Run:  []string{"ffmpeg", "-i", "{in}", "-vf", "scale={width}:-1", "-frames", "1", "{out}.jpg"},
//		Args: map[string]string{"width": "[0-9]{1,4}"}, Needs: "cores=2,memory=1GiB",
//	}
//
// The Program named "any" has no Run, and allows any command.
type Program = program.Entry

// ProgramLimits bound the Memory, Disk and Output of a task in bytes, its Processes and Time, and the Tasks of a warm worker.
// Zero means the default.
type ProgramLimits = program.Limits

// ProgramOffer says that peers run a program for one submitter.
type ProgramOffer = client.ProgramOffer

// Programs returns the programs that peers offer, and to whom.
func (n *Node) Programs(ctx context.Context) ([]ProgramOffer, error) {
	return n.control.Client().Programs(ctx)
}

// fromSelf stands for this peer in Program.From.
const fromSelf = "self"

// checkPrograms returns what is wrong with Config.Programs.
func (c Config) checkPrograms() error {
	if len(c.Programs) > 0 && !lent.Load() {
		return errors.New("config Programs: call overlay.Init first in main, so that the peer can start programs")
	}
	for _, p := range c.Programs {
		if err := p.Check(); err != nil {
			return fmt.Errorf("program %s: %w", p.Name, err)
		}
		for _, from := range p.From {
			if id, err := p2p.ParsePeerID(from); from != fromSelf && (err != nil || !p2p.HasKey(id)) {
				return fmt.Errorf("program %s: from (--allow-from): %q is neither self nor a whole peer ID, which peer id prints; a name does not count, since any peer can take it", p.Name, from)
			}
		}
	}
	return nil
}

// openPrograms prepares what Config.Programs allows.
func (n *Node) openPrograms() (err error) {
	cfg := program.Config{Ring: n.mesh.Ring.ID.String(), Slots: n.cfg.Workers, Disk: n.cfg.Scratch, Verify: verifyRequest, Revoked: n.isRevoked}
	if n.replica.InFolder() {
		cfg.Dir = n.mesh.Home.Path("programs")
	}
	if len(n.cfg.Programs) == 0 || n.cfg.Workers == 0 {
		if len(n.cfg.Programs) > 0 {
			n.mesh.Log.Warn("programs are allowed, but this peer runs no tasks", "fix", "leave --workers -1 out")
		}
		program.Clean(cfg.Dir)
		return nil
	}
	if n.cfg.Home != "" {
		cfg.Hide = []string{n.cfg.Home}
	}
	for _, p := range n.cfg.Programs {
		p.From = slices.Clone(p.From)
		for i, from := range p.From {
			id, _ := p2p.ParsePeerID(from) // validate has checked it; an ID has several spellings
			if from == fromSelf {
				id = n.mesh.Self.Peer
			}
			p.From[i] = p2p.FormatPeerID(id)
		}
		cfg.Entries = append(cfg.Entries, p)
		if p.Unconfined {
			n.mesh.Log.Warn("a program is not confined: it can read this peer's keys, and reach the network", "program", p.Name)
		}
	}
	if n.programs, err = program.New(cfg); err != nil {
		return mesh.Usage("%w", err)
	}
	for _, p := range n.programs.Problems() {
		n.mesh.Log.Warn("a program is not offered", "program", p.Entry, "why", p.What, "fix", p.Fix)
	}
	return nil
}

// verifyRequest checks the signature of a request for a program.
func verifyRequest(submitter string, data, signature []byte) error {
	id, err := p2p.ParsePeerID(submitter)
	if err != nil {
		return err
	}
	return p2p.Verify(id, program.Domain, data, signature)
}

// isRevoked reports whether the peer with an ID was excluded from the ring.
func (n *Node) isRevoked(peer string) bool {
	id, _ := p2p.ParsePeerID(peer) // an ID that does not parse has no key either
	key, err := pass.KeyOf(id)
	return err == nil && n.access.Revoked(key)
}
