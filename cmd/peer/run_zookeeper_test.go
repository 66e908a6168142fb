package main

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-zookeeper/zk"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

var zookeeperLine = regexp.MustCompile(`zookeeper: clients at (127\.0\.0\.1:\d+) get namespace app`)

// A running peer serves an ordered namespace to clients of ZooKeeper.
func TestRunZooKeeper(t *testing.T) {
	t.Parallel()
	s := shellHere(t)
	s.ok("init", "--open")
	s.run("run", "--zookeeper", "app").fails(client.CodeUsage, "fix: peer run --zookeeper app=127.0.0.1:2181")

	p := s.start("--zookeeper", "app=:0")
	addr := ""
	wait.Within(readyWithin).Holds(t, func() bool {
		if m := zookeeperLine.FindStringSubmatch(p.Log()); m != nil {
			addr = m[1]
		}
		return addr != ""
	}, func() string { return "no address for clients of ZooKeeper:\n" + p.Log() })
	s.ok("ns", "set", "app", "--class", "ordered")
	c, _, err := zk.Connect([]string{addr}, 10*time.Second, zk.WithLogInfo(false))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Create("/foo", []byte("bar"), zk.FlagEphemeral, zk.WorldACL(zk.PermAll)); err != nil {
		t.Fatal(err)
	}
	if got, _, err := c.Get("/foo"); err != nil || string(got) != "bar" {
		t.Errorf("/foo is %q, %v", got, err)
	}
	if got := s.ok("ls", "app/zk/"); !strings.Contains(got, "foo") {
		t.Errorf("peer ls does not show the node:\n%s", got)
	}
}
