package report

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

// laidOut returns a closed ring of elders with 256 shards. The first letter of a peer's name is its zone. Each further
// argument has the voters of an equal part of the shards.
func laidOut(peers string, parts ...string) *layout {
	l := &layout{now: time.Now(), shards: 256, replicas: 3, byID: make(map[chord.PeerID]*member)}
	for name := range strings.FieldsSeq(peers) {
		m := &member{Peer: chord.Peer{ID: chord.PeerID(name), Name: name, Zone: name[:1], Weight: 100, Level: wire.Level}, room: math.Inf(1)}
		l.members, l.byID[m.ID] = append(l.members, m), m
	}
	for i, voters := range parts {
		l.runs = append(l.runs, runOf(i*l.shards/len(parts), l.shards/len(parts), voters))
	}
	return l
}

func runOf(first, count int, voters string) wire.ShardRun {
	r := wire.ShardRun{First: store.ShardID(first), Count: count, Config: store.Config{Epoch: 1}}
	for name := range strings.FieldsSeq(voters) {
		r.Config.Voters = append(r.Config.Voters, store.Voter{Peer: chord.PeerID(name)})
	}
	return r
}

// set changes some members.
func (l *layout) set(peers string, change func(*member)) *layout {
	for name := range strings.FieldsSeq(peers) {
		change(l.byID[chord.PeerID(name)])
	}
	return l
}

// with changes the ring.
func (l *layout) with(change func(*layout)) *layout { change(l); return l }

// wantChecks compares findings with patterns, in which * stands for any text.
func wantChecks(t *testing.T, got []client.Check, want ...string) {
	t.Helper()
	var lines []string
	for _, c := range got {
		if c.State == client.CheckFail || (c.State == client.CheckOK) != (c.Fix == "") {
			t.Errorf("%+v is neither well nor a warning with a fix", c)
		}
		lines = append(lines, fmt.Sprintf("%s %s %v: %s; fix: %s", c.State, c.Name, c.Peers, c.Detail, c.Fix))
	}
	matches := func(line, pattern string) (ok bool) {
		for part := range strings.SplitSeq(pattern, "*") {
			if _, line, ok = strings.Cut(line, part); !ok {
				break
			}
		}
		return ok
	}
	if !slices.EqualFunc(lines, want, matches) {
		t.Errorf("found\n%s\nwant\n%s", strings.Join(lines, "\n"), strings.Join(want, "\n"))
	}
}

