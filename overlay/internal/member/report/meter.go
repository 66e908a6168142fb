package report

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chorus-net/chorus/internal/p2p"
	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/overlay/client"
)

// Meter keeps those metrics that must be counted as things happen. All others are read when somebody asks.
// A nil Meter counts nothing.
type Meter struct {
	registry    *prometheus.Registry     // metrics of libp2p, and our own
	kad         prometheus.Gatherer      // metrics of Kademlia
	operations  *prometheus.HistogramVec // duration of puts, deletes, gets and transactions
	clients     *prometheus.HistogramVec // duration of what clients of etcd and ZooKeeper have asked for
	connections *prometheus.GaugeVec     // of these clients
	backups     *prometheus.CounterVec   // backups and restores that have ended
	backedUp    prometheus.Gauge         // when the last backup succeeded

	clientMemory atomic.Pointer[port.Budget] // nil until a port for clients is open
}

// NewMeter returns a Meter. It must be made before the host, since libp2p registers its metrics with it.
func NewMeter() (*Meter, error) {
	kad, err := p2p.KadMetrics()
	if err != nil {
		return nil, err
	}
	m := &Meter{registry: prometheus.NewRegistry(), kad: kad}
	buckets := []float64{.0001, .00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5}
	m.operations = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "chorus_store_operation_seconds",
		Help:    "Puts, deletes, gets and transactions that this peer coordinated, by how they ended.",
		Buckets: buckets,
	}, []string{"op", "result"})
	m.clients = prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "chorus_client_operation_seconds",
		Help:    "Reads, changes and renewals of leases that this peer carried out for clients of etcd and ZooKeeper, by how they ended.",
		Buckets: buckets,
	}, []string{"protocol", "op", "result"})
	m.connections = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "chorus_client_connections", Help: "Open connections of clients of etcd and ZooKeeper.",
	}, []string{"protocol"})
	m.backups = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "chorus_backup_runs_total", Help: "Backups and restores at this peer, by how they ended. One whose command died counts as an error.",
	}, []string{"op", "result"})
	for _, op := range []string{"backup", "restore"} { // an alert sees no increase in a series that begins at 1
		m.backups.WithLabelValues(op, "ok")
		m.backups.WithLabelValues(op, "error")
	}
	m.backedUp = prometheus.NewGauge(prometheus.GaugeOpts{
		Name: "chorus_backup_success_timestamp_seconds", Help: "When the last backup at this peer succeeded. 0: none has since the peer was started.",
	})
	m.registry.MustRegister(m.operations, m.clients, m.connections, m.backups, m.backedUp)
	m.registerClientMemory()
	return m, nil
}

// Registerer returns the registry for the metrics of libp2p, nil for a nil Meter.
func (m *Meter) Registerer() prometheus.Registerer {
	if m == nil {
		return nil
	}
	return m.registry
}

// Begin returns the time at which an operation begins. End needs it.
func (m *Meter) Begin() time.Time {
	if m == nil {
		return time.Time{}
	}
	return time.Now()
}

// End counts an operation that has ended with the error *err.
func (m *Meter) End(op string, began time.Time, err *error) {
	if m == nil {
		return
	}
	result := "ok"
	switch {
	case errors.Is(*err, client.ErrNotFound):
		result = "not_found"
	case *err != nil:
		result = "error"
	}
	m.operations.WithLabelValues(op, result).Observe(time.Since(began).Seconds())
}

// CountBackup counts a "backup" or a "restore" that has ended, if metrics are on.
func (rp *Reporter) CountBackup(op string, succeeded bool) {
	if rp.Meter == nil {
		return
	}
	if !succeeded {
		rp.Meter.backups.WithLabelValues(op, "error").Inc()
		return
	}
	rp.Meter.backups.WithLabelValues(op, "ok").Inc()
	if op == "backup" {
		rp.Meter.backedUp.SetToCurrentTime()
	}
}
