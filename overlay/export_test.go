package overlay

import (
	"context"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/serve/control"
)

// RunMapReduce runs a MapReduce whose files the test reads itself, as clients do.
func RunMapReduce(ctx context.Context, n *Node, spec client.MapReduceSpec) (control.MapReduceRun, error) {
	return n.calls.MapReduce(ctx, spec)
}
