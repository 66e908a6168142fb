package bench

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/chorus-net/chorus/netsim/cluster"
	"github.com/chorus-net/chorus/overlay/client"
)

// patience is how long a new ring has until its peers agree, and until its replicas are in place.
const patience = 3 * time.Minute

// Values of the field "via" of the documents. They say how the operations reached the peer.
const (
	ViaProcess = "process" // by function calls, to a peer in this process
	ViaSocket  = "socket"  // over the control socket, to the running peer
)

// WithRing starts a ring, calls f once its peers agree, and closes the ring.
func WithRing(ctx context.Context, s cluster.Settings, f func(ring *cluster.Cluster) error) (err error) {
	ring, err := cluster.Start(ctx, s)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, ring.Close()) }()
	agreed, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if err := ring.Agree(agreed); err != nil {
		return err
	}
	return f(ring)
}

// Report tells people who wait what is being measured now.
type Report func(format string, args ...any)

// submitter is the peer to which jobs are submitted: one in this process, or the running one.
type submitter interface {
	Submit(ctx context.Context, spec client.JobSpec) (string, error)
	Wait(ctx context.Context, id string) (client.Job, error)
}

// micros returns a duration in microseconds.
func micros(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1000 }

// median returns the middle one of some times, 0 if there are none.
func median(times []time.Duration) time.Duration {
	if len(times) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(times))[len(times)/2]
}
