package compare

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// Locks, leadership and sessions hold, whichever peers die and join meanwhile.
func TestRecipes(t *testing.T) {
	tier.Real(t)
	need(t, "default-jdk-headless", "libzookeeper-java", "libcurator-recipes-java", "python3-kazoo")
	const first = 3
	r := startRing(t, first)
	r.Settle()
	for range first {
		r.Prepare()
	}
	all := strings.Join(r.ClientAddrs(), ",")
	const clients = "6"
	competitors := []*competitor{
		compete(t, "Curator", java(t, "CuratorRecipes", all, clients)),
		compete(t, "kazoo", exec.Command(python, filepath.Join("clients", "kazoo_recipes.py"), all, clients)),
	}
	for _, c := range competitors {
		c.log.Await("ready")
	}
	for i, victim := range r.Peers[:first] {
		next := r.Peers[first+i]
		t.Logf("the peer at %s dies, and one at %s joins", victim.ClientAddr, next.ClientAddr)
		victim.Kill()
		wait.NoError(t, r.Join(next))
		r.Settle()
	}
	for _, c := range competitors {
		c.end(t)
	}
}

// competitor is a process whose clients compete until its input ends.
type competitor struct {
	name  string
	input io.Closer
	log   *proctest.Process
}

func compete(t *testing.T, name string, cmd *exec.Cmd) *competitor {
	t.Helper()
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	return &competitor{name, input, proctest.Run(t, name, cmd)}
}

func (c *competitor) end(t *testing.T) {
	t.Helper()
	c.input.Close()
	if status := c.log.Wait(); status != 0 {
		t.Errorf("%s: exit %d", c.name, status)
		return
	}
	t.Logf("%s: %s", c.name, strings.TrimSpace(c.log.Log()))
}

// The tests of kazoo itself pass, but for those that want what we refuse, or stop servers.
func TestKazoo(t *testing.T) {
	tier.Real(t)
	need(t, "python3-kazoo", "python3-pytest", "python3-mock", "python3-objgraph")
	r := startRing(t, 3)
	args := []string{
		filepath.Join("clients", "kazoo_suite.py"), strings.Join(r.ClientAddrs(), ","),
		"test_barrier", "test_cache", "test_client", "test_connection", "test_counter", "test_election", "test_lease", "test_lock",
		"test_partitioner", "test_party", "test_queue", "test_watchers",
		"-TestReconfig", "-TestReadOnlyMode", // peers join and leave by themselves, and none serves alone
		"-test_update_host_list", "-test_request_queuing_session_expired", "-test_request_queuing_session_recovered", // these stop servers
	}
	cmd := exec.Command(python, args...)
	cmd.Env = append(os.Environ(), "ZOOKEEPER_VERSION=3.9.0")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	t.Logf("%s", out)
}

// commands are for ZooKeeper's own command line, each with what it has to show.
var commands = []struct{ line, want string }{
	{"create /cli one", "Created /cli"},
	{"create -s /cli/s- two", "Created /cli/s-0000000000"},
	{"create -e /cli/e three", "Created /cli/e"},
	{"create -c /cli/box", "Created /cli/box"},
	{"create -t 60000 /cli/brief", "Created /cli/brief"},
	{"create /cli one", "Node already exists: /cli"},
	{"ls /cli", "[box, brief, e, s-0000000000]"},
	{"get -s /cli", "one\ncZxid = "},
	{"set -s -v 0 /cli four", "dataVersion = 1"},
	{"set -v 0 /cli five", "version No is not valid : /cli"},
	{"get /cli", "four"},
	{"getAcl /cli", "'world,'anyone\n: cdrwa"},
	{"getEphemerals /cli", "[/cli/e]"},
	{"getAllChildrenNumber /cli", "4"},
	{"sync /cli", "Sync is OK"},
	{"addWatch /cli", ""},
	{"set /cli/e six", "type:NodeDataChanged path:/cli/e"},
	{"removewatches /cli", "type:PersistentWatchRemoved path:/cli"},
	{"delete /cli", "Node not empty: /cli"},
	{"deleteall /cli", ""},
	{"get /cli", "Node does not exist: /cli"},
	{"create -e /done", "Created /done"}, // the exit status is that of the last command
	{"quit", "state:Closed"},
}

// ZooKeeper's own command line has at every peer what it has at a server of ZooKeeper.
func TestCommandLine(t *testing.T) {
	tier.Real(t)
	need(t, "zookeeper", "libzookeeper-java", "default-jdk-headless")
	r := startRing(t, 3)
	input := ""
	for _, c := range commands {
		input += c.line + "\n"
	}
	addrs := []string{startZooKeeper(t)}
	for _, p := range r.Peers {
		addrs = append(addrs, p.ClientAddr)
	}
	var first string
	for _, addr := range addrs {
		cmd := exec.Command(commandLine, "-server", addr)
		cmd.Stdin = strings.NewReader(input)
		var shown, errors strings.Builder
		cmd.Stdout, cmd.Stderr = &shown, &errors
		if err := cmd.Run(); err != nil {
			t.Errorf("%v at %s", err, addr)
		}
		out := shown.String() + errors.String()
		for _, c := range commands {
			if !strings.Contains(out, c.want) {
				t.Errorf("%s at %s does not show %q", c.line, addr, c.want)
			}
		}
		out = varying.ReplaceAllString(out, "")
		if first == "" {
			first = out
		}
		if out != first {
			t.Errorf("at %s it shows\n%s\nwant, as at ZooKeeper\n%s", addr, out, first)
		}
	}
}

// varying is what differs between any two servers.
var varying = regexp.MustCompile(`(?m)^(SLF4J|Connecting to|.*[zZ]xid =|[cm]time =|ephemeralOwner =).*$`)
