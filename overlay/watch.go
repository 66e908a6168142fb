package overlay

import (
	"context"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/serve/control"
)

// Watch follows the changes of keys, see Node.Watch. It belongs to one goroutine.
type Watch struct{ events control.Watch }

// Watch begins to follow puts and deletes of keys that begin with a prefix. Each change that is acknowledged after
// Watch returned is seen at least once, also while shards move. Of several changes of one key in a short time, only the
// last may be seen. Keys of an ordered namespace are seen only if the prefix names it, as "jobs/" does.
// That a key expires is no change. The context bounds the beginning only, and Close ends the watch.
func (n *Node) Watch(ctx context.Context, spec client.WatchSpec) (*Watch, error) {
	w, err := n.calls.Watch(ctx, spec)
	if err != nil {
		return nil, err
	}
	return &Watch{w}, nil
}

// Next waits for the next event. After an error the watch has ended:
//
//	ErrLagging  it was not read for a minute while there was much to tell; another one can go on at Cursor
//	ErrClosed   it or the node was closed; another one can go on at Cursor
//	ErrLapsed   it, or its cursor, did not follow some shard for so long (Config.ReclaimAfter) that deletes there are
//	            forgotten, or its namespace has become ordered; begin anew, with a list of the keys
func (w *Watch) Next(ctx context.Context) (client.Event, error) { return w.events.Next(ctx) }

// Cursor returns the position after all events that Next returned. Another watch of the same prefix can go on there, at
// this peer or at another one. It may see some events again.
func (w *Watch) Cursor() string { return w.events.Cursor() }

// Close ends the watch.
func (w *Watch) Close() error { return w.events.Close() }
