package guest

import (
	"context"

	"github.com/chorus-net/chorus/overlay/client"
)

// MapReduce has a member run a MapReduce. The files are read here. If that member is lost, the run fails.
func (g *Guest) MapReduce(ctx context.Context, spec client.MapReduceSpec) (*client.MapReduceRun, error) {
	member, err := g.OneMember(ctx)
	if err != nil {
		return nil, err
	}
	return client.New(member).MapReduce(ctx, spec)
}

// OneMember returns a connection to a member that answers, for calls that must all go to the same one.
func (g *Guest) OneMember(ctx context.Context) (client.Conn, error) {
	seek, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()
	c, err := g.pick(seek, nil)
	if err != nil {
		return nil, err
	}
	return oneMember{anyMember{g}, c, false}, nil
}
