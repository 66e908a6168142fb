package report

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
)

// stateCollector gives Prometheus what this peer has of each kind of state, and how its logs are. No label has the name of a
// namespace, a table or a stream, so the number of series is fixed.
type stateCollector struct{ reporter *Reporter }

var _ prometheus.Collector = stateCollector{}

var (
	itemsDesc    = prometheus.NewDesc("chorus_state_items", "Plain keys, ordered namespaces, tables and streams of which this peer has a replica.", []string{"kind"}, nil)
	bytesDesc    = prometheus.NewDesc("chorus_state_bytes", "Size of their keys and values. Tables and streams are a part of the ordered namespaces.", []string{"kind"}, nil)
	eventsDesc   = prometheus.NewDesc("chorus_state_events", "Events that were ever appended to these tables, and read by these streams.", []string{"kind"}, nil)
	failingDesc  = prometheus.NewDesc("chorus_state_failing", "Of these tables and streams, those that are damaged or stuck.", []string{"kind"}, nil)
	lateDesc     = prometheus.NewDesc("chorus_stream_late_events", "Events that these streams have put into their tables of late events.", nil, nil)
	asideDesc    = prometheus.NewDesc("chorus_stream_failed_windows", "Windows that these streams have set aside, and not counted since.", nil, nil)
	blockedDesc  = prometheus.NewDesc("chorus_store_unavailable_shards", "Shards of this peer whose majority of replicas is away.", nil, nil)
	lostDesc     = prometheus.NewDesc("chorus_store_unavailable_keys", "Keys that this peer holds in these shards. They can be neither read nor written.", nil, nil)
	refusesDesc  = prometheus.NewDesc("chorus_store_refuses_keys", "1 if this peer refuses new keys, since its disk or its quota is full, or its disk fails.", nil, nil)
	replicasDesc = prometheus.NewDesc("chorus_ordered_replicas", "This peer's replicas of the logs of ordered namespaces, by their state.", []string{"state"}, nil)
	leadsDesc    = prometheus.NewDesc("chorus_ordered_leads", "Logs with ordered namespaces that this peer leads.", nil, nil)
	changesDesc  = prometheus.NewDesc("chorus_ordered_leader_changes_total", "Times that a log of this peer got another leader.", nil, nil)
	copiesDesc   = prometheus.NewDesc("chorus_ordered_copies_total", "Times that this peer began to copy the state of a log from another replica.", nil, nil)
	comparedDesc = prometheus.NewDesc("chorus_ordered_comparisons_total", "Times that a replica of this peer has compared its state with the other replicas.", nil, nil)
	differedDesc = prometheus.NewDesc("chorus_ordered_differences_total", "Times that the state of a replica of this peer differed from that of the majority.", nil, nil)
	entriesDesc  = prometheus.NewDesc("chorus_ordered_entries", "Entries that the logs of this peer have applied since they were made.", nil, nil)
)

// replicaStates are the values of the label of chorus_ordered_replicas.
var replicaStates = map[wire.ReplicaState]string{
	wire.ReplicaWhole: "whole", wire.ReplicaUnused: "unused", wire.ReplicaBehind: "behind", wire.ReplicaCopying: "copying",
	wire.ReplicaPaused: "paused", wire.ReplicaLeaderless: "leaderless", wire.ReplicaDamaged: "damaged",
	wire.ReplicaDiffers: "differs", wire.ReplicaDisputed: "disputed",
}

// Describe implements prometheus.Collector.
func (stateCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		itemsDesc, bytesDesc, eventsDesc, failingDesc, blockedDesc, lostDesc, refusesDesc, replicasDesc, leadsDesc, changesDesc, copiesDesc, entriesDesc,
		lateDesc, asideDesc, comparedDesc, differedDesc,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c stateCollector) Collect(ch chan<- prometheus.Metric) {
	rp := c.reporter
	if rp.mesh.AsGuest {
		return // it keeps nothing
	}
	c.collectLogs(ch) // first, since it begins the logs that nobody has used since the start
	for kind, h := range rp.holdings() {
		failing := 0
		for _, p := range h.problems {
			if p.State == client.CheckFail {
				failing++
			}
		}
		ch <- gaugeOf(itemsDesc, h.items, kind)
		ch <- gaugeOf(bytesDesc, h.bytes, kind)
		ch <- gaugeOf(eventsDesc, h.events, kind)
		ch <- gaugeOf(failingDesc, failing, kind)
		if kind == KindStreams {
			ch <- gaugeOf(lateDesc, h.late)
			ch <- gaugeOf(asideDesc, h.failed)
		}
	}
	var away client.Unavailable
	if u := rp.placement.Unavailable(rp.shardsHere()); u != nil {
		away = *u
	}
	ch <- gaugeOf(blockedDesc, away.Shards)
	ch <- gaugeOf(lostDesc, away.Keys)
	refuses := 0
	if rp.refusal() != "" {
		refuses = 1
	}
	ch <- gaugeOf(refusesDesc, refuses)
}

func (c stateCollector) collectLogs(ch chan<- prometheus.Metric) {
	rp := c.reporter
	var entries, leads, changes, copies, compared, differed uint64
	states := make(map[wire.ReplicaState]int)
	for _, r := range rp.examineLogs(rp.mesh.Ctx) {
		states[r.State]++
		entries += r.Index
	}
	for state, name := range replicaStates {
		ch <- gaugeOf(replicasDesc, states[state], name)
	}
	for _, g := range rp.logs.Glance() {
		changes, copies = changes+g.LeaderChanges, copies+g.Copies
		compared, differed = compared+g.Comparisons, differed+g.Differences
		if g.Used && g.Leader == rp.mesh.Self.Peer {
			leads++
		}
	}
	ch <- gaugeOf(entriesDesc, entries)
	ch <- gaugeOf(leadsDesc, leads)
	ch <- prometheus.MustNewConstMetric(changesDesc, prometheus.CounterValue, float64(changes))
	ch <- prometheus.MustNewConstMetric(copiesDesc, prometheus.CounterValue, float64(copies))
	ch <- prometheus.MustNewConstMetric(comparedDesc, prometheus.CounterValue, float64(compared))
	ch <- prometheus.MustNewConstMetric(differedDesc, prometheus.CounterValue, float64(differed))
}

func gaugeOf[V int | int64 | uint64](d *prometheus.Desc, value V, labels ...string) prometheus.Metric {
	return prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value), labels...)
}
