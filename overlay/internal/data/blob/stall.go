package blob

import (
	"context"
	"slices"
	"time"

	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
	"github.com/chorus-net/chorus/store"
)

const (
	// chunkTries is how often an upload tries to store a chunk that no quorum takes, and a download to read
	// one that no replica gives. Each try may take as long as an operation.
	chunkTries = 5
	// chunkPause is the pause between two tries.
	chunkPause = 200 * time.Millisecond
	// stallPause is that pause while a line may have stalled. The calls of a try that has failed may still wait for a
	// connection, and all that do are sent when the line is back.
	stallPause = 3 * time.Second
)

// tries counts the failures of one step of an upload or a download. The zero value has none.
//
// A transfer may take hours, so a line that stalls for a while must not end it. A failure does not count while a member of the
// shard may be behind such a line.
type tries struct {
	failed int
	first  time.Time // of the failures
}

// stalled reports whether the line to a member of c may have stalled, and is still worth waiting for.
func (t *tries) stalled(m *mesh.Peer, c store.Config) bool {
	if t.first.IsZero() {
		t.first = time.Now()
	}
	return time.Since(t.first) < p2p.StallTime && slices.ContainsFunc(c.Members(), func(v store.Voter) bool { return m.Host.Stalled(v.Peer) })
}

// again notes a failure at the members of c, and reports after a pause whether another try follows.
func (t *tries) again(ctx context.Context, m *mesh.Peer, c store.Config) bool {
	if t.stalled(m, c) {
		return mesh.Sleep(ctx, stallPause)
	}
	t.failed++
	return t.failed < chunkTries && mesh.Sleep(ctx, chunkPause)
}
