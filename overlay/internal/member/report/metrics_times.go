package report

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/times"
	"github.com/chorus-net/chorus/overlay/internal/mesh"
)

// timeCollector gives Prometheus how long the stages of this peer's work take, and what has labels or may be unknown.
type timeCollector struct{ reporter *Reporter }

var _ prometheus.Collector = timeCollector{}

// bounds are the ends of the buckets that Prometheus gets, in powers of four: from 64 us to a minute.
var bounds = []time.Duration{
	64 * time.Microsecond, 256 * time.Microsecond, 1024 * time.Microsecond, 4096 * time.Microsecond, 16384 * time.Microsecond,
	65536 * time.Microsecond, 262144 * time.Microsecond, 1048576 * time.Microsecond, 4194304 * time.Microsecond, 16777216 * time.Microsecond, 67108864 * time.Microsecond,
}

var (
	stageDesc   = prometheus.NewDesc("chorus_stage_seconds", "Times of the stages of this peer's work, see peer times --help.", []string{"stage"}, nil)
	answerDesc  = prometheus.NewDesc("chorus_answer_seconds", "Median time until another peer answered a put or get, in the last 15 minutes.", []string{"peer"}, nil)
	freeDesc    = prometheus.NewDesc("chorus_disk_free_bytes", "Free space on the disk that has the peer's home.", nil, nil)
	quotaDesc   = prometheus.NewDesc("chorus_store_quota_bytes", "How much the peer may store. Missing: as much as the disk has.", nil, nil)
	shortDesc   = prometheus.NewDesc("chorus_store_short_of_room", "1 if the peer is short of room and takes no further shards, 2 if it also cannot give enough away, else 0.", nil, nil)
	givingDesc  = prometheus.NewDesc("chorus_store_giving_shards", "Shards that the peer is giving to others because it is short of room.", nil, nil)
	weightDesc  = prometheus.NewDesc("chorus_ring_weight", "The peer's share of the keys, in percent of an ordinary peer's. 0 while it leaves.", nil, nil)
	passDesc    = prometheus.NewDesc("chorus_pass_expires_timestamp_seconds", "When the peer's pass to its closed ring ends. Missing: never, or the ring is open.", nil, nil)
	versionDesc = prometheus.NewDesc("chorus_version_info", "The release that the peer runs.", []string{"version"}, nil)
)

// Describe implements prometheus.Collector.
func (timeCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{stageDesc, answerDesc, freeDesc, quotaDesc, shortDesc, givingDesc, weightDesc, passDesc, versionDesc} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c timeCollector) Collect(ch chan<- prometheus.Metric) {
	rp := c.reporter
	gauge := func(d *prometheus.Desc, value float64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
	}
	gauge(versionDesc, 1, Version())
	if rp.mesh.AsGuest {
		return // it has no other parts
	}
	for stage := range times.Stages {
		sum := rp.mesh.Times.Total(stage)
		below := make(map[float64]uint64, len(bounds))
		for _, end := range bounds {
			below[end.Seconds()] = sum.Below(end)
		}
		ch <- prometheus.MustNewConstHistogram(stageDesc, sum.Count, sum.Sum.Seconds(), below, stage.String())
	}
	for id, sum := range rp.mesh.Times.Peers() {
		gauge(answerDesc, sum.Quantile(0.5).Seconds(), mesh.ShortID(rp.mesh.FormatID(chord.PeerID(id))))
	}
	if free, known := rp.replica.Disk.Free(); known {
		gauge(freeDesc, float64(free))
	}
	if quota := rp.replica.Policy.Quota; quota > 0 {
		gauge(quotaDesc, float64(quota))
	}
	room := rp.placement.Room()
	gauge(shortDesc, shortage(room))
	gauge(givingDesc, float64(room.Giving))
	if self, ok := rp.mesh.View().Peer(rp.mesh.Self.Peer); ok {
		gauge(weightDesc, float64(self.Weight))
	}
	if rp.access.IsClosed() {
		if _, end := rp.access.Right(); !end.IsZero() {
			gauge(passDesc, float64(end.Unix()))
		}
	}
}