func TestChecksOfZonesAndHosts(t *testing.T) {
	const six = "a1 a2 b1 b2 c1 c2"
	spread := func() *layout { return laidOut(six, "a1 b1 c1", "a2 b2 c2") }
	uneven := func() *layout { return laidOut(six, "a1 a2 b1", "a1 b1 c1", "a2 b2 c2", "a2 b2 c1") }
	onHosts := func(m *member) { m.host, m.Zone = "10.0.0."+m.Zone, "" }
	away := func(m *member) { m.away = true }
	full := func(m *member) { m.full = true }
	const quarter, well = `warn zones *loss of zone "a" would stop 25% of the keys*`, `ok zones *loss of zone "a", "b" or "c" would stop nothing`
	for name, c := range map[string]struct {
		ring *layout
		want []string
	}{
		"three zones":          {spread(), []string{well}},
		"no zones":             {uneven().set(six, func(m *member) { m.Zone = "" }), nil},
		"one machine":          {uneven().set(six, func(m *member) { m.Zone, m.host = "", "10.0.0.1" }), nil},
		"hosts that are zones": {spread().set(six, func(m *member) { m.host = m.Zone }), []string{well}},
		"hosts":                {uneven().set(six, onHosts), []string{"warn hosts *host 10.0.0.a (a1, a2) would stop 25% of the keys*no zone in common*--zone"}},
		"lucky hosts":          {spread().set(six, onHosts), []string{"ok hosts *would stop nothing"}},
		"two hosts":            {laidOut("a1 a2 b1", "a1 a2 b1").set("a1 a2 b1", onHosts), []string{"warn hosts *all keys: the peers are on 2 hosts*add peers on another host"}},
		"two zones on a host":  {spread().set("a1 b1", func(m *member) { m.host = "x" }).set("c1", func(m *member) { m.host = "y" }), []string{well, "warn hosts *host x (a1, b1) would stop 50%"}},
		"one zone":             {laidOut("a1 a2 a3", "a1 a2 a3"), []string{`warn zones *"a" would stop all keys: the ring has 1 zone,*another zone`}},
		"two zones":            {laidOut("a1 a2 b1 b2", "a1 a2 b1", "a1 b1 b2"), []string{`zone "a" or "b" would stop 50% of the keys*the ring has 2 zones*another zone`}},
		"moving":               {uneven(), []string{quarter + "have not moved*peer wait"}},
		"open":                 {uneven().with(func(l *layout) { l.open = true }), []string{"an open ring ignores them", quarter + "an open ring ignores zones*closed ring"}},
		"older": {
			uneven().set("c2", func(m *member) { m.Level, m.Zone = 0, "" }),
			[]string{"warn zones [c2]: the release knows no zones", quarter + "older release: c2*upgrade"},
		},
		"elders in one zone": {
			uneven().set("b1 b2 c1 c2", func(m *member) { m.elderIn = 5 * time.Hour }).set("c2", func(m *member) { m.elderIn = time.Hour }),
			[]string{quarter + `only zone "a" has elders, until * (in 1h0m0s); fix: promote`},
		},
		"newcomers": {
			uneven().set("c1 c2", func(m *member) { m.elderIn, m.provenIn = time.Hour, time.Minute }),
			[]string{quarter + "newcomers, until * (in 1m0s); fix: promote"},
		},
		"short of room": {uneven().set("c1 c2", func(m *member) { m.Short = true }), []string{quarter + `"c" are short of room`}},
		"a full zone":   {spread().set("c1 c2", full), []string{`zone "a" or "b" would stop writes to all keys: there is no room for them at c1, c2*--quota`}},
		"a full peer":   {spread().set("c1", full), []string{`zone "a" or "b" would stop writes to 50% of the keys`}},
		"full already":  {spread().set("b1 c1", full), nil},
		"a peer away":   {spread().set("c1", away), []string{`zone "a" or "b" would stop 50%*other replicas of them are away`}},
		"a zone away":   {spread().set("c1 c2", away), []string{`warn zones [c1 c2]: zone "c" is away`, `zone "a" or "b" would stop all keys*are away`}},
		"a zone replaced": {
			laidOut(six, "a1 a2 b1").set("c1 c2", away),
			[]string{`zone "c" is away`, `"a" would stop all keys: the ring has 2 zones*fix: bring zone "c" back`},
		},
		"stopped already": {laidOut(six, "a1 b1 c1").set("a1 b1", away), nil},
		"two replicas":    {laidOut("a1 b1 c1", "a1 b1").with(func(l *layout) { l.replicas = 2 }), []string{`"a" or "b" would stop all keys: the ring keeps 2 replicas`}},
		"four replicas": {
			spread().with(func(l *layout) { l.runs = append(l.runs, runOf(4*256, 256, "a1 a2 b1 c1")) }),
			[]string{`"a" would stop keys of the namespaces with 4 replicas, lists of all keys and backups: the ring has 3 zones, and 4 replicas need 4`},
		},
		"one replica": {
			spread().with(func(l *layout) { l.runs = append(l.runs, runOf(256, 9, "a1"), runOf(300, 9, "b1")) }),
			[]string{`"a" or "b" would stop keys of the namespaces with 1 replica, lists of all keys and backups: they have fewer than 3*peer ns ls`},
		},
		"ordered": {
			spread().with(func(l *layout) {
				r := runOf(store.OrderedBank*256, 1, "b1 b2 c1")
				r.Namespaces, r.Tables = []string{"app"}, []string{"clicks"}
				l.runs = append(l.runs, r)
			}),
			[]string{`"b" would stop ordered namespace "app" and table "clicks": `},
		},
		"untold":   {spread().with(func(l *layout) { l.runs = l.runs[:1] }), []string{"warn zones *128 of 256 shards were not checked"}},
		"a loner":  {spread().set("c2", func(m *member) { m.Zone = "" }), []string{"warn zones [c2]: no zone is set", well}},
		"misspelt": {laidOut("A1 a2 a3 b1 c1", "a2 b1 c1"), []string{`warn zones [A1]: zone "A" looks like "a"`, "ok zones"}},
		"a small zone": {
			laidOut("a1 a2 a3 b1 b2 c1", "a1 b1 c1"),
			[]string{`warn zones [c1]: zone "c" has 1 peer, and has to keep a copy of all keys*3.0 times`, well},
		},
		"a large loner":  {laidOut("a1 a2 a3 b1 b2 c1", "a1 b1 c1").set("c1", func(m *member) { m.Weight = 200 }), []string{well}},
		"a small fourth": {laidOut("a1 a2 a3 b1 c1 d1", "a1 b1 c1"), []string{"ok zones"}},
		"a small quota":  {spread().set("c1 c2", func(m *member) { m.room = 1 << 20 }), []string{`zone "c" has 2 peers*room of 2.0 MiB bounds`, well}},
	} {
		t.Run(name, func(t *testing.T) { wantChecks(t, c.ring.checks(false), c.want...) })
	}
}

