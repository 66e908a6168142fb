package compare

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// startRing starts peers that serve clients of ZooKeeper.
func startRing(t *testing.T, peers int) *proctest.Ring {
	t.Helper()
	return proctest.Start(t, peers, proctest.Config{Init: []string{"--open"}, Flags: []string{"--workers", "-1"}, Serve: "zookeeper"})
}

// startZooKeeper runs a real server of ZooKeeper, and returns its address.
func startZooKeeper(t *testing.T) string {
	t.Helper()
	dir, addr := t.TempDir(), proctest.FreeAddr(t)
	_, port, _ := net.SplitHostPort(addr)
	config := filepath.Join(dir, "zoo.cfg")
	text := fmt.Sprintf("tickTime=2000\ndataDir=%s\nclientPortAddress=127.0.0.1\nclientPort=%s\nmaxClientCnxns=0\nadmin.enableServer=false\n", dir, port)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	log := proctest.Run(t, "ZooKeeper", exec.Command("java", "-cp", *classPath, "-Dzookeeper.extendedTypesEnabled=true",
		"-Dzookeeper.forceSync=no", "org.apache.zookeeper.server.ZooKeeperServerMain", config))
	listening(t, addr, log)
	return addr
}

// listening waits until a server answers. A client that connects before would wait for long.
func listening(t *testing.T, addr string, log *proctest.Process) {
	t.Helper()
	wait.For(t, "ZooKeeper serves at "+addr, func() bool {
		if !log.Running() {
			t.Fatalf("ZooKeeper at %s has ended", addr)
		}
		status, _ := word(addr, "srvr")
		return strings.Contains(status, "Mode: ")
	})
}

// word returns the answer to the four letters that operators send.
func word(addr, letters string) (string, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
	if _, err := io.WriteString(conn, letters); err != nil {
		return "", err
	}
	b, err := io.ReadAll(conn)
	return string(b), err
}
