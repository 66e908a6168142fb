package compare

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

var failover = flag.Int("failover", 0, "measure in so many rounds how long puts fail when a leader is lost; 0: do not")

// memberVariable makes the test's program a member of an etcd cluster. It has the member's number, its folder, and the
// addresses of all members: first those for each other, then those for clients.
const memberVariable = "CHORUS_TEST_ETCD_MEMBER"

func TestMain(m *testing.M) {
	if v := os.Getenv(memberVariable); v != "" {
		if err := runMember(strings.Split(v, "\n")); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	os.Exit(m.Run())
}

// runMember runs a member of etcd with its default settings, until SIGTERM.
func runMember(args []string) error {
	self, err := strconv.Atoi(args[0])
	if err != nil {
		return err
	}
	addrs := args[2:]
	at := func(i int) []url.URL { return []url.URL{{Scheme: "http", Host: addrs[i]}} }
	config := embed.NewConfig()
	config.Name, config.Dir = "m"+args[0], args[1]
	config.LogLevel, config.LogOutputs = "panic", []string{"/dev/null"}
	config.ListenPeerUrls, config.AdvertisePeerUrls = at(self), at(self)
	config.ListenClientUrls, config.AdvertiseClientUrls = at(3+self), at(3+self)
	config.InitialCluster = fmt.Sprintf("m0=http://%s,m1=http://%s,m2=http://%s", addrs[0], addrs[1], addrs[2])
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	member, err := embed.StartEtcd(config)
	if err != nil {
		return err
	}
	<-ctx.Done()
	member.Close()
	return nil
}

// cluster is a running cluster, as its clients see it.
type cluster struct {
	others []string              // the addresses of the members that do not lead
	signal func(os.Signal) error // sends a signal to the leader
	leave  func() error          // has the leader leave for good; nil: not measured
}

// TestFailover measures the longest time without a successful put while the leader is lost, for three processes of etcd and of
// Chorus in turns. Both have their default settings, and are called by etcd's client at the members that do not lead.
func TestFailover(t *testing.T) {
	tier.Real(t)
	if *failover == 0 {
		t.Skip("make bench-failover measures")
	}
	faults := []struct {
		name   string
		signal os.Signal // nil: the leader leaves, and a fourth peer takes its place
	}{{"killed", syscall.SIGKILL}, {"paused", syscall.SIGSTOP}, {"shut down", syscall.SIGTERM}, {"leaves", nil}}
	for _, fault := range faults {
		gaps := make(map[string][]time.Duration)
		measure := func(system string, start func(*testing.T) cluster) {
			t.Run(fault.name+"/"+system, func(t *testing.T) {
				c := start(t)
				harm := c.leave
				if fault.signal != nil {
					harm = func() error { return c.signal(fault.signal) }
				}
				var clients []*clientv3.Client
				for _, addr := range c.others {
					client := connect(t, addr)
					if _, err := client.Put(t.Context(), "warm", ""); err != nil {
						t.Fatal(err)
					}
					clients = append(clients, client)
				}
				gaps[system] = append(gaps[system], longestGap(t, clients, 0, 3*time.Second, harm).Round(time.Millisecond))
			})
		}
		for range *failover {
			if fault.signal != nil {
				measure("etcd", startEtcd)
			}
			measure("chorus", startChorus)
		}
		for _, system := range []string{"etcd", "chorus"} {
			if all := gaps[system]; len(all) > 0 {
				t.Logf("leader %s: %s %v, the median of %v", fault.name, system, slices.Sorted(slices.Values(all))[len(all)/2], all)
			}
		}
	}
}

// longestGap begins a put each 10 ms, at the clients in turn, and calls harm after half a second plus before. It returns the
// longest time between two successes, until a put succeeds that began later than after past harm. A put does not wait for those
// before it, so the result does not depend on when a caller gives up.
func longestGap(t *testing.T, clients []*clientv3.Client, before, after time.Duration, harm func() error) (longest time.Duration) {
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	var (
		all  sync.WaitGroup
		over atomic.Bool // the next put that begins and succeeds ends the run
		mu   sync.Mutex
		last = time.Now() // when a put last succeeded
	)
	all.Go(func() {
		time.Sleep(500*time.Millisecond + before)
		if err := harm(); err != nil {
			t.Error(err)
		}
		time.Sleep(after)
		over.Store(true)
	})
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for i := 0; ctx.Err() == nil; i++ {
		<-tick.C
		ends := over.Load()
		all.Go(func() {
			if _, err := clients[i%len(clients)].Put(ctx, "key", "value"); err == nil {
				mu.Lock()
				defer mu.Unlock()
				longest, last = max(longest, time.Since(last)), time.Now()
				if ends {
					stop()
				}
			}
		})
	}
	all.Wait()
	if time.Since(last) > time.Second {
		t.Errorf("no put succeeded in the last %v", time.Since(last))
	}
	return longest
}

func connect(t *testing.T, addr string, dial ...grpc.DialOption) *clientv3.Client {
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{addr}, Logger: zap.NewNop(), DialOptions: dial})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// startMember starts member i of etcd. addrs is as in memberVariable. wrapper is a command that runs the member, if any.
func startMember(t *testing.T, i int, addrs []string, wrapper ...string) *exec.Cmd {
	args := append(wrapper, os.Args[0])
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = []string{fmt.Sprintf("%s=%d\n%s\n%s", memberVariable, i, filepath.Join(t.TempDir(), "member"), strings.Join(addrs, "\n"))}
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	return cmd
}

