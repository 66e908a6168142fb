package overlay

import (
	"context"
	"iter"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/overlay/client"
)

// Query answers an SQL query about files of this process and tables of the ring, and yields its rows as [sql.Query] does. All peers that have the
// engine take part if the files are large, and the query can be distributed.
//
//	type total struct{ Region string; Total float64 }
//	q := sql.Question{SQL: "select region, sum(amount) as total from 'sales/*.csv' group by region"}
//	for row, err := range overlay.Query[total](ctx, node, q) {
func Query[T any](ctx context.Context, n *Node, q sql.Question) iter.Seq2[T, error] {
	if q.Peers == nil {
		q.Peers = func(ctx context.Context, p sql.Parts) ([]string, error) {
			return client.AnswerParts(ctx, client.QuestionParts(p), nil, func(ctx context.Context, spec client.MapReduceSpec) (client.PartsRun, error) {
				return n.calls.MapReduce(ctx, spec)
			})
		}
	}
	if q.Tables == nil {
		q.Tables = func(ctx context.Context, name, folder string) ([]string, error) {
			return client.SaveTable(ctx, n, name, folder)
		}
		q.Events = func(ctx context.Context, name, cache string) (int64, []string, error) {
			return client.CacheEvents(ctx, n, name, cache)
		}
	}
	return sql.Query[T](ctx, q)
}
