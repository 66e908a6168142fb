package overlay

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// handOvers is a log that counts how often its peer begins to hand the lead of a Raft log over.
type handOvers struct{ count atomic.Int64 }

func (h *handOvers) Enabled(context.Context, slog.Level) bool { return true }
func (h *handOvers) WithAttrs([]slog.Attr) slog.Handler       { return h }
func (h *handOvers) WithGroup(string) slog.Handler            { return h }

func (h *handOvers) Handle(_ context.Context, r slog.Record) error {
	if r.Message == "handing over the lead of a log" {
		h.count.Add(1)
	}
	return nil
}

// A leader hands over before its peer stops or leaves, and the others go on.
func TestOrderedLeaderResigns(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*Node, context.Context) error{
		"stops":  func(n *Node, _ context.Context) error { return n.Close() },
		"leaves": (*Node).Leave,
	} {
		bubble.Sub(t, name, func(t *testing.T) {
			ctx := t.Context()
			logs := make([]handOvers, 4)
			nodes := ringWith(t, len(logs), func(i int) Config { return Config{Logger: slog.New(&logs[i])} })
			if _, err := nodes[0].ChangeNamespace(ctx, Namespace{Name: "bank", Class: client.ClassOrdered}, "class"); err != nil {
				t.Fatal(err)
			}
			if _, err := nodes[0].WaitWell(ctx, nil); err != nil {
				t.Fatal(err)
			}
			r, err := nodes[0].Put(ctx, "bank/ada", []byte("1"))
			if err != nil {
				t.Fatal(err)
			}
			leader := slices.IndexFunc(nodes, func(n *Node) bool { return n.ID() == r.Acks[0].Peer })
			id := valueOf(nodes[0].kv.OrderedShard(ctx, "bank"))(t)
			before := logs[leader].count.Load()
			if err := end(nodes[leader], ctx); err != nil {
				t.Fatal(err)
			}
			if logs[leader].count.Load() == before {
				t.Error("the leader went without handing over")
			}
			others := slices.Delete(nodes, leader, leader+1)
			wait.Until(t, "another member leads, although nobody calls", func() error {
				if !slices.ContainsFunc(others, func(n *Node) bool { return leads(n, id) }) {
					return errors.New("none does")
				}
				return nil
			})
			if got, err := others[0].Get(ctx, "bank/ada"); err != nil || string(got.Value) != "1" {
				t.Errorf("%q, %v", got.Value, err)
			}
		})
	}
}
