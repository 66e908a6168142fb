package overlay

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chorus-net/chorus/overlay/client"
)

// goneTimeout is how long Close waits for the disk of a peer that was killed to let go of its files.
const goneTimeout = 8 * time.Second

// Close stops the peer, which stays a member of its ring and keeps its data for the next start. Tasks of other peers go
// back to them. It takes 10 s at most, and may be called repeatedly.
func (n *Node) Close() error {
	n.end.Do(func() { n.endErr = n.shut() })
	n.replica.WaitClosed(goneTimeout)
	return n.endErr
}

// shut closes the parts from the top down. Each of these calls is safe for a part that was never opened.
func (n *Node) shut() error {
	// These hand work over to other peers, so the peer still answers.
	n.stream.Close()
	n.job.Drain()
	n.ordered.Resign()

	n.mesh.StopServing()
	n.mesh.Cancel()
	if err := errors.Join(n.control.Close(), n.mesh.CloseHost(), n.stopParts(), n.replica.Close(), n.mesh.Close()); err != nil {
		return fmt.Errorf("stop peer: %w", err)
	}
	return nil
}

// stopParts ends the loops, the workers and all goroutines of the node, and then removes the files that those have used.
func (n *Node) stopParts() error {
	ringErr, jobErr := n.ring.Close(), n.job.Stop()
	n.mesh.Wait()
	n.job.Close()
	return errors.Join(ringErr, jobErr, n.programs.Close(), n.blocks.Close())
}

// Kill ends the peer as the death of its process would, for simulations: sockets are closed, goroutines end, and
// nothing is flushed or announced. The home can be used again afterwards.
func (n *Node) Kill() {
	n.end.Do(func() {
		n.mesh.StopServing()
		n.replica.Kill()
		n.mesh.Cancel()
		n.mesh.KillHost()
		n.control.Kill()
		n.endErr = errors.Join(n.stopParts(), n.mesh.Close())
	})
}

// Leave hands everything that the peer keeps over to others, leaves the ring for good, and stops. Jobs that were
// submitted here end with it, unless they are durable.
//
// If there is nobody to hand over to, the error is ErrLastPeer. It has the code client.CodeQuorumLost if nobody takes
// the writes of level Sloppy that the peer keeps for others, and client.CodeDiskFull if writes would then depend on
// a full peer. After an error the peer goes on as a member. A later Join
// in the same home joins the ring again if Config.Peers tells where it is, and else fails.
func (n *Node) Leave(ctx context.Context) error {
	if _, err := n.leave.HandOver(ctx, false); err != nil {
		return err
	}
	return n.Close()
}

// halt closes the peer for one of its own goroutines, which Close waits for.
func (n *Node) halt() {
	go func() {
		if err := n.Close(); err != nil {
			n.mesh.Log.Error("close", "err", err)
		}
	}()
}

// stopIfStuck stops the peer if a panic has left a lock held. Its ring then goes on without it, and a service manager can
// start it again.
func (n *Node) stopIfStuck(ctx context.Context) {
	if n.mesh.Panics.Watch(ctx) == nil {
		return
	}
	n.stuck.Store(true)
	// Close may wait for that lock too, so Done must not depend on it.
	n.mesh.StopServing()
	n.mesh.Cancel()
	n.halt()
}

// leaveAndClose is Leave for a client, whose handler Close waits for. It refuses to leave jobs behind, unless it is
// forced.
func (n *Node) leaveAndClose(ctx context.Context, spec client.LeaveSpec) (client.Left, error) {
	left, err := n.leave.Leave(ctx, spec)
	if err == nil {
		n.halt()
	}
	return left, err
}
