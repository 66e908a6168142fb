package compare

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/chorus-net/chorus/internal/dev/netns"
	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

var trips = flag.String("trips", "", "round trips between the servers for TestFarFailover, such as 1ms,30ms")

// calmTime is how long a cluster runs undisturbed before its leader is cut off. Chorus waits longer for a leader within 5 s of
// an election.
const calmTime = 6 * time.Second

// farCluster is three servers, each on a host of its own.
type farCluster struct {
	clients []*clientv3.Client  // one beside each server
	leader  func() (int, error) // returns the host that leads
}

// TestFarFailover measures the longest time without a successful put after the leader's host is cut off without a word. The
// servers run in network namespaces, a round trip apart. etcd and Chorus run side by side, both with their default settings.
func TestFarFailover(t *testing.T) {
	tier.Real(t)
	if *failover == 0 || *trips == "" {
		t.Skip("make bench-failover TRIPS=1ms,30ms measures")
	}
	systems := map[string]func(*testing.T, *netns.Wires) farCluster{
		"etcd":   startFarEtcd,
		"chorus": startFarChorus,
	}
	for text := range strings.SplitSeq(*trips, ",") {
		trip, err := time.ParseDuration(text)
		if err != nil {
			t.Fatalf("-trips: %v", err)
		}
		var both sync.WaitGroup
		for system, start := range systems {
			both.Go(func() { t.Run(text+"/"+system, func(t *testing.T) { measureFar(t, trip, start) }) })
		}
		both.Wait()
	}
}

// measureFar starts a cluster, and cuts off one leader after the other.
func measureFar(t *testing.T, trip time.Duration, start func(*testing.T, *netns.Wires) farCluster) {
	w := netns.NewWires(t, 3)
	for host := range 3 {
		w.Around(host, netns.Wire{Delay: trip / 2})
	}
	c := start(t, w)
	var gaps []time.Duration
	for range *failover {
		for _, client := range c.clients {
			wait.Until(t, "a put at each server", func() error {
				ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
				defer cancel()
				_, err := client.Put(ctx, "warm", "")
				return err
			})
		}
		var leader int
		wait.Until(t, "a leader", func() (err error) { leader, err = c.leader(); return err })
		others := slices.Delete(slices.Clone(c.clients), leader, leader+1)
		gaps = append(gaps, longestGap(t, others, 4*trip, 0, func() error { w.Cut(leader); return nil }).Round(time.Millisecond))
		w.Heal()
		time.Sleep(calmTime)
	}
	sorted := slices.Sorted(slices.Values(gaps))
	t.Logf("%s: median %v, longest %v, of %v", t.Name(), sorted[len(gaps)/2], sorted[len(gaps)-1], gaps)
}

// connectAt returns a client that runs on a host.
func connectAt(t *testing.T, w *netns.Wires, host int, addr string) *clientv3.Client {
	return connect(t, addr, grpc.WithContextDialer(func(ctx context.Context, _ string) (conn net.Conn, err error) {
		err = netns.Within(w.Host(host), func() (err error) {
			conn, err = new(net.Dialer).DialContext(ctx, "tcp", addr)
			return err
		})
		return conn, err
	}))
}

func startFarEtcd(t *testing.T, w *netns.Wires) (c farCluster) {
	const forClients = "127.0.0.1:2379"
	addrs := []string{w.Addr(0) + ":2380", w.Addr(1) + ":2380", w.Addr(2) + ":2380", forClients, forClients, forClients}
	for host := range 3 {
		startMember(t, host, addrs, "ip", "netns", "exec", w.Host(host))
		c.clients = append(c.clients, connectAt(t, w, host, forClients))
	}
	c.leader = func() (int, error) {
		for host, client := range c.clients {
			if s, err := client.Status(t.Context(), forClients); err != nil || s.Leader == s.Header.MemberId {
				return host, err
			}
		}
		return 0, errors.New("no member leads")
	}
	return c
}

func startFarChorus(t *testing.T, w *netns.Wires) (c farCluster) {
	hosts := 0
	ring := proctest.Start(t, 3, proctest.Config{Init: []string{"--open", "--shards", "16"}, Serve: "etcd", Setup: func(p *proctest.Peer) {
		p.Netns, p.Listen = w.Host(hosts), "/ip4/"+w.Addr(hosts)+"/tcp/4747"
		hosts++
	}})
	ring.Settle()
	var ids []string
	for host, p := range ring.Peers {
		var status struct{ ID string }
		wait.NoError(t, json.Unmarshal([]byte(p.Must("status", "-o", "json")), &status))
		ids, c.clients = append(ids, status.ID), append(c.clients, connectAt(t, w, host, p.ClientAddr))
	}
	c.leader = func() (int, error) {
		id, err := leaderOf(ring)
		return slices.Index(ids, id), err
	}
	return c
}
