package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// The commands that status and leave print work as they stand.
func TestPromoteAsAdvised(t *testing.T) { bubble.Parallel(t, testPromoteAsAdvised) }

func testPromoteAsAdvised(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) *shell { return &shell{t: t, home: filepath.Join(dir, name)} }
	ada, bob, cyd := at("ada"), at("bob"), at("cyd")
	ada.ok("init", "--shards", "4")
	peers := []*process{ada.start("--name", "ada")}
	token := strings.TrimSpace(ada.ok("invite", "--server"))
	peers = append(peers, bob.start("--name", "bob", "--join", token), cyd.start("--name", "cyd", "--join", token))
	agreed(t, peers)

	fix := "fix: at ada: peer promote --inviter bob --home " + ada.home + "\n"
	wait.For(t, "the peer that joins tells of the only inviter", func() bool { return strings.Contains(peers[2].Log(), "only ada may invite") })
	wait.For(t, "status has the command", func() bool { return strings.Contains(cyd.run("status").out, fix) })
	wait.For(t, "peers shows the roles", func() bool {
		return regexp.MustCompile(`\nada .* server, inviter\nbob .* server\ncyd .* server\n`).MatchString(bob.ok("peers"))
	})
	bob.run("promote", "cyd").fails(client.CodeRefused, "inviter")

	ada.ok("wait", "--timeout", "3m")
	r := ada.run("leave", "--timeout", "3m")
	advice := regexp.MustCompile(`fix: at bob: copy (\S+) of ada into (\S+), then run peer (.*)\n`).FindStringSubmatch(r.err)
	if r.code != 0 || !strings.Contains(r.err, "ada is the last peer that may invite") || advice == nil {
		t.Fatalf("exit %d\n%s", r.code, r.err)
	}
	key, err := os.ReadFile(advice[1])
	wait.NoError(t, err)
	wait.NoError(t, os.WriteFile(filepath.Join(advice[2], bootstrap.RingKeyFile), key, 0o600))
	if out := cyd.ok(strings.Fields(advice[3])...); out != "bob is a server, and may invite\n" {
		t.Errorf("promote prints %q", out)
	}
	bob.ok("invite")
	if out := bob.ok("demote", "cyd"); out != "cyd is no server\n" {
		t.Errorf("demote prints %q", out)
	}

	// An inviter without the ring's key has both ways that its error names.
	bob.ok("promote", "--inviter", "cyd")
	wait.For(t, "cyd may invite", func() bool { return cyd.run("invite", "--server").code == 0 })
	cyd.run("invite", "--server", "--inviter").fails(client.CodeRefused, "leave out --inviter", "copy ring.key")
	wait.NoError(t, os.WriteFile(filepath.Join(cyd.home, bootstrap.RingKeyFile), key, 0o600))
	cyd.ok("invite", "--server", "--inviter")

	wait.For(t, "the log tells of inviters", func() bool { return strings.Contains(peers[1].Log(), "learned of new inviters") })
	if log := peers[1].Log(); strings.Contains(log, "revocations received") || strings.Contains(log, "key changes received") {
		t.Errorf("nobody was revoked, and the log has\n%s", log)
	}
}
