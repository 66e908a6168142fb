package report

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/compute/wasm"
	"github.com/chorus-net/chorus/compute/worker"
	"github.com/chorus-net/chorus/internal/panics"
	"github.com/chorus-net/chorus/internal/rpc"
	"github.com/chorus-net/chorus/overlay/internal/data/table"
	"github.com/chorus-net/chorus/overlay/internal/member/ring"
	"github.com/chorus-net/chorus/overlay/internal/work/list"
	"github.com/chorus-net/chorus/store/disk"
)

// Metrics implements Node.Metrics.
func (rp *Reporter) Metrics() http.Handler {
	own := prometheus.NewRegistry()
	own.MustRegister(figureCollector{rp}, timeCollector{rp}, stateCollector{rp}, datasetCollector{rp}, zoneCollector{rp}, resourceCollector{rp}, scrubCollector{rp})
	own.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	sources := prometheus.Gatherers{own}
	if rp.Meter != nil {
		sources = append(sources, rp.Meter.registry, rp.Meter.kad)
	}
	return rp.mesh.Panics.Handler("metrics", promhttp.HandlerFor(sources, promhttp.HandlerOpts{ErrorLog: collectorPanics{rp.mesh.Panics}}))
}

// collectorPanics reports the panics of collectors. Prometheus recovers them itself, and returns them as errors that hold the stack.
type collectorPanics struct{ *panics.Reporter }

// Println implements promhttp.Logger.
func (c collectorPanics) Println(v ...any) {
	if text := fmt.Sprintln(v...); strings.Contains(text, "panic recovered") {
		c.Report("metrics", text)
	}
}

// figures are the current counters and sizes of all parts of a peer.
type figures struct {
	peers, agree, of, table int
	server, inviter         int // 1 if this peer is one
	keys, underReplicated   int
	hints                   int // writes that are kept for peers out of reach
	waiting, blockers       int // records of deleted keys that no horizon settled, and the peers for which they wait
	ring                    chord.Stats
	back                    [ring.FoundByCount]uint64
	held                    disk.Counts
	repaired, repairMeta    uint64 // records pulled from other replicas, and the bytes that it took to find them
	reclaimed               uint64 // records of deleted and expired keys that were removed
	forged                  uint64 // records that were refused since their signature is wrong
	tasks                   compute.Stats
	ringFull, tasksFull     uint64 // messages that were lost since an inbox was full
	funcs                   worker.Stats
	modules                 wasm.Stats
	programs                list.Stats
	calls                   rpc.Stats
	tables                  table.Stats
	panics                  int
}

// gatherTime bounds the time to read the figures.
const gatherTime = 2 * time.Second

// figures reads the current figures.
func (rp *Reporter) figures(ctx context.Context) (figures, error) {
	ctx, cancel := context.WithTimeout(ctx, gatherTime)
	defer cancel()
	if rp.mesh.AsGuest {
		return figures{peers: rp.mesh.View().Len(), calls: rp.mesh.Host.Stats(), panics: rp.mesh.Panics.Count()}, nil // a guest has no other parts
	}
	f := figures{peers: rp.mesh.View().Len(), held: rp.replica.Disk.Totals(), calls: rp.mesh.Host.Stats(), tables: rp.tables.Stats(), panics: rp.mesh.Panics.Count()}
	if kad := rp.mesh.Host.Kad(); kad != nil {
		f.table = kad.RoutingTable().Size()
	}
	if rp.mesh.IsServer(rp.mesh.Self.Peer) {
		f.server = 1
	}
	if rp.access.CanInvite() {
		f.inviter = 1
	}
	f.keys, f.underReplicated = rp.CountKeys()
	waiting, blockers := rp.placement.GCBlockers()
	f.hints, f.waiting, f.blockers = rp.kv.Hints.Count(), waiting, len(blockers)
	f.repaired, f.repairMeta = rp.replica.Repairs.Records.Load(), rp.replica.Repairs.Meta.Load()
	f.reclaimed, f.forged = rp.replica.Repairs.Reclaimed.Load(), rp.replica.Verifier.Refused.Load()
	membership, tasks := rp.ring.Stats(), rp.job.Stats()
	f.back, f.ringFull = membership.Found, membership.Refused
	f.funcs, f.modules, f.tasksFull = tasks.Funcs, tasks.Modules, tasks.Refused
	if rp.ProgramTasks != nil {
		f.programs = rp.ProgramTasks()
	}
	err := rp.ring.Look(ctx, func(core *chord.Ring) {
		f.agree, f.of, _ = core.Agreement()
		f.ring = core.Stats()
	})
	if err != nil {
		return f, err
	}
	return f, rp.job.Look(ctx, func(core *compute.Scheduler) { f.tasks = core.Stats() })
}