// However many zones would stop something, the findings are few, and the worst come first.
func TestManyLosses(t *testing.T) {
	var peers []string
	var runs []wire.ShardRun
	for i := range 12 {
		z := string(rune('a' + i))
		peers, runs = append(peers, z+"1", z+"2"), append(runs, runOf(20*i, i+1, z+"1 "+z+"2 z1"))
	}
	l := laidOut(strings.Join(peers, " ") + " z1")
	l.runs = runs
	got := l.checkLosses()
	if len(got) != maxNamed+2 || got[0].About != "l" || !strings.Contains(got[maxNamed].Detail, `zone "a", "b", "c" or "d" would stop data too`) {
		t.Errorf("%+v", got)
	}
}

func TestAlikeNames(t *testing.T) {
	for _, pair := range [][2]string{{"EU", "eu"}, {"eu-west", "eu_west"}, {"eu", "eu "}, {"rack-1", "rack1"}, {"frankfrut", "frankfurt"}, {"Frankfurt", "frankfut"}} {
		if got := alikeNames(pair[:]); !slices.Equal(got, [][2]string{pair}) {
			t.Errorf("%q: %q", pair, got)
		}
	}
	apart := strings.Fields("a b rack1 rack2 rack12 rack21 rack1-11 rack11-1 eu-west-1 eu-west-1a eu-west-1b eu-east-1a us-east aus-east 10.0.1.11 10.0.11.1 zone-ab zone-ba 東京 大阪")
	if got := alikeNames(apart); got != nil {
		t.Errorf("%q are taken for mistakes", got)
	}
}

func TestHostOf(t *testing.T) {
	const relayed = "/ip4/203.0.113.9/tcp/1/p2p/12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA/p2p-circuit"
	for want, addrs := range map[string][]string{
		"":                     {"/ip4/127.0.0.1/tcp/1", "/ip6/::1/tcp/1", "/ip6/fe80::1/tcp/1", relayed, "nonsense"},
		"10.0.0.1 172.17.0.1":  {"/ip4/172.17.0.1/tcp/1", "/ip4/10.0.0.1/tcp/1", "/ip4/10.0.0.1/udp/2/quic-v1"},
		"10.0.0.2 2001:db8::1": {"/ip6/2001:db8::1/tcp/1", "/ip4/10.0.0.2/tcp/1", "/ip4/127.0.0.1/tcp/1"},
	} {
		if got := hostOf(addrs); got != want {
			t.Errorf("%q: host %q, want %q", addrs, got, want)
		}
	}
}

// Each shard counts once, by its newest configuration. Runs that do not fit the ring are dropped.
func TestNewestRuns(t *testing.T) {
	newer := runOf(4, 8, "b")
	newer.Config.Epoch = 2
	got := newestRuns([]wire.ShardRun{runOf(0, 8, "a"), runOf(0, 8, "a"), newer, runOf(12, 8, "c"), runOf(store.MaxShards-1, 1, "c")}, 16)
	if diff := cmp.Diff([]wire.ShardRun{newer, runOf(0, 4, "a")}, got); diff != "" {
		t.Error(diff)
	}
}

