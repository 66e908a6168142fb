package main

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay/client"
)

// A home that was copied, as with the machine that it is on, does not run beside its original.
func TestCopiedHome(t *testing.T) { bubble.Parallel(t, testCopiedHome) }

func testCopiedHome(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a ring")
	}
	peers := startPeers(t, "ada", "bob")
	ada, bob := peers[0], peers[1]
	if code := bob.signal(syscall.SIGTERM); code != 0 {
		t.Fatalf("SIGTERM: exit %d\n%s", code, bob.Log())
	}
	clone := &shell{t: t, home: filepath.Join(filepath.Dir(ada.home), "clone")}
	if err := os.CopyFS(clone.home, os.DirFS(bob.home)); err != nil {
		t.Fatal(err)
	}
	// What is copied by other means keeps its mode.
	if err := os.Chmod(filepath.Join(clone.home, "identity.key"), 0o600); err != nil {
		t.Fatal(err)
	}
	bob = bob.start("--name", "bob")
	agreed(t, []*process{ada, bob})
	clone.run("run", "--listen", "/ip4/127.0.0.1/tcp/0", "--join", ada.addr).fails(client.CodeTwin, "identity", "fix: ")
	agreed(t, []*process{ada, bob})
}
