package overlay

import (
	"bytes"
	"fmt"
	"log/slog"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/memnet"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// doctorSays waits until the checks of a name have all the parts, and returns them. Each is a line of state, peers, detail and fix.
func doctorSays(t *testing.T, n *Node, name string, parts ...string) (found []client.Check) {
	t.Helper()
	wait.Until(t, "the doctor finds it", func() error {
		d, err := n.Doctor(t.Context())
		if err != nil {
			return err
		}
		text := ""
		found = slices.DeleteFunc(d.Checks, func(c client.Check) bool { return c.Name != name })
		for _, c := range found {
			text += fmt.Sprintf("%s %v: %s; %s\n", c.State, c.Peers, c.Detail, c.Fix)
		}
		if i := slices.IndexFunc(parts, func(p string) bool { return !strings.Contains(text, p) }); i >= 0 {
			return fmt.Errorf("no %q in\n%s", parts[i], text)
		}
		return nil
	})
	return found
}

// sharedLog is a log that a test reads while a peer writes it.
type sharedLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *sharedLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *sharedLog) await(t *testing.T, part string) {
	t.Helper()
	wait.Until(t, "the log tells it", func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if !strings.Contains(l.text.String(), part) {
			return fmt.Errorf("no %q in\n%s", part, l.text.String())
		}
		return nil
	})
}

// The doctor follows a ring from two zones to three, and through the loss of one. Status, metrics and the log show the zones.
func TestDoctorOfZones(t *testing.T) { virtual(t, testDoctorOfZones) }

func testDoctorOfZones(t *testing.T) {
	log := new(sharedLog)
	s := ringOnSites(t, memnet.Line{Delay: 10 * time.Millisecond}, func(c *Config) {
		if c.Name == "a1" {
			c.Logger = slog.New(slog.NewTextHandler(log, nil))
		}
	}, 2, 1, 0)
	a := s.all[0]
	_, err := a.SetNamespace(t.Context(), Namespace{Name: "app", Class: client.ClassOrdered})
	wait.NoError(t, err)
	mustPut(t, a, "app/k", "v")
	_, err = a.Append(t.Context(), AppendSpec{Table: "clicks", Events: [][]byte{[]byte(`{"n":1}`)}})
	wait.NoError(t, err)
	doctorSays(t, s.at[1][0], "zones", `zone "a" would stop all keys, ordered namespace "app" and table "clicks": the ring has 2 zones`)

	c := s.add(t, 2, nil)
	doctorSays(t, a, "zones", `ok []: the loss of zone "a", "b" or "c" would stop nothing`)
	peers, err := a.Peers(t.Context())
	wait.NoError(t, err)
	ring, err := a.Ring(t.Context())
	wait.NoError(t, err)
	trace, err := a.Trace(t.Context(), "k")
	wait.NoError(t, err)
	if len(peers) != 4 || slices.ContainsFunc(peers, func(p client.PeerHealth) bool { return p.Zone != p.Name[:1] }) ||
		slices.ContainsFunc(ring.Peers, func(p client.PeerInfo) bool { return p.Zone != p.Name[:1] }) ||
		slices.ContainsFunc(trace.Voters, func(v client.Voter) bool { return v.Zone != v.Name[:1] }) {
		t.Errorf("peers %+v, ring %+v, trace %+v", peers, ring, trace)
	}

	s.cutOff(c)
	doctorSays(t, a, "zones", `warn [c1]: zone "c" is away`)
	log.await(t, `msg="all peers of a zone are gone" zone=c`)
	want := []client.Zone{{Name: "a", Peers: 2}, {Name: "b", Peers: 1}, {Name: "c", Away: 1}}
	wait.Until(t, "status and metrics miss the zone", func() error {
		status, err := a.Status(t.Context())
		page := httptest.NewRecorder()
		a.Metrics().ServeHTTP(page, httptest.NewRequest("GET", "/metrics", nil))
		for _, line := range []string{`zone_info{zone="a"} 1`, `zone_peers{zone="c"} 0`, `zone_away_peers{zone="c"} 1`} {
			if !strings.Contains(page.Body.String(), line) {
				return fmt.Errorf("no metric %s", line)
			}
		}
		if err != nil || status.Zone != "a" || !slices.Equal(status.Zones, want) {
			return fmt.Errorf("zone %q of %+v, %v", status.Zone, status.Zones, err)
		}
		return nil
	})
	s.Heal()
	log.await(t, `msg="a zone is back" zone=c`)
}

