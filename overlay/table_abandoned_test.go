package overlay

import (
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/internal/kv"
)

// A peer dies while it makes the namespace of a new table ordered. The next append finishes that, without a person's help.
func TestAppendFinishesAbandonedTable(t *testing.T) {
	t.Parallel()
	n, ctx := joinTest(t, nil, Config{Memory: NewMemory(), Shards: 4}), t.Context()
	at, err := n.replica.Clock.Next(ctx)
	wait.NoError(t, err)
	_, _, err = n.kv.Settings.DecideReplicas(ctx, "clicks", kv.ReplicaCount{}, kv.ReplicaCountJSON{WantOrdered: true, At: at})
	wait.NoError(t, err)
	wait.NoError(t, n.kv.FenceOff(ctx, "clicks", at))

	_, err = n.Append(ctx, AppendSpec{Table: "clicks", Events: events("a", 0, 3)})
	wait.NoError(t, err)
	if got := readAll(t, n, "clicks", 0); len(got) != 3 {
		t.Errorf("the table has %v", got)
	}
}
