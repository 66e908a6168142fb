package zookeeper

import (
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/go-zookeeper/zk"

	"github.com/chorus-net/chorus/overlay/internal/serve/members"
)

// changing is a cluster whose other members a test sets.
type changing struct {
	members.Alone
	mu      sync.Mutex
	others  []members.Member
	changed chan struct{}
}

func (c *changing) Members(local net.Addr) []members.Member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append(c.Alone.Members(local), c.others...)
}

func (c *changing) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changed
}

func (c *changing) set(others ...members.Member) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.changed)
	c.others, c.changed = others, make(chan struct{})
}

// The config lists the peers whose ports a client can use, and its watches fire when they change.
func TestConfigNode(t *testing.T) {
	cluster := &changing{Alone: members.Alone{Member: members.Member{ID: 1 << 33}}, changed: make(chan struct{})}
	addr := start(t, 1, Config{Cluster: cluster, Advertised: true})[0]
	c, _ := connect(t, addr)
	data, _, events, err := c.GetW(configPath)
	if err != nil || len(data) != 0 {
		t.Fatalf("a single peer has the config %q, error %v", data, err)
	}
	cluster.set(members.Member{ID: 2 << 33, Addrs: []string{"[2001:db8::2]:2181"}}, members.Member{ID: 3 << 33, TLS: true, Addrs: []string{"c:2281"}})
	if e := await(t, events); e.Type != zk.EventNodeDataChanged || e.Path != configPath {
		t.Errorf("got %+v", e)
	}
	want := "server.1=" + addr + ":0:participant;" + addr + "\nserver.2=[2001:db8::2]:2181:0:participant;[2001:db8::2]:2181\nversion=0"
	if data, stat, err := c.Get(configPath); err != nil || string(data) != want || int(stat.DataLength) != len(want) {
		t.Errorf("got %q with %+v, error %v; want %q", data, stat, err, want)
	}

	// Recipes take a node for unchanged while its mzxid is the same.
	_, two, err := c.Get(configPath)
	check(t, err)
	cluster.set(members.Member{ID: 4 << 33, Addrs: []string{"[2001:db8::4]:2181"}})
	if _, other, err := c.Get(configPath); err != nil || other.Mzxid == two.Mzxid {
		t.Errorf("got %+v after %+v, error %v", other, two, err)
	}

	// Curator keeps its addresses, and with them its chroot, unless the operator has set those of the peers.
	plain, _ := connect(t, start(t, 1, Config{Cluster: cluster})...)
	if data, _, err := plain.Get(configPath); err != nil || !strings.HasSuffix(string(data), "]:2181:0:participant\nversion=0") {
		t.Errorf("got %q, error %v", data, err)
	}

	// A client that comes from another connection may have read another list there.
	r := dial(t, addr)
	r.hello(0, 0, nil)
	_, err = r.call(opSetWatches, func(e *encoder) {
		e.long(1 << 40)
		e.strings([]string{configPath})
		e.strings(nil)
		e.strings(nil)
	})
	check(t, err)
	r.wantEvents(configNotice)
}