// The share of the keys that the doctor says a host would stop is that of the shards with most of their voters there.
func TestDoctorOfHosts(t *testing.T) { virtual(t, testDoctorOfHosts) }

func testDoctorOfHosts(t *testing.T) {
	var shared Config
	s := ringOnSites(t, memnet.Line{}, func(c *Config) {
		c.Shards, c.Zone = 64, ""
		switch c.Name {
		case "b1":
			shared = *c
		case "b2", "b3": // three of five, so that some shard has two of them
			c.Network, c.Listen = shared.Network, []string{strings.TrimSuffix(shared.Listen[0], "7") + c.Name[1:]}
		}
	}, 1, 3, 1)
	a, onHost := s.all[0], s.at[1]
	wait.Until(t, "the doctor names the share", func() error {
		if err := alike(s.all, 3); err != nil {
			return err
		}
		stopped := 0
		for id := range store.ShardID(64) {
			c := newestConfig(s.all, id)
			if len(slices.DeleteFunc(slices.Clone(onHost), func(n *Node) bool { return !c.IsVoter(n.mesh.Self) })) >= 2 {
				stopped++
			}
		}
		what := fmt.Sprintf("%.3g%% of the keys", 100*float64(stopped)/64)
		if stopped == 64 {
			what = "all keys"
		}
		if c := doctorSays(t, a, "hosts", "warn")[0]; !strings.Contains(c.Detail, "(b1, b2, b3) would stop "+what) || !strings.Contains(c.Fix, "--zone") {
			return fmt.Errorf("%+v, want %s", c, what)
		}
		return nil
	})
}

// A newcomer's doctor knows that the elders are in one zone, although it has seen no peer for longer than itself. The zones hold
// at the time that it names.
func TestDoctorOfYoungZones(t *testing.T) { virtual(t, testDoctorOfYoungZones) }

func testDoctorOfYoungZones(t *testing.T) {
	patient := func(c *Config) { c.SeatAfter = 10 * time.Minute }
	s := ringOnSites(t, memnet.Line{}, patient, 3, 0, 0)
	time.Sleep(30 * time.Second) // the ring ages
	s.add(t, 1, patient)
	c := s.add(t, 2, func(c *Config) { c.SeatAfter, c.Name = 10*time.Minute, "-c 1" })
	found := doctorSays(t, c, "zones", `zone "a" would stop all keys`, `only zone "a" has elders, until `, "peer promote b1 "+c.ID()+" ")
	if r := found[len(found)-1].Remedy; r == nil || r.Here || !slices.Equal(r.At, []string{"a1"}) {
		t.Errorf("the remedy is not at the inviter: %+v", r)
	}
	_, in, _ := strings.Cut(found[len(found)-1].Detail, "(in ")
	left, err := time.ParseDuration(strings.TrimSuffix(in, ")"))
	wait.NoError(t, err)
	time.Sleep(left * 3 / 4)
	doctorSays(t, s.all[0], "zones", `zone "a" would stop all keys`)
	time.Sleep(left / 4)
	doctorSays(t, c, "zones", "would stop nothing")
}

// The doctor says when a peer keeps nothing since the ring has too few shards.
func TestDoctorOfShards(t *testing.T) { virtual(t, testDoctorOfShards) }

func testDoctorOfShards(t *testing.T) {
	s := ringOnSites(t, memnet.Line{}, func(c *Config) { c.Shards, c.Zone = 1, "" }, 4)
	doctorSays(t, s.all[0], "shards", "outgrown its 1 shard", "1 of 4 peers", "peer init --shards 128")
	for _, name := range []string{"zones", "hosts"} {
		if found := doctorSays(t, s.all[0], name); len(found) > 0 {
			t.Errorf("without zones, and with a host for each peer: %+v", found)
		}
	}
}
