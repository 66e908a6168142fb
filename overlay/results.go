package overlay

import (
	"context"
	"iter"

	"github.com/chorus-net/chorus/overlay/client"
)

// WaitWell returns when all is well and this peer may be stopped, as before a restart; or when only more peers, or
// such that have stayed for longer, would make the second true, with Health.NeedsPeers. Each time it looked it calls
// look, unless that is nil.
func (n *Node) WaitWell(ctx context.Context, look func(client.Health)) (client.Health, error) {
	return client.WaitWell(ctx, n.Health, look)
}

// Results returns the results of a job as its tasks end, with those of the tasks that ended
// before. Beside the result of a task that failed is its error, see [client.TaskResult.Err], and the
// next one follows. An error that ends them comes with a TaskResult whose Index is -1: the context
// has ended, or the node was closed.
func (n *Node) Results(ctx context.Context, job string) iter.Seq2[client.TaskResult, error] {
	return client.Results(ctx, client.ResultsQuery{ID: job}, n.calls.ResultsPart)
}

// ResultsInOrder is [Node.Results] in the order of the inputs: each result waits for those before
// it.
func (n *Node) ResultsInOrder(ctx context.Context, job string) iter.Seq2[client.TaskResult, error] {
	return client.Results(ctx, client.ResultsQuery{ID: job, InOrder: true}, n.calls.ResultsPart)
}

// Logs returns what the tasks of a job have written to their logs, and the errors of their attempts: see [client.Client.Logs].
func (n *Node) Logs(ctx context.Context, q client.LogQuery) iter.Seq2[client.LogEntry, error] {
	return n.control.Client().Logs(ctx, q)
}
