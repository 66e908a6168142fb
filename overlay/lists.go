package overlay

import (
	"context"

	"github.com/chorus-net/chorus/overlay/client"
)

// The types of lists are the client's.
type (
	// ListSpec describes a job with one task for each line, file or key.
	ListSpec = client.ListSpec
	// ListRun is a list that is under way.
	ListRun = client.ListRun
)

// StartList starts a task for each line, file or key, which runs a program, a function or a module. It returns once the job is under
// way. This process reads the files while the caller ranges over the results. See [client.Client.StartList].
func (n *Node) StartList(ctx context.Context, spec ListSpec) (*ListRun, error) {
	return n.control.Client().StartList(ctx, spec)
}

// FollowList returns the results of a durable list, at any node of the ring, for a week. See [client.Client.FollowList].
func (n *Node) FollowList(ctx context.Context, job string, spec ListSpec) (*ListRun, error) {
	return n.control.Client().FollowList(ctx, job, spec)
}
