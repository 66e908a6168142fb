package etcd

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/version"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// metrics answers /metrics with those series of etcd that have a true value here. They describe this port and its namespace, and
// so are not among the metrics of the peer. They tell sizes, so the caller must be let in or come over loopback.
func (s *Server) metrics(w http.ResponseWriter, r *http.Request) {
	from := r.Context().Value(remoteAddr{}).(clientAddr).conn
	if s.Token != "" && !s.showsToken(r) && !from.caller.Loopback {
		w.Header().Set("WWW-Authenticate", "Bearer")
		http.Error(w, "send the token as 'Authorization: Bearer TOKEN', or ask over loopback", http.StatusUnauthorized)
		return
	}
	var b bytes.Buffer
	series := func(name, kind, help, labels string, value any) {
		describe(&b, name, kind, help)
		fmt.Fprintf(&b, "%s%s %v\n", name, labels, value)
	}
	gauge := func(name, help string, value any) { series(name, "gauge", help, "", value) }
	bit := map[bool]int{true: 1}
	at, _ := s.standing(r.Context(), from.LocalAddr()) // after an error there is no leader, and no size
	series("etcd_server_version", "gauge", "The version of etcd whose API is served.", fmt.Sprintf("{server_version=%q}", version.Version), 1)
	series("etcd_cluster_version", "gauge", "The version of the cluster.", fmt.Sprintf("{cluster_version=%q}", version.Cluster(version.Version)), 1)
	series("etcd_server_id", "gauge", "The ID of this member.", fmt.Sprintf(`{server_id="%x"}`, s.member), 1)
	gauge("etcd_server_has_leader", "Whether this peer reaches a leader.", bit[at.Leader != 0])
	gauge("etcd_server_is_leader", "Whether the member list has this peer as the leader.", bit[at.Leader == s.member])
	gauge("etcd_server_is_learner", "Whether this member is a learner, which it never is.", 0)
	series("etcd_server_leader_changes_seen_total", "counter", "Leaders that this peer's replica has seen.", "", at.LeaderChanges)
	gauge("etcd_server_proposals_committed_total", "The index of the last entry of the log.", at.Index)
	gauge("etcd_server_proposals_applied_total", "The index of the last entry that this peer has applied.", at.Applied)
	if at.sized {
		gauge("etcd_mvcc_db_total_size_in_bytes", "Bytes of the keys and their newest values.", at.Bytes)
		gauge("etcd_mvcc_db_total_size_in_use_in_bytes", "Bytes of the keys and their newest values.", at.Bytes)
		gauge("etcd_debugging_mvcc_keys_total", "Keys of the namespace.", at.Keys)
		gauge("etcd_debugging_mvcc_current_revision", "The revision of the last change.", at.Revision)
		gauge("etcd_debugging_mvcc_compact_revision", "The revision below which history is gone.", at.Compacted)
	}
	s.feed.mu.Lock()
	streams, watches := len(s.feed.streams), s.feed.watches
	s.feed.mu.Unlock()
	gauge("etcd_debugging_mvcc_watch_stream_total", "Streams of watches at this port.", streams)
	gauge("etcd_debugging_mvcc_watcher_total", "Watches at this port.", watches)
	s.counts.write(&b)
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	w.Write(b.Bytes()) //nolint:errcheck // the client is gone
}

func describe(w io.Writer, name, kind, help string) {
	fmt.Fprintf(w, "# HELP %s %s\n# TYPE %[1]s %[3]s\n", name, help, kind)
}

// buckets are the upper bounds of the histogram of calls, in seconds. They are Prometheus' defaults, as in etcd.
var buckets = [...]float64{.005, .01, .025, .05, .1, .25, .5, 1, 2.5, 5, 10}

// callCounts counts the calls of gRPC and JSON. Only registered methods get here, which bounds it. The zero value is ready.
type callCounts struct {
	mu sync.Mutex
	of map[string]*methodCounts // by the method's full name
}

type methodCounts struct {
	labels  string
	started uint64
	handled [codes.Unauthenticated + 1]uint64 // by code
	within  [len(buckets) + 1]uint64          // by the first bucket that holds the call's time
	seconds float64
}

// kindOf returns the label grpc_type of a stream.
func kindOf(info *grpc.StreamServerInfo) string {
	if info.IsClientStream {
		return "bidi_stream"
	}
	return "server_stream"
}

// begin counts the start of a call, and returns the function that counts its end.
func (c *callCounts) begin(kind, method string) (end func(error)) {
	began := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	m := c.of[method]
	if m == nil {
		service, name, _ := strings.Cut(method[1:], "/")
		m = &methodCounts{labels: fmt.Sprintf("grpc_method=%q,grpc_service=%q,grpc_type=%q", name, service, kind)}
		if c.of == nil {
			c.of = make(map[string]*methodCounts)
		}
		c.of[method] = m
	}
	m.started++
	return func(err error) {
		code, took := min(status.Code(err), codes.Unauthenticated), time.Since(began).Seconds()
		bucket, _ := slices.BinarySearch(buckets[:], took)
		c.mu.Lock()
		defer c.mu.Unlock()
		m.handled[code]++
		m.within[bucket]++
		m.seconds += took
	}
}

func (c *callCounts) write(w *bytes.Buffer) {
	c.mu.Lock()
	defer c.mu.Unlock()
	methods := slices.Sorted(maps.Keys(c.of))
	describe(w, "grpc_server_started_total", "counter", "Calls that have begun.")
	for _, name := range methods {
		fmt.Fprintf(w, "grpc_server_started_total{%s} %d\n", c.of[name].labels, c.of[name].started)
	}
	describe(w, "grpc_server_handled_total", "counter", "Calls that have ended.")
	for _, name := range methods {
		for code, n := range c.of[name].handled {
			fmt.Fprintf(w, "grpc_server_handled_total{grpc_code=%q,%s} %d\n", codes.Code(code), c.of[name].labels, n)
		}
	}
	describe(w, "grpc_server_handling_seconds", "histogram", "How long calls took.")
	for _, name := range methods {
		m, sum := c.of[name], uint64(0)
		for i, n := range m.within {
			bound := "+Inf"
			if sum += n; i < len(buckets) {
				bound = fmt.Sprint(buckets[i])
			}
			fmt.Fprintf(w, "grpc_server_handling_seconds_bucket{%s,le=%q} %d\n", m.labels, bound, sum)
		}
		fmt.Fprintf(w, "grpc_server_handling_seconds_sum{%s} %g\ngrpc_server_handling_seconds_count{%[1]s} %[3]d\n", m.labels, m.seconds, sum)
	}
}
