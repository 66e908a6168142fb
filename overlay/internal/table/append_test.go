package table

import (
	"context"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/tablefmt"
	"github.com/chorus-net/chorus/overlay/client"
)

// busy is a way to a memory in which another appender is always faster. It calls taken when the table's turn is taken.
type busy struct {
	mortal
	taken func()
}

func (b *busy) Txn(ctx context.Context, t client.Txn) (client.TxnResult, error) {
	b.m.mu.Lock()
	head := b.m.keys["t"+tablefmt.HeadKey]
	b.m.put("t"+tablefmt.HeadKey, head.Value)
	_, taken := b.m.keys["t"+tablefmt.TurnKey]
	b.m.mu.Unlock()
	if taken {
		b.taken()
	}
	return b.mortal.Txn(ctx, t)
}

// Who gives up an append leaves the turn to others.
func TestTurnIsLeft(t *testing.T) {
	m := &memory{keys: make(map[string]client.Record)}
	if _, err := peer(t, &mortal{m: m, calls: -1}).Append(t.Context(), client.AppendSpec{Table: "t", Events: [][]byte{[]byte("{}")}}); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	c := peer(t, &busy{mortal{m: m, calls: -1}, cancel})
	if _, err := c.Append(ctx, client.AppendSpec{Table: "t", Events: [][]byte{[]byte("{}")}}); err == nil {
		t.Fatal("an append that is always too late was done")
	}
	wait.Strict.Within(time.Minute).For(t, "the turn is free", func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		_, taken := m.keys["t"+tablefmt.TurnKey]
		return !taken
	})
}
