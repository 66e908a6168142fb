package main

import (
	"crypto/sha256"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/grpc"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/updates"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// A ring of an earlier release is upgraded while it takes long values and compacts. Homes open with their history, and each release
// catches up by a copy from the other. A value of 1 MiB is refused by name until the last replica is upgraded. Then there is no way back.
func TestUpgradeLargeValues(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	const some, beyondLog = 2 << 20, 12 << 20 // a replica that misses the second amount needs a copy
	old := programs.Release(t, "a2b18ca")
	ring := proctest.Start(t, 3, proctest.Config{Binary: old, Names: []string{"ada", "bela", "elder"}, Serve: "etcd"})
	ada, bela, elder := ring.Peers[0], ring.Peers[1], ring.Peers[2]
	ada.Must("ns", "set", "bank", "--class", "ordered")
	ring.Settle()
	account, conns := updates.New(800<<10), make(map[*proctest.Peer]*grpc.ClientConn)
	for _, p := range ring.Peers {
		conns[p] = updates.Dial(t, p.ClientAddr)
	}
	isWhole := func(p *proctest.Peer) {
		t.Helper()
		account.Verify(t, conns[p]) // it has caught up after this
		account.Verify(t, conns[p]) // so it needs no other replica for the history
		if line := regexp.MustCompile(`.*(damaged|pausing the log).*`).FindString(p.Log()); line != "" {
			t.Fatalf("%s says: %s", p.Name, line)
		}
	}
	restart := func(p *proctest.Peer, program string) {
		t.Helper()
		p.Binary = program
		wait.NoError(t, p.Start())
		isWhole(p)
		account.Fill(t, conns[p], some)
		isWhole(p)
	}
	stop := func(p *proctest.Peer) {
		t.Helper()
		isWhole(p)
		wait.NoError(t, p.Signal(syscall.SIGTERM))
		p.Wait()
	}
	account.Fill(t, conns[ada], some)
	ada.Kill()
	account.Fill(t, conns[bela], beyondLog)
	restart(ada, programs.Peer(t)) // it copies from an old peer
	isWhole(bela)
	bela.Kill()
	restart(bela, programs.Peer(t)) // it has all in its own home
	elder.Kill()
	account.Fill(t, conns[bela], beyondLog)
	restart(elder, old) // it copies from a new peer

	value, file := strings.Repeat("x", 1<<20), filepath.Join(t.TempDir(), "value")
	wait.NoError(t, os.WriteFile(file, []byte(value), 0o600))
	has := func(key, want string) {
		t.Helper()
		wait.For(t, "elder has "+key, func() bool {
			out, err := elder.Run("get", key, "--r", "one")
			return err == nil && strings.TrimSpace(out) == want
		})
	}
	wait.Until(t, "the namespace has a leader", func() error { _, err := ada.Run("put", "bank/small", "fits"); return err })
	has("bank/small", "fits")
	if _, err := ada.Run("put", "bank/large", "--file", file); err == nil || !strings.Contains(err.Error(), "a newer release at elder") {
		t.Errorf("beside an older replica: %v", err)
	}
	stop(elder)
	restart(elder, programs.Peer(t))
	wait.Until(t, "the value is taken", func() error { _, err := ada.Run("put", "bank/large", "--file", file); return err })
	has("bank/large", value)

	elder.Kill()
	before := filesOf(t, elder.Home)
	if elder.Binary = old; elder.Start() == nil || !strings.Contains(elder.Log(), "run the version of peer that wrote this home, or a newer one") {
		t.Fatalf("the old release in a new home says:\n%s", elder.Log())
	}
	if after := filesOf(t, elder.Home); !maps.Equal(before, after) {
		t.Errorf("the old release has changed the home from\n%x\nto\n%x", before, after)
	}
	restart(elder, programs.Peer(t))
	isWhole(ada)
	isWhole(bela)
	t.Log(account)
}

// filesOf returns the checksums of the files of a home, but for its locks.
func filesOf(t *testing.T, home string) map[string][sha256.Size]byte {
	sums := make(map[string][sha256.Size]byte)
	wait.NoError(t, filepath.WalkDir(home, func(name string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() || e.Name() == "lock" {
			return err
		}
		b, err := os.ReadFile(name)
		sums[name] = sha256.Sum256(b)
		return err
	}))
	return sums
}
