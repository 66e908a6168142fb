package overlay

import (
	"context"

	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/work/stream"
)

// Streams: queries that are asked of each window of a table that grows.
type (
	// StreamSpec says what a stream does, see Node.StartStream.
	StreamSpec = client.StreamSpec
	// StreamInfo is a stream of the ring.
	StreamInfo = client.StreamInfo
	// StreamNote tells how a stream is getting on.
	StreamNote = client.StreamNote
)

// StartStream adds a stream to the ring. Some peer that has the program peer-sql runs it, and another one when that dies. What
// is wrong with the query shows in Streams. The error is ErrConflict if there is a stream of the name.
//
// If Into has results, the stream continues after the last of their windows, and counts the windows again that were set aside. The query
// and its settings may differ from before. The error is ErrConflict if its table, its column of time or its windows differ.
func (n *Node) StartStream(ctx context.Context, s StreamSpec) (StreamInfo, error) {
	return n.streams.Start(ctx, s)
}

// Streams returns all streams of the ring, in the order of their names.
func (n *Node) Streams(ctx context.Context) ([]StreamInfo, error) {
	return n.streams.List(ctx)
}

// StopStream ends a stream. Its tables stay, and StartStream continues it. The error is ErrNotFound if there is no
// stream of the name.
func (n *Node) StopStream(ctx context.Context, name string) error {
	return n.streams.Stop(ctx, name)
}

// streamEngine returns what answers the queries of this peer's streams: peer-sql, unless a test has set another engine.
func (n *Node) streamEngine(ring stream.Ring) stream.Engine {
	if n.cfg.engine != nil {
		return n.cfg.engine
	}
	return stream.NewDuckDB(ring, n.cfg.SQL, func() string {
		if n.replica.InFolder() {
			return n.mesh.Home.Path("streams")
		}
		return ""
	})
}
