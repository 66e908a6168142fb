package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spf13/pflag"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay/client"
)

func TestNamespaceSettings(t *testing.T) { bubble.Parallel(t, testNamespaceSettings) }

func testNamespaceSettings(t *testing.T) {
	p := startPeers(t, "ada")[0]
	if out := p.ok("ns", "set", "sessions", "--ttl", "1h", "--w", "all"); !strings.HasPrefix(out, "set sessions at 1 of 1 replicas") {
		t.Errorf("ns set: %q", out)
	}
	p.ok("ns", "set", "sessions", "--r", "one")
	var ns client.Namespace
	p.doc(&ns, "ns", "show", "sessions")
	if ns.TTL != time.Hour || ns.W != client.LevelAll || ns.R != client.LevelOne || ns.Class != "eventual" || ns.Replicas != 3 {
		t.Errorf("settings %+v", ns)
	}
	p.ok("put", "sessions/1", "v")
	p.ok("put", "sessions/2", "v", "--ttl", "0")
	var one, two client.Record
	p.doc(&one, "get", "sessions/1")
	p.doc(&two, "get", "sessions/2")
	if one.Expires.IsZero() || !two.Expires.IsZero() {
		t.Errorf("expiry: %v by the namespace, %v with --ttl 0", one.Expires, two.Expires)
	}
	if out := p.ok("ns", "ls"); !strings.Contains(out, "sessions   all  one  1h0m0s  eventual         3") {
		t.Errorf("ns ls:\n%s", out)
	}
	if out := p.ok("ns", "show", "plain"); !strings.Contains(out, "never") || !strings.Contains(out, "quorum") {
		t.Errorf("a namespace without settings:\n%s", out)
	}
	p.ok("ns", "set", "vault", "--n", "5")
	p.ok("ns", "set", "vault", "--ttl", "1h")
	if p.doc(&ns, "ns", "show", "vault"); ns.Replicas != 5 || ns.TTL != time.Hour {
		t.Errorf("settings %+v", ns)
	}
	var r client.Receipt
	if p.doc(&r, "put", "vault/1", "v"); r.N != 1 || r.W != 1 || len(r.Acks) != 1 {
		t.Errorf("receipt of five replicas in a ring of one: %+v", r)
	}
	if out := p.ok("trace", "vault/1"); !strings.Contains(out, "5 replicas") {
		t.Errorf("trace:\n%s", out)
	}
	p.run("ns", "set", "vault", "--n", "3").fails(client.CodeReplicasFixed, "5 replicas")
	p.run("ns", "set", "sessions", "--n", "5").fails(client.CodeReplicasFixed, "it has keys")
	p.run("ns", "set", "a", "--n", "0").fails(client.CodeUsage, "too few")
	p.run("ns", "set", "a", "--n", "8").fails(client.CodeUsage, "1 to 7")
	p.run("ns", "set", "a/b", "--w", "one").fails(client.CodeBadKey, "'/'", "fix: peer ns set --help")
	p.run("ns", "set", "a").fails(client.CodeUsage, "at least one of")
	p.run("ns", "set", "a", "--ttl", "-1s").fails(client.CodeUsage, "-1s")
}

// Commands and peers of an earlier release and of this one set and show settings at each other.
func TestUpgradeNamespaces(t *testing.T) {
	tier.Real(t)
	eachRelease(t, upgradeNamespaces)
}

func upgradeNamespaces(t *testing.T, oldBinary string) {
	old := &shell{t: t, home: filepath.Join(t.TempDir(), "old"), binary: oldBinary}
	old.ok("init", "--open", "--ring", "choir")
	oldPeer := old.start("--name", "old")
	young := &shell{t: t, home: filepath.Join(t.TempDir(), "new")}
	agreed(t, []*process{oldPeer, young.start("--name", "new", "--join", oldPeer.addr)})
	for i, peer := range []*shell{old, young} {
		first := &shell{t: t, home: peer.home, binary: oldBinary}
		second := &shell{t: t, home: peer.home}
		for range 2 {
			ns := fmt.Sprintf("songs%d%s", i, filepath.Base(first.binary))
			first.ok("ns", "set", ns, "--w", "all", "--n", "1")
			second.ok("ns", "set", ns, "--ttl", "1h")
			first.ok("ns", "set", ns, "--r", "one")
			second.ok("ns", "set", ns, "--w", "quorum")
			for _, s := range []*shell{first, second} {
				var got client.Namespace
				s.doc(&got, "ns", "show", ns)
				want := client.Namespace{Name: ns, W: client.LevelQuorum, R: client.LevelOne, TTL: time.Hour, Class: "eventual", Replicas: 1, Version: got.Version}
				if got != want {
					t.Errorf("%s at %s shows %+v, want %+v", s.binary, filepath.Base(s.home), got, want)
				}
			}
			first, second = second, first
		}
	}
}

// A setting may be of any of these types.
func TestSettingFlags(t *testing.T) {
	var (
		level client.Level
		ttl   time.Duration
		count int
		bytes int64
		on    bool
		text  string
	)
	flags := pflag.NewFlagSet("set", pflag.ContinueOnError)
	for name, to := range map[string]any{"level": &level, "ttl": &ttl, "count": &count, "bytes": &bytes, "on": &on, "text": &text} {
		settingFlag(flags, to, name, "")
	}
	err := flags.Parse([]string{"--level=all", "--ttl=1h", "--count=3", "--bytes=64KiB", "--on", "--text=x"})
	if err != nil || level != client.LevelAll || ttl != time.Hour || count != 3 || bytes != 64<<10 || !on || text != "x" {
		t.Error(level, ttl, count, bytes, on, text, err)
	}
}

// --history takes days as --ttl does, and warns of a number that users of etcd mean as hours.
func TestHistoryUnits(t *testing.T) { bubble.Parallel(t, testHistoryUnits) }

func testHistoryUnits(t *testing.T) {
	p := startPeers(t, "ada")[0]
	p.ok("ns", "set", "app", "--class", "ordered")
	for history, warns := range map[string]bool{"7d": false, "500000": false, "24": true} {
		if r := p.run("ns", "set", "app", "--history", history); r.code != 0 || strings.Contains(r.err, "revisions, not hours") != warns {
			t.Errorf("--history %s exits with %d: %s", history, r.code, r.err)
		}
	}
}
