package data_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/data"
	"github.com/chorus-net/chorus/overlay/overlaytest"
)

// roleVariable makes the test's program one that calls Main, and says how its function ends.
const roleVariable = "DATA_TEST_ROLE"

func TestMain(m *testing.M) {
	role := os.Getenv(roleVariable)
	if role == "" {
		os.Exit(m.Run())
	}
	data.Main(family, func(ctx ctx, n *overlay.Node) error {
		kept := noise.With(100).Of(counting(2, 1)).Keep()
		if err := firstByte.Of(kept).Save(ctx, n, "saved"); err != nil {
			return err
		}
		switch role {
		case "exit":
			os.Exit(3)
		case "fail":
			_, err := data.Load[int, int]("absent").Count(ctx, n)
			return err
		}
		return nil
	})
}

// program returns the command of a program that calls Main, and has its temporary files in dir.
func program(t *testing.T, dir, role string, env ...string) *exec.Cmd {
	cmd := exec.CommandContext(t.Context(), os.Args[0])
	cmd.Env = append(append(os.Environ(), "TMPDIR="+dir, roleVariable+"="+role), env...)
	return cmd
}

// A program drops nothing. It leaves no files, and the next one removes those of a program that has not closed its peer.
func TestMainLeavesNoFiles(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	dir := t.TempDir()
	for _, c := range []struct {
		role, env, prints string
		status, folders   int
	}{
		{role: "exit", status: 3, folders: 1},
		{role: "save"},
		{role: "fail", prints: "error: table \"absent\"", status: 1},
		{role: "save", env: "CHORUS_JOIN=", prints: "CHORUS_JOIN is empty", status: 1},
		{role: "save", env: "CHORUS_SERVE=1", prints: "set CHORUS_JOIN", status: 1},
	} {
		cmd := program(t, dir, c.role, c.env)
		out, _ := cmd.CombinedOutput()
		folders, _ := filepath.Glob(filepath.Join(dir, "*"))
		if cmd.ProcessState.ExitCode() != c.status || !strings.Contains(string(out), c.prints) || len(folders) != c.folders {
			t.Errorf("%+v: %v, and %q are left:\n%s", c, cmd.ProcessState, folders, out)
		}
	}
}

// Programs join a ring of one peer. One saves a set there, and one runs tasks. The ring then goes on without them.
func TestMainJoinsAndLeaves(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	n, err := overlay.Join(t.Context(), overlay.Config{Create: true, Shards: 16, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Workers: -1})
	wait.NoError(t, err)
	defer n.Close()
	invitation, err := n.Invite(t.Context(), client.InviteSpec{})
	wait.NoError(t, err)
	join := "CHORUS_JOIN=" + invitation.Token
	if out, err := program(t, t.TempDir(), "save", join).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	worker := program(t, t.TempDir(), "exit", join, "CHORUS_SERVE=1")
	worker.Stderr = t.Output()
	wait.NoError(t, worker.Start())
	var sum []int
	wait.Until(t, "the worker runs the tasks", func() (err error) {
		sum, err = raise.Of(data.Load[int, []int]("saved")).Reduce(t.Context(), n, add)
		return err
	})
	if fmt.Sprint(sum) != "[10100]" {
		t.Errorf("sum is %v", sum)
	}
	wait.NoError(t, errors.Join(worker.Process.Signal(os.Interrupt), worker.Wait()))
	wait.NoError(t, n.DropTable(t.Context(), "saved"))
}

// A program that has not stayed long enough to get keys has nothing to hand over. The others must not take its quick leave for a crash.
func TestQuickLeaveIsNoCrash(t *testing.T) { bubble.Parallel(t, testQuickLeaveIsNoCrash) }

func testQuickLeaveIsNoCrash(t *testing.T) {
	ring := overlaytest.Start(t, 3, func(_ int, c *overlay.Config) { c.SeatAfter = 0 })
	n, err := overlay.Join(t.Context(), ring.Config())
	wait.NoError(t, err)
	wait.NoError(t, n.Leave(t.Context()))
	for _, other := range ring.Nodes() {
		d, err := other.Doctor(t.Context())
		if err != nil || slices.ContainsFunc(d.Checks, func(c client.Check) bool { return c.Name == "peers" && slices.Contains(c.Peers, n.Name()) }) {
			t.Errorf("%s finds %+v, %v", other.Name(), d.Checks, err)
		}
	}
}
