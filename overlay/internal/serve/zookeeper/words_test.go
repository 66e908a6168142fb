package zookeeper

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/go-zookeeper/zk"
)

func TestWordsAboutClients(t *testing.T) {
	addr := start(t, 1, Config{})[0]
	r := dial(t, addr)
	r.hello(0, 0, nil)
	r.create("/a")
	check(t, r.read(opGetData, "/a", true))
	check(t, r.read(opGetData, "/", true))
	servers, ok := zk.FLWCons([]string{addr}, bound)
	if !ok || len(servers[0].Clients) != 1 {
		t.Fatalf("got %+v", servers[0])
	}
	if c := servers[0].Clients[0]; c.SessionID != r.id || c.Addr != r.net.LocalAddr().String() || c.Received != 3 || c.Sent != 3 ||
		c.LastOperation != "GETD" || c.Lcxid != 3 || c.Timeout != r.timeout {
		t.Errorf("got %+v", c)
	}
	_, port, _ := net.SplitHostPort(addr)
	for word, want := range map[string]string{
		"wchs": "1 connections watching 2 paths\nTotal watches:2\n",
		"conf": "clientPort=" + port + "\n",
		"stat": "Clients:\n /" + r.net.LocalAddr().String() + "[1](queued=0,recved=3,sent=3)\n\nLatency",
		"wchp": "wchp is not executed",
	} {
		asker := dial(t, addr)
		_, err := io.WriteString(asker.net, word)
		check(t, err)
		if answer, err := io.ReadAll(asker.in); err != nil || !strings.Contains(string(answer), want) {
			t.Errorf("%s answers %q, error %v", word, answer, err)
		}
	}
}