// metric describes one of the figures for Prometheus.
type metric struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	value func(*figures) float64
}

// gauge returns a metric for a value that can rise and fall.
func gauge[V int | int64](name, help string, value func(*figures) V) metric {
	return metric{
		prometheus.NewDesc("chorus_"+name, help, nil, nil), prometheus.GaugeValue,
		func(f *figures) float64 { return float64(value(f)) },
	}
}

// counter returns a metric for a value that only rises.
func counter(name, help string, value func(*figures) uint64) metric {
	return metric{
		prometheus.NewDesc("chorus_"+name+"_total", help, nil, nil), prometheus.CounterValue,
		func(f *figures) float64 { return float64(value(f)) },
	}
}

// refusals returns the metrics for refused ring messages, one for each reason.
func refusals() []metric {
	ms := make([]metric, chord.Reasons)
	for x := range chord.Reasons {
		ms[x] = metric{
			prometheus.NewDesc("chorus_ring_refused_total", "Ring messages, and peer records in them, that were refused.",
				nil, prometheus.Labels{"reason": x.String()}),
			prometheus.CounterValue,
			func(f *figures) float64 { return float64(f.ring.RefusedBy[x]) },
		}
	}
	return ms
}

// moduleFailures returns the metrics for failed runs of modules, one for each kind of failure.
func moduleFailures() (ms []metric) {
	for _, kind := range wasm.Kinds {
		ms = append(ms, metric{
			prometheus.NewDesc("chorus_wasm_failed_total", "Runs of WebAssembly modules at this peer that failed.",
				nil, prometheus.Labels{"kind": string(kind)}),
			prometheus.CounterValue,
			func(f *figures) float64 { return float64(f.modules.Failed[kind]) },
		})
	}
	return ms
}

