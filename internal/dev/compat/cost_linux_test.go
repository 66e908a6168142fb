package compat

import (
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// cost is what three servers have used together.
type cost struct {
	seconds   float64 // of processor time
	peak, own float64 // MiB: the most that was resident, and what is resident at the end without mapped files
	written   float64 // MiB
}

// testKubernetesCost gives three members of etcd and three peers the same work of a control plane, and logs what each have used.
func testKubernetesCost(t *testing.T) {
	var etcd, chorus cost
	t.Run("etcd", func(t *testing.T) {
		c := newControlPlane(t)
		etcd = c.costOf(c.startMembers())
	})
	t.Run("chorus", func(t *testing.T) {
		c := newControlPlane(t)
		var servers []*proctest.Process
		r := c.startServers()
		for _, p := range r.Peers {
			servers = append(servers, p.Process)
		}
		chorus = c.costOf(servers)
	})
	if t.Failed() {
		return
	}
	version, err := output("etcd", "--version")
	wait.NoError(t, err)
	t.Log(strings.SplitN(version, "\n", 2)[0])
	row := func(what string, mine, theirs float64) {
		t.Logf("%-28s Chorus %7.1f   etcd %7.1f   ratio %.2f", what, mine, theirs, mine/theirs)
	}
	row("processor seconds", chorus.seconds, etcd.seconds)
	row("most resident MiB", chorus.peak, etcd.peak)
	row("anonymous MiB at the end", chorus.own, etcd.own)
	row("MiB written", chorus.written, etcd.written)
}

// startMembers starts three members of etcd on the servers' hosts. As with kubeadm, they encrypt what they send each other.
func (c *controlPlane) startMembers() (members []*proctest.Process) {
	all := fmt.Sprintf("m0=https://%s:2380,m1=https://%s:2380,m2=https://%s:2380", serverAddr(0), serverAddr(1), serverAddr(2))
	for i, host := range strings.Fields(os.Getenv(hostsVariable)) {
		members = append(members, start(c.t, words(fmt.Sprintf(`ip netns exec %s etcd --name m%d --data-dir m%[2]d --initial-cluster %s
			--listen-peer-urls https://%[4]s:2380 --initial-advertise-peer-urls https://%[4]s:2380 --peer-auto-tls --snapshot-count 10000
			--listen-client-urls https://%[4]s:2379 --advertise-client-urls https://%[4]s:2379 --enable-grpc-gateway=false
			--cert-file server.crt --key-file server.key --client-cert-auth --trusted-ca-file ca.crt`, host, i, all, serverAddr(i)))...))
	}
	until(c.t, "etcd is healthy", func() error {
		_, err := output(words("etcdctl --cacert ca.crt --cert client.crt --key client.key endpoint health --cluster --endpoints https://" + serverAddr(0) + ":2379")...)
		return err
	}, members...)
	return members
}

// costOf runs a control plane, and returns what the servers have used from the start of the API server on. No server is killed.
func (c *controlPlane) costOf(servers []*proctest.Process) cost {
	before := used(c.t, servers)
	c.startAPIServer(append(c.command("kube-apiserver"), "--etcd-compaction-interval=15s"))
	start(c.t, append(c.command("kube-controller-manager"), "--flex-volume-plugin-dir="+c.t.TempDir())...)
	start(c.t, c.command("kube-scheduler")...)
	c.answers("the controller manager leads", core+"/serviceaccounts/default", http.StatusOK)
	c.must("POST", "/api/v1/nodes", `{"metadata":{"name":"node"},"status":{"allocatable":{"pods":"100"}}}`)
	early := c.must("GET", configMaps, "").Metadata.ResourceVersion
	for round := range 3 {
		changes := c.watch(c.must("GET", configMaps, "").Metadata.ResourceVersion)
		var names []string
		for i := 3 * round; i < 3*round+3; i++ {
			names = append(names, c.createConfigMaps(i*batch, func() {})...)
			c.deploy(i)
		}
		c.checkPages(names)
		c.must("DELETE", configMaps+ours, "")
		c.checkChanges(changes, names)
	}
	c.checkLargeObjects()
	c.answers("an old version is compacted", core+"/events?resourceVersionMatch=Exact&resourceVersion="+early, http.StatusGone)
	after := used(c.t, servers)
	after.seconds -= before.seconds
	after.written -= before.written
	return after
}

// used returns what processes have used since they began.
func used(t *testing.T, list []*proctest.Process) (sum cost) {
	for _, p := range list {
		// number returns the word at a place after a label, in a file that describes the process.
		number := func(file, label string, place int) float64 {
			text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.Cmd.Process.Pid, file))
			wait.NoError(t, err)
			_, rest, _ := strings.Cut(string(text), label)
			n, err := strconv.ParseFloat(strings.Fields(rest)[place], 64)
			wait.NoError(t, err)
			return n
		}
		sum.seconds += (number("stat", ") ", 11) + number("stat", ") ", 12)) / 100
		sum.peak += number("status", "VmHWM:", 0) / (1 << 10)
		sum.own += number("status", "RssAnon:", 0) / (1 << 10)
		sum.written += number("io", "\nwrite_bytes:", 0) / (1 << 20)
	}
	return sum
}