// startEtcd starts three members of etcd, each a process.
func startEtcd(t *testing.T) (c cluster) {
	var addrs []string
	var free []net.Listener
	for range 6 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		addrs, free = append(addrs, l.Addr().String()), append(free, l)
	}
	for _, l := range free {
		l.Close()
	}
	var members []*exec.Cmd
	for i := range 3 {
		members = append(members, startMember(t, i, addrs))
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for i, addr := range addrs[3:] {
		client := connect(t, addr)
		_, err := client.Put(ctx, "first", "") // returns when there is a leader
		status, bad := client.Status(ctx, addr)
		if err := errors.Join(err, bad); err != nil {
			t.Fatal(err)
		}
		if status.Leader == status.Header.MemberId {
			c.signal = members[i].Process.Signal
		} else {
			c.others = append(c.others, addr)
		}
	}
	if len(c.others) != 2 {
		t.Fatal("the leader of etcd has changed")
	}
	return c
}

// leaderOf returns the ID of the peer that leads the ring's ordered namespace.
func leaderOf(ring *proctest.Ring) (string, error) {
	var receipt struct{ Acks []struct{ Peer string } } // the leader comes first
	out, err := ring.Peers[0].Run("put", "app/first", "", "-o", "json")
	if err := errors.Join(err, json.Unmarshal([]byte(out), &receipt)); err != nil {
		return "", err
	}
	return receipt.Acks[0].Peer, nil
}

// startChorus starts three peers, each a process, with an ordered namespace.
func startChorus(t *testing.T) (c cluster) {
	ring := proctest.Start(t, 3, proctest.Config{Init: []string{"--open"}, Serve: "etcd"})
	ring.Settle()
	leader, err := leaderOf(ring)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range ring.Peers {
		var status struct{ ID string }
		out, err := p.Run("status", "-o", "json")
		if err := errors.Join(err, json.Unmarshal([]byte(out), &status)); err != nil {
			t.Fatal(err)
		}
		if status.ID != leader {
			c.others = append(c.others, p.ClientAddr)
			continue
		}
		c.signal = p.Signal
		c.leave = func() error {
			if _, err := ring.Add(); err != nil {
				return err
			}
			_, err := p.Run("leave")
			return err
		}
	}
	if len(c.others) != 2 {
		t.Fatalf("no peer is the leader, %s", leader)
	}
	return c
}
