package report

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/store/mvcc"
	"github.com/chorus-net/chorus/store/mvcc/service"
)

// Clients returns a listener and a service that count the connections and the calls of the clients of a protocol, "etcd" or
// "zookeeper". A nil Meter returns l and s themselves.
func (m *Meter) Clients(protocol string, l net.Listener, s service.Service) (net.Listener, service.Service) {
	if m == nil {
		return l, s
	}
	return countingListener{l, m.connections.WithLabelValues(protocol)}, countingService{s, m.clients, protocol}
}

// ClientMemory has the metrics show the budget of the ports for clients. A nil Meter does nothing.
func (m *Meter) ClientMemory(b *port.Budget) {
	if m != nil {
		m.clientMemory.Store(b)
	}
}

func (m *Meter) registerClientMemory() {
	use := func() port.Use {
		if b := m.clientMemory.Load(); b != nil {
			return b.Use()
		}
		return port.Use{}
	}
	m.registry.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "chorus_client_memory_bytes", Help: "Memory for the large requests, answers and queued events of clients of etcd and ZooKeeper.",
		}, func() float64 { return float64(use().Bytes) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "chorus_client_memory_waiting", Help: "Calls of clients of etcd and ZooKeeper that wait for memory.",
		}, func() float64 { return float64(use().Waiting) }),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "chorus_client_stuck_total", Help: "Clients of etcd and ZooKeeper that were disconnected, since they were stuck while others needed their memory.",
		}, func() float64 { return float64(use().Cut) }),
	)
}

type countingListener struct {
	net.Listener
	open prometheus.Gauge
}

// Accept implements net.Listener.
func (l countingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.open.Inc()
	return &countedConn{c, sync.OnceFunc(l.open.Dec)}, nil
}

type countedConn struct {
	net.Conn
	closed func()
}

// Close implements net.Conn.
func (c *countedConn) Close() error {
	c.closed()
	return c.Conn.Close()
}

type countingService struct {
	service.Service
	times    *prometheus.HistogramVec
	protocol string
}

// Do implements service.Service.
func (s countingService) Do(ctx context.Context, c mvcc.Command) (mvcc.Result, error) {
	began := time.Now()
	r, err := s.Service.Do(ctx, c)
	if err == nil {
		s.count("change", began, r.Err)
	} else {
		s.count("change", began, err)
	}
	return r, err
}

// Range implements service.Service.
func (s countingService) Range(ctx context.Context, ns string, r mvcc.Range, serializable bool) (mvcc.RangeResult, error) {
	began := time.Now()
	page, err := s.Service.Range(ctx, ns, r, serializable)
	s.count("read", began, err)
	return page, err
}

// Renew implements service.Service.
func (s countingService) Renew(ctx context.Context, ns string, lease int64) (int64, error) {
	began := time.Now()
	ttl, err := s.Service.Renew(ctx, ns, lease)
	s.count("renew", began, err)
	return ttl, err
}

// count counts a call. The result is "refused" if the namespace has answered with an error, and "error" if it has not answered.
func (s countingService) count(op string, began time.Time, err error) {
	result := "error"
	switch {
	case err == nil:
		result = "ok"
	case mvcc.IsRefusal(err):
		result = "refused"
	}
	s.times.WithLabelValues(s.protocol, op, result).Observe(time.Since(began).Seconds())
}
