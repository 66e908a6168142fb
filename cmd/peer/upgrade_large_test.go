package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// A value of 1 MiB is refused by name while one of three replicas runs an earlier release, and taken once that is upgraded.
func TestUpgradeLargeValues(t *testing.T) {
	t.Parallel()
	old := programs.Release(t, "a2b18ca")
	ring := proctest.Start(t, 3, proctest.Config{Binary: binary, Names: []string{"ada", "bela", "elder"}, Setup: func(p *proctest.Peer) {
		if p.Name == "elder" {
			p.Binary = old
		}
	}})
	ada, elder := ring.Peers[0], ring.Peers[2]
	ada.Must("ns", "set", "app", "--class", "ordered")
	ring.Settle()
	value, file := strings.Repeat("x", 1<<20), filepath.Join(t.TempDir(), "value")
	wait.NoError(t, os.WriteFile(file, []byte(value), 0o600))
	has := func(key, want string) {
		t.Helper()
		wait.Strict.For(t, "elder has "+key, func() bool {
			out, err := elder.Run("get", key, "--r", "one")
			return err == nil && strings.TrimSpace(out) == want
		})
	}
	wait.Until(t, "the namespace has a leader", func() error { _, err := ada.Run("put", "app/small", "fits"); return err })
	has("app/small", "fits")
	if _, err := ada.Run("put", "app/large", "--file", file); err == nil || !strings.Contains(err.Error(), "a newer release at elder") {
		t.Errorf("beside an older replica: %v", err)
	}

	elder.Kill()
	elder.Binary = binary
	wait.NoError(t, elder.Start())
	wait.Until(t, "the value is taken", func() error { _, err := ada.Run("put", "app/large", "--file", file); return err })
	has("app/large", value)
}
