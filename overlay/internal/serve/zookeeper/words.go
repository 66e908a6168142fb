package zookeeper

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"

	"github.com/chorus-net/chorus/internal/port"
	"github.com/chorus-net/chorus/store/mvcc"
)

// version is the ZooKeeper release whose protocol this server speaks. Monitoring tools expect a date after it.
const version = "3.9.0-chorus, built on 01/01/1970 00:00 GMT"

// constantAnswers are those that tell nothing about the namespace.
var constantAnswers = map[string]string{"ruok": "imok", "isro": "rw", "envi": "Environment:\nzookeeper.version=" + version + "\n"}

// word answers a four-letter command. Such a command cannot carry the token, so figures go only to trusted or local callers.
func (s *Server) word(ctx context.Context, word string, caller port.Caller) (answer string, ok bool) {
	answer, constant := constantAnswers[word]
	switch {
	case !constant && word != "srvr" && word != "stat" && word != "mntr":
		return "", false
	case caller.Refusal != nil:
		return fmt.Sprintf("%s is refused: %v\n", word, caller.Refusal), true
	case constant:
		return answer, true
	case !caller.Trusted && !caller.Loopback:
		return word + " is refused: ask over loopback, or with a certificate of an authority in --zookeeper-client-ca\n", true
	}
	status, err := s.Service.Status(ctx, s.Namespace)
	if err != nil {
		return "This ZooKeeper instance is not currently serving requests\n", true
	}
	v := view{server: s}
	from, end := below("/")
	nodes, err := v.read(ctx, mvcc.Range{Key: from, End: end, CountOnly: true})
	if err != nil {
		return "This ZooKeeper instance is not currently serving requests\n", true
	}
	if word == "mntr" {
		return fmt.Sprintf("zk_version\t%s\nzk_server_state\tstandalone\nzk_num_alive_connections\t%d\nzk_outstanding_requests\t0\n"+
			"zk_packets_received\t%d\nzk_packets_sent\t%d\nzk_znode_count\t%d\nzk_watch_count\t%d\n",
			version, s.conns.Load(), s.received.Load(), s.sent.Load(), nodes.Count+1, s.feed.watches()), true
	}
	clients := ""
	if word == "stat" {
		clients = "Clients:\n\n"
	}
	return fmt.Sprintf("Zookeeper version: %s\n%sLatency min/avg/max: 0/0.0/0\nReceived: %d\nSent: %d\nConnections: %d\n"+
		"Outstanding: 0\nZxid: 0x%x\nMode: standalone\nNode count: %d\n",
		version, clients, s.received.Load(), s.sent.Load(), s.conns.Load(), status.Revision, nodes.Count+1), true
}

// same compares two secrets in constant time.
func same(a, b string) bool {
	x, y := sha256.Sum256([]byte(a)), sha256.Sum256([]byte(b))
	return hmac.Equal(x[:], y[:])
}