func TestCheckShards(t *testing.T) {
	ring := func(shards int, seats ...int) *layout {
		l := laidOut("a1 a2 a3 a4 a5 b1")
		l.shards = shards
		for i, m := range l.members {
			m.Zone, m.seats = "", seats[i]
		}
		return l
	}
	wantChecks(t, ring(1, 1, 1, 1, 0, 0, 0).checkShards(), "warn shards [a4 a5 b1]: the ring has outgrown its 1 shard*3 of 6 peers*--shards 128 ")
	wantChecks(t, ring(8, 8, 3, 3, 3, 3, 4).checkShards(), "warn shards [a1]*keeps 8 of them, 2.0 times its share")
	wantChecks(t, ring(8, 5, 3, 4, 4, 4, 4).checkShards())
	wantChecks(t, ring(256, 256, 256, 256, 0, 0, 0).checkShards()) // more shards would not help
	wantChecks(t, ring(8, 8, 3, 3, 3, 3, 4).set("a1", func(m *member) { m.Weight = 200 }).checkShards())
	wantChecks(t, ring(8, 8, 3, 3, 3, 3, 4).set("a1", func(m *member) { m.Zone = "x" }).checkShards())
	wantChecks(t, ring(8, 8, 8, 8, 0, 0, 0).set("a4 a5 b1", func(m *member) { m.elderIn = time.Hour }).checkShards())
	wantChecks(t, ring(1, 1, 1, 1, 0, 0, 0).checks(true))
}

func TestCheckLeave(t *testing.T) {
	const five = "a1 a2 b1 b2 c1"
	noZone := func(m *member) { m.Zone = "" }
	for name, c := range map[string]struct {
		ring *layout // c1 leaves
		want []string
	}{
		"the third zone":  {laidOut(five), []string{`warn zones *c1 is the last peer of zone "c"*has 2 zones`}},
		"the second zone": {laidOut("a1 a2 a3 c1"), []string{"has 1 zone,"}},
		"a fourth zone":   {laidOut(five + " d1"), nil},
		"one of a zone":   {laidOut(five + " c2"), nil},
		"both of a zone":  {laidOut(five+" c2").set("c2", func(m *member) { m.Weight = 0 }), []string{"last peer of zone"}},
		"a loner":         {laidOut(five).set("c1", noZone), []string{"c1 counts as a zone of its own"}},
		"no zones":        {laidOut(five).set(five, noZone), nil},
		"open":            {laidOut(five).with(func(l *layout) { l.open = true }), nil},
		"the third host":  {laidOut(five).set(five, func(m *member) { m.host, m.Zone = m.Zone, "" }), []string{"warn hosts *are on 2 hosts"}},
		"one machine":     {laidOut(five).set(five, func(m *member) { m.host, m.Zone = "x", "" }), nil},
		"three peers":     {laidOut("a1 b1 c1").set("a1 b1 c1", noZone), []string{"warn voters *only a1 and b1 remain"}},
		"two peers":       {laidOut("a1 c1"), []string{"only a1 remains"}},
		"the last peer":   {laidOut("c1"), nil},
		"one replica":     {laidOut("a1 b1 c1").with(func(l *layout) { l.replicas = 1 }), nil},
	} {
		t.Run(name, func(t *testing.T) { wantChecks(t, c.ring.checkLeave("c1"), c.want...) })
	}
}

func TestWhenReplaced(t *testing.T) {
	for away, want := range map[string]string{
		"a1":    "after 30 s",
		"c1":    "after 30 s",
		"a1 a2": `after 5 minutes for zone "a", which is away as a whole, and otherwise after 30 s`,
	} {
		if got := laidOut("a1 a2 b1 c1").set(away, func(m *member) { m.away = true }).whenReplaced(30 * time.Second); got != want {
			t.Errorf("without %s: %s", away, got)
		}
	}
}
