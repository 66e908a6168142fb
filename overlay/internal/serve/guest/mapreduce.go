package guest

import (
	"context"

	"github.com/chorus-net/chorus/overlay/client"
)

// MapReduce has a member run a MapReduce. The files are read here. If that member is lost, the run fails.
func (g *Guest) MapReduce(ctx context.Context, spec client.MapReduceSpec) (*client.MapReduceRun, error) {
	seek, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	c, err := g.pick(seek, nil)
	if err != nil {
		return nil, err
	}
	return g.at(c.id, false).MapReduce(ctx, spec)
}
