package zookeeper

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/internal/port"
)

// version is the ZooKeeper release whose protocol this server speaks. Monitoring tools expect a date after it.
const version = "3.9.0-chorus, built on 01/01/1970 00:00 GMT"

const notServing = "This ZooKeeper instance is not currently serving requests\n"

// constantAnswers are those that tell nothing about the namespace, except that it is served.
var constantAnswers = map[string]string{"ruok": "imok", "isro": "rw", "envi": "Environment:\nzookeeper.version=" + version + "\n"}

// reports are the commands that tell figures. Each fails if the namespace does not answer.
var reports = map[string]func(s *Server, w io.Writer, now *standing){
	"srvr": func(s *Server, w io.Writer, now *standing) { s.summary(w, now, false) },
	"stat": func(s *Server, w io.Writer, now *standing) { s.summary(w, now, true) },
	"mntr": (*Server).monitor,
	"conf": (*Server).settings,
	"cons": func(s *Server, w io.Writer, _ *standing) { s.clients(w, true) },
	"wchs": func(s *Server, w io.Writer, _ *standing) {
		conns, paths, pairs := s.feed.watches()
		fmt.Fprintf(w, "%d connections watching %d paths\nTotal watches:%d\n", conns, paths, pairs)
	},
}

// disabled are ZooKeeper's other commands. They list paths whatever their access lists say, reset figures, or concern its
// files and traces. They get the answer of a ZooKeeper that has its default settings.
var disabled = []string{"crst", "dirs", "dump", "gtmk", "hash", "srst", "stmk", "wchc", "wchp"}

// standing is what reports tell of the namespace.
type standing struct{ revision, nodes int64 }

// word answers a four-letter command. Such a command cannot carry the token, so figures go only to trusted or local callers.
func (s *Server) word(ctx context.Context, word string, caller port.Caller) (answer string, ok bool) {
	answer, constant := constantAnswers[word]
	switch {
	case slices.Contains(disabled, word):
		return word + " is not executed because it is not in the whitelist.\n", true
	case !constant && reports[word] == nil:
		return "", false
	case caller.Refusal != nil:
		return fmt.Sprintf("%s is refused: %v\n", word, caller.Refusal), true
	case word == "isro" && !s.isServing(ctx):
		return "null", true
	case constant:
		return answer, true
	case !caller.Trusted && !caller.Loopback:
		return word + " is refused: ask over loopback, or with a certificate of an authority in --zookeeper-client-ca\n", true
	}
	ctx, done, err := s.Cluster.RequireLeader(ctx)
	if err != nil {
		return notServing, true
	}
	defer done()
	status, err := s.Service.Status(ctx, s.Namespace)
	var nodes int64
	if err == nil {
		nodes, err = (&view{server: s}).descendants(ctx, "/")
	}
	if err != nil {
		return notServing, true
	}
	var b strings.Builder
	reports[word](s, &b, &standing{status.Revision, nodes + 1})
	return b.String(), true
}

// isServing reports whether the namespace is ordered and has a leader. At a replica it does not wait for a long deletion.
func (s *Server) isServing(ctx context.Context) bool {
	ctx, done, err := s.Cluster.RequireLeader(ctx)
	if err != nil {
		return false
	}
	defer done()
	if _, ok := s.Cluster.Replica(); !ok {
		_, err = s.Service.Status(ctx, s.Namespace)
	}
	return err == nil
}

// summary writes the answer to srvr, or with the clients that to stat.
func (s *Server) summary(w io.Writer, now *standing, clients bool) {
	fmt.Fprintf(w, "Zookeeper version: %s\n", version)
	if clients {
		fmt.Fprintln(w, "Clients:")
		s.clients(w, false)
	}
	f := s.traffic.read()
	fmt.Fprintf(w, "Latency min/avg/max: %d/%.4f/%d\nReceived: %d\nSent: %d\nConnections: %d\n"+
		"Outstanding: %d\nZxid: 0x%x\nMode: standalone\nNode count: %d\n",
		f.least.Milliseconds(), 1000*f.mean().Seconds(), f.most.Milliseconds(), f.received, f.sent, s.conns.Load(),
		s.outstanding(), now.revision, now.nodes)
}

// monitor writes the answer to mntr.
func (s *Server) monitor(w io.Writer, now *standing) {
	f := s.traffic.read()
	_, _, watches := s.feed.watches()
	fmt.Fprintf(w, "zk_version\t%s\nzk_server_state\tstandalone\nzk_num_alive_connections\t%d\nzk_outstanding_requests\t%d\n"+
		"zk_packets_received\t%d\nzk_packets_sent\t%d\nzk_znode_count\t%d\nzk_watch_count\t%d\n"+
		"zk_min_latency\t%d\nzk_avg_latency\t%.4f\nzk_max_latency\t%d\n",
		version, s.conns.Load(), s.outstanding(), f.received, f.sent, now.nodes, watches,
		f.least.Milliseconds(), 1000*f.mean().Seconds(), f.most.Milliseconds())
}

// outstanding returns how many requests wait in the queues of the connections.
func (s *Server) outstanding() (n int) {
	for _, c := range s.feed.connections() {
		n += len(c.frames)
	}
	return n
}

// settings writes the answer to conf: those settings of ZooKeeper that have a meaning here.
func (s *Server) settings(w io.Writer, _ *standing) {
	_, plain, _ := net.SplitHostPort(s.listener.Addr().String())
	secure := "-1"
	if s.TLS != nil {
		plain, secure = secure, plain
	}
	fmt.Fprintf(w, "clientPort=%s\nsecureClientPort=%s\ntickTime=%d\nmaxClientCnxns=%d\nminSessionTimeout=%d\nmaxSessionTimeout=%d\nserverId=0\n",
		plain, secure, minTimeout.Milliseconds()/2, maxConns, minTimeout.Milliseconds(), maxTimeout.Milliseconds())
}

// clients writes a line for each connection, and an empty one.
func (s *Server) clients(w io.Writer, sessions bool) {
	for _, c := range s.feed.connections() {
		f := c.traffic.read()
		fmt.Fprintf(w, " /%s[1](queued=%d,recved=%d,sent=%d", c.net.RemoteAddr(), len(c.frames), f.received, f.sent)
		if sessions {
			fmt.Fprintf(w, ",sid=0x%x,lop=%s,est=%d,to=%d,lcxid=0x%x,lzxid=0x%x,lresp=%d,llat=%d,minlat=%d,avglat=%d,maxlat=%d",
				c.session.id, cmp.Or(opNames[f.op], "NA"), c.opened.UnixMilli(), c.session.timeout.Milliseconds(), f.xid, f.zxid,
				max(f.answered.UnixMilli(), 0), f.last.Milliseconds(), f.least.Milliseconds(), f.mean().Milliseconds(), f.most.Milliseconds())
		}
		fmt.Fprintln(w, ")")
	}
	fmt.Fprintln(w)
}

// same compares two secrets in constant time.
func same(a, b string) bool {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return hmac.Equal(x[:], y[:])
}
