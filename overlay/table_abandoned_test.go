package overlay

import (
	"context"
	"errors"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
)

// A peer dies while it makes the namespace of a new table ordered. The next append finishes that, without a person's help.
func TestAppendFinishesAbandonedTable(t *testing.T) { virtual(t, testAppendFinishesAbandonedTable) }

func testAppendFinishesAbandonedTable(t *testing.T) {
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

// A peer begins to watch the list of streams between the fence of their namespace and the decision that it is ordered.
// That watch would never show a change, so it ends. The same holds for the watches of users.
func TestWatchEndsWhenItsNamespaceBecomesOrdered(t *testing.T) {
	virtual(t, testWatchEndsWhenItsNamespaceBecomesOrdered)
}

func testWatchEndsWhenItsNamespaceBecomesOrdered(t *testing.T) {
	first, ctx := joinTest(t, nil, Config{Memory: NewMemory(), Shards: 4}), t.Context()
	second := joinTest(t, first, Config{Memory: NewMemory()})
	w, err := second.Watch(ctx, client.WatchSpec{Prefix: "jobs/"})
	wait.NoError(t, err)
	defer w.Close()
	_, err = first.ChangeNamespace(ctx, Namespace{Name: "jobs", Class: client.ClassOrdered}, "class")
	wait.NoError(t, err)

	ctx, cancel := context.WithTimeout(ctx, wait.Patience)
	defer cancel()
	if e, err := w.Next(ctx); !errors.Is(err, ErrLapsed) {
		t.Fatalf("the watch gave %+v, %v", e, err)
	}
}
