//go:build amd64 || arm64

package launch

import (
	"os"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/chorus-net/chorus/internal/dev/leaktest"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// The launchers of these tests use only what Linux 6.2 has.
func TestMain(m *testing.M) {
	if _, err := landlock(); err == nil {
		landlock = func() (features, error) { return features{files: unix.LANDLOCK_ACCESS_FS_TRUNCATE<<1 - 1}, nil }
	}
	RunIfChild()
	leaktest.Run(m)
}

// Without Landlock's scopes the launcher decides on signals. Signal 0 only asks for the permission.
func TestOlderKernels(t *testing.T) {
	tier.Real(t)
	if err := Confinable(); err != nil {
		t.Skip(err)
	}
	l, err := New(t.TempDir())
	wait.NoError(t, err)
	defer l.Close()
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	wait.NoError(t, err)
	defer null.Close()
	for script, want := range map[string]int{
		"kill -0 $0": 1, "kill -0 $PPID": 1, "kill -0 $$": 0, "sleep 60 & kill -9 $!; wait $!": 128 + 9,
	} {
		wait.NoError(t, l.Start(&Spec{
			Path: "/bin/sh", Args: []string{"sh", "-c", script, strconv.Itoa(os.Getpid())}, Dir: t.TempDir(), Env: []string{"PATH=/usr/bin:/bin"},
			Jail: &Jail{Read: []string{"/usr", "/bin", "/lib", "/lib64", "/etc/ld.so.cache"}, Write: []string{os.DevNull}},
		}, null, null, null))
		if end := wait.Receive(t, "the end", l.Ended()); end != (End{Status: want}) {
			t.Errorf("%s: %+v, want the status %d", script, end, want)
		}
	}
}
