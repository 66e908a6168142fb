package zookeeper

import (
	"context"
	"io"
	"log/slog"
	"sync/atomic"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/chorus-net/chorus/internal/panics"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/mvcctest"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// buggy is a namespace whose next command or status panics once it is armed.
type buggy struct {
	service.Service
	armed *atomic.Bool
}

func (b buggy) fail() {
	if b.armed.Swap(false) {
		panic("boom")
	}
}

func (b buggy) Do(ctx context.Context, c mvcc.Command) (mvcc.Result, error) {
	b.fail()
	return b.Service.Do(ctx, c)
}

func (b buggy) Status(ctx context.Context, ns string) (mvcc.Status, error) {
	b.fail()
	return b.Service.Status(ctx, ns)
}

// A panic ends its own connection, which tells the client that the outcome is unknown. The session goes on.
func TestPanics(t *testing.T) {
	local := mvcctest.New()
	t.Cleanup(func() { _ = local.Close() })
	b, caught := buggy{local, new(atomic.Bool)}, panics.New(slog.New(slog.DiscardHandler))
	addr := start(t, 1, Config{Service: b, Panics: caught})[0]

	b.armed.Store(true)
	word := dial(t, addr)
	_, err := io.WriteString(word.net, "mntr")
	check(t, err)
	word.ended()

	c, _ := connect(t, addr)
	create(t, c, "/a", "", zk.FlagEphemeral)
	b.armed.Store(true)
	_, err = c.Create("/b", nil, 0, all)
	refused(t, err, zk.ErrConnectionClosed)
	if caught.Count() != 2 {
		t.Errorf("%d panics, want 2", caught.Count())
	}
	r := dial(t, addr)
	r.hello(0, 0, nil)
	check(t, r.read(opExists, "/a", false))
}