// metrics are all figures that Prometheus gets.
var metrics = slices.Concat(refusals(), moduleFailures(), []metric{
	gauge("ring_peers", "Peers in this peer's view of the ring, itself included.", func(f *figures) int { return f.peers }),
	gauge("ring_server", "1 if this peer is a server, which is meant to stay.", func(f *figures) int { return f.server }),
	gauge("ring_inviter", "1 if this peer may invite others to its closed ring.", func(f *figures) int { return f.inviter }),
	gauge("ring_agree", "Of chorus_ring_of peers, those that see the same ring.", func(f *figures) int { return f.agree + 1 }),
	gauge("ring_of", "Peers whose view of the ring is compared with this one's.", func(f *figures) int { return f.of + 1 }),
	counter("ring_timeouts", "Requests of the ring without an answer in time.", func(f *figures) uint64 { return f.ring.Timeouts }),
	counter("ring_suspected", "Times that a peer fell under suspicion.", func(f *figures) uint64 { return f.ring.Suspected }),
	counter("ring_vetted", "Suspects of other peers that were probed for them.", func(f *figures) uint64 { return f.ring.Vetted }),
	counter("ring_vouched", "Times that another peer had heard of a suspect.", func(f *figures) uint64 { return f.ring.Vouched }),
	counter("ring_overslept", "Times that this peer was stopped, or too busy to keep its time.", func(f *figures) uint64 { return f.ring.Overslept }),
	counter("ring_evicted", "Peers that were taken out of the view.", func(f *figures) uint64 { return f.ring.Evicted }),
	counter("ring_readmitted", "Peers that came back after that.", func(f *figures) uint64 { return f.ring.Readmitted }),
	counter("ring_back_by_memory", "Peers out of sight that came back because this peer tried them.", func(f *figures) uint64 { return f.back[ring.ByMemory] }),
	counter("ring_back_by_kademlia", "Peers out of sight that Kademlia found near this peer's positions.", func(f *figures) uint64 { return f.back[ring.ByKademlia] }),
	counter("ring_back_by_ring", "Peers out of sight that came back through the ring's own messages.", func(f *figures) uint64 { return f.back[ring.ByRing] }),
	counter("ring_overflowed", "Ring messages, and questions to the ring, for which the inbox had no room.", func(f *figures) uint64 { return f.ringFull }),
	gauge("kad_table_peers", "Peers in Kademlia's routing table.", func(f *figures) int { return f.table }),

	gauge("store_keys", "Keys that this peer holds as a voter.", func(f *figures) int { return f.keys }),
	gauge("store_under_replicated_keys", "Of these, keys that lack a live replica.", func(f *figures) int { return f.underReplicated }),
	gauge("store_tombstones", "Records of deleted keys on disk.", func(f *figures) int64 { return f.held.Tombstones }),
	gauge("store_hints", "Writes that this peer keeps for replicas that cannot be reached.", func(f *figures) int { return f.hints }),
	gauge("store_waiting_deletes", "Records of deleted and expired keys that wait until all replicas agree.", func(f *figures) int { return f.waiting }),
	gauge("store_delete_blockers", "Peers for which these wait, as they are away or refused.", func(f *figures) int { return f.blockers }),
	counter("store_pulled_records", "Records that this peer pulled from other replicas.", func(f *figures) uint64 { return f.repaired }),
	counter("store_pull_meta_bytes", "Bytes to and from other replicas to find out what to pull.", func(f *figures) uint64 { return f.repairMeta }),
	counter("store_reclaimed_records", "Records of deleted and expired keys that were dropped from disk.", func(f *figures) uint64 { return f.reclaimed }),
	counter("store_forged_records", "Records of owned namespaces without a signature that holds, which were refused.", func(f *figures) uint64 { return f.forged }),
	gauge("store_bytes", "Size of the records on disk.", func(f *figures) int64 { return f.held.Bytes }),

	counter("table_appends", "Appends of callers at this peer that succeeded.", func(f *figures) uint64 { return uint64(f.tables.Appends) }),
	counter("table_append_failures", "Appends that failed, other than for bad input.", func(f *figures) uint64 { return uint64(f.tables.AppendFailures) }),
	counter("table_events", "Events that callers at this peer appended.", func(f *figures) uint64 { return uint64(f.tables.Events) }),
	counter("table_transactions", "Transactions by which this peer appended; each carries one or more appends.", func(f *figures) uint64 { return uint64(f.tables.Transactions) }),
	counter("table_compactions", "Passes over a table that merged, moved or deleted what was due.", func(f *figures) uint64 { return uint64(f.tables.Compactions) }),
	counter("table_compaction_failures", "Such passes that failed.", func(f *figures) uint64 { return uint64(f.tables.CompactionFailures) }),

	gauge("tasks_queued", "Tasks that wait at this peer.", func(f *figures) int { return f.tasks.Queued }),
	gauge("tasks_running", "Tasks that run at this peer.", func(f *figures) int { return f.tasks.Running }),
	counter("tasks_done", "Attempts at tasks that ran to their end at this peer.", func(f *figures) uint64 { return f.tasks.Done }),
	counter("tasks_stolen_in", "Tasks that this peer stole from others.", func(f *figures) uint64 { return f.tasks.StolenIn }),
	counter("tasks_stolen_out", "Tasks that others stole from this peer.", func(f *figures) uint64 { return f.tasks.StolenOut }),
	counter("tasks_reruns", "Further attempts at tasks that this peer submitted.", func(f *figures) uint64 { return f.tasks.Reruns }),
	counter("tasks_lost", "Of these, those after an attempt that was lost with its peer.", func(f *figures) uint64 { return f.tasks.Lost }),
	counter("tasks_ended_peers", "Tasks submitted here that were given up because they ended their peers.", func(f *figures) uint64 { return f.tasks.Fatal }),
	counter("tasks_stale", "Results and tasks that came too late to count.", func(f *figures) uint64 { return f.tasks.Stale }),
	counter("tasks_unknown", "Results for tasks that this peer never asked for.", func(f *figures) uint64 { return f.tasks.Unknown }),
	counter("tasks_blamed", "Times that a peer was given no more tasks for a while, as what it took came to nothing.", func(f *figures) uint64 { return f.tasks.Blamed }),
	counter("tasks_unproven", "Claims to tasks of this peer, and results, by peers that were not handed them.", func(f *figures) uint64 { return f.tasks.Unproven }),
	counter("tasks_refused", "Task messages that were refused.", func(f *figures) uint64 { return f.tasks.Refused }),
	counter("tasks_overflowed", "Task messages, and questions about tasks, for which the inbox had no room.", func(f *figures) uint64 { return f.tasksFull }),
	gauge("tasks_abandoned", "Go functions that run on at this peer although their time is over.", func(f *figures) int { return f.funcs.Abandoned }),
	counter("program_runs", "Tasks of programs that have ended at this peer.", func(f *figures) uint64 { return f.programs.Runs }),
	counter("program_failures", "Of these, those that failed or were stopped.", func(f *figures) uint64 { return f.programs.Failed }),
	counter("program_refusals", "Tasks of programs that this peer refused for their signature or their arguments.", func(f *figures) uint64 { return f.programs.Refused }),
	counter("wasm_runs", "Runs of WebAssembly modules at this peer.", func(f *figures) uint64 { return f.modules.Runs }),
	counter("wasm_warm_runs", "Of these, calls of a reactor that was ready.", func(f *figures) uint64 { return f.modules.Warm }),
	counter("wasm_sandboxes", "Processes that were started to run modules in.", func(f *figures) uint64 { return f.modules.Started }),

	counter("panics", "Panics that were caught while a request was served. The log has their stacks.", func(f *figures) uint64 { return uint64(f.panics) }),
	counter("rpc_calls", "Calls to other peers.", func(f *figures) uint64 { return f.calls.Calls }),
	counter("rpc_casts", "One-way messages to other peers.", func(f *figures) uint64 { return f.calls.Casts }),
	counter("rpc_served", "Calls and casts of other peers that were answered.", func(f *figures) uint64 { return f.calls.Served }),
	counter("rpc_refused", "Calls and casts of other peers that were refused.", func(f *figures) uint64 { return f.calls.Refused }),
})

// figureCollector reads the figures when Prometheus asks for them.
type figureCollector struct{ reporter *Reporter }

var _ prometheus.Collector = figureCollector{}

// Describe implements prometheus.Collector.
func (figureCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, m := range metrics {
		ch <- m.desc
	}
}

// Collect implements prometheus.Collector.
func (c figureCollector) Collect(ch chan<- prometheus.Metric) {
	f, err := c.reporter.figures(c.reporter.mesh.Ctx)
	for _, m := range metrics {
		if err != nil {
			ch <- prometheus.NewInvalidMetric(m.desc, err)
			return
		}
		ch <- prometheus.MustNewConstMetric(m.desc, m.kind, m.value(&f))
	}
}
