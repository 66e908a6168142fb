package zookeeper

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/mvcctest"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// stuck is a namespace whose status takes until proceed is closed. Its leases never expire.
type stuck struct {
	service.Service
	proceed  chan struct{}
	renewals atomic.Int64
	cutOff   atomic.Bool
}

func (s *stuck) Do(ctx context.Context, c mvcc.Command) (mvcc.Result, error) {
	if c.Txn != nil && len(c.Txn.Leases) > 0 {
		c.Txn.Leases[0].TTL = 3600
	}
	return s.Service.Do(ctx, c)
}

func (s *stuck) Status(ctx context.Context, ns string) (mvcc.Status, error) {
	select {
	case <-s.proceed:
	case <-ctx.Done():
	}
	return s.Service.Status(ctx, ns)
}

func (s *stuck) Renew(ctx context.Context, ns string, lease int64) (int64, error) {
	if s.cutOff.Load() {
		return 0, errors.New("no leader")
	}
	s.renewals.Add(1)
	return s.Service.Renew(ctx, ns, lease)
}

// Pings are answered and renew the session during a long request. They are not answered if the renewal fails.
func TestPingsPassLongRequest(t *testing.T) {
	local := mvcctest.New()
	t.Cleanup(func() { _ = local.Close() })
	ns := &stuck{Service: local, proceed: make(chan struct{})}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	s, err := Serve(l, Config{Service: ns, Namespace: "app"})
	check(t, err)
	t.Cleanup(func() { _ = s.Close() })
	r := dial(t, l.Addr().String())
	r.hello(0, 0, nil)
	var ping encoder
	ping.int(xidPing)
	ping.int(int32(opPing))
	want := func(xid int32) {
		t.Helper()
		d := decoder{b: r.receive()}
		if got, zxid, result := d.int(), d.long(), code(d.int()); got != xid || zxid == 0 || result != codeOK {
			t.Fatalf("answer to %d with zxid %d and code %d, want one to %d", got, zxid, result, xid)
		}
	}
	r.askOnly(opSync, func(e *encoder) { e.string("/") })
	r.send(ping.b)
	want(xidPing)

	c := s.feed.connections()[0]
	c.renewed.Add(-int64(maxTimeout))
	r.send(ping.b)
	if want(xidPing); ns.renewals.Load() == 0 {
		t.Error("a ping was answered without the renewal that was due")
	}
	close(ns.proceed)
	want(1000)

	ns.cutOff.Store(true)
	c.renewed.Add(-int64(maxTimeout))
	r.send(ping.b)
	if b, _ := io.ReadAll(r.in); len(b) > 0 {
		t.Errorf("a peer that cannot renew the session answers %x", b)
	}
}
