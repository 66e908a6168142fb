package compat

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

var kubernetesNeeds = []need{
	condaForge("kube-apiserver", "kubernetes-server"), condaForge("kubeadm", "kubernetes-server"),
	debian("openssl", "openssl"), debian("curl", "curl"), debian("etcdctl", "etcd-client"),
}

const (
	core       = "/api/v1/namespaces/default"
	configMaps = core + "/configmaps"
	secrets    = core + "/secrets"
	// batch is how many ConfigMaps are created around the death of one server.
	batch = 200
	// ours selects these ConfigMaps.
	ours = "?labelSelector=test"
)

// testKubernetes follows docs/kubernetes.md from nothing to a control plane, and uses that while servers die.
func testKubernetes(t *testing.T) {
	c := newControlPlane(t)
	r := c.startServers()
	c.checkAccess()
	c.checkKubeadm()

	// These flags only make things happen sooner.
	server := c.startAPIServer(append(c.command("kube-apiserver"), "--event-ttl=10s", "--lease-reuse-duration-seconds=1", "--etcd-compaction-interval=15s"))
	manager := start(t, append(c.command("kube-controller-manager"), "--flex-volume-plugin-dir="+t.TempDir())...)
	scheduler := start(t, c.command("kube-scheduler")...)
	c.answers("the controller manager leads", core+"/serviceaccounts/default", http.StatusOK)
	c.must("POST", "/api/v1/nodes", `{"metadata":{"name":"node"},"status":{"allocatable":{"pods":"100"}}}`)
	c.must("POST", core+"/events", `{"metadata":{"name":"brief"},"involvedObject":{"namespace":"default"}}`)
	early := c.must("GET", configMaps, "").Metadata.ResourceVersion
	changes := c.watch(early)

	var names []string
	r.killEachAmid(func(i int, kill func()) {
		names = append(names, c.createConfigMaps(i*batch, kill)...)
		c.deploy(i)
	})
	c.checkPages(names)
	c.checkLargeObjects()
	c.must("DELETE", configMaps+ours, "")
	c.checkChanges(changes, names)
	c.answers("the Event has expired", core+"/events/brief", http.StatusNotFound)
	c.answers("an old version is compacted", core+"/events?resourceVersionMatch=Exact&resourceVersion="+early, http.StatusGone)

	if probes := c.follow(nil, "curl"); strings.Count(probes, "is healthy") != 3 {
		t.Errorf("etcdctl does not find three healthy servers:\n%s", probes)
	}
	c.follow(nil, "etcdctl --endpoints")
	c.follow(r.Peers[0], "peer backup")
	if !server.Running() || !manager.Running() || !scheduler.Running() {
		t.Error("a part of the control plane has ended, as it does when it loses its lease")
	}
}

// checkAccess checks that only the client's certificate is let in.
func (c *controlPlane) checkAccess() {
	for certificate, admitted := range map[string]bool{"--cert client.crt --key client.key": true, "--cert server.crt --key server.key": false, "": false} {
		_, err := output(words("curl -sS --fail-with-body --cacert ca.crt " + certificate + ` -d {"key":"YQ=="} https://` + serverAddr(0) + ":2379/v3/kv/range")...)
		if admitted != (err == nil) {
			c.t.Errorf("a read with %q: %v", certificate, err)
		}
	}
}

// checkKubeadm checks that kubeadm accepts the servers, and gives the API server the flags that the manual shows.
func (c *controlPlane) checkKubeadm() {
	out, _ := c.kubeadm("preflight", "-v=1") // it fails for the lack of a kubelet
	if !strings.Contains(out, "validating the external etcd version") || strings.Contains(out, " ExternalEtcd") {
		c.t.Errorf("kubeadm has not accepted the servers:\n%s", out)
	}
	for _, flag := range words(c.below(block(c.t, "--etcd-servers"))) {
		if !slices.Contains(c.command("kube-apiserver"), flag) {
			c.t.Errorf("kubeadm does not give the flag %s", flag)
		}
	}
}

// create creates an object. It repeats a call that fails, as controllers do, and returns how often.
func (c *controlPlane) create(path, body string) (repeats int, err error) {
	for end := time.Now().Add(wait.Patience); ; repeats++ {
		status, answer, err := request(c.client, "POST", apiURL+path, body)
		if status == http.StatusCreated || status == http.StatusConflict && repeats > 0 {
			return repeats, nil
		}
		if status/100 == 4 || time.Now().After(end) {
			return repeats, fmt.Errorf("POST %s: status %d: %.300s: %v", path, status, answer, err)
		}
		time.Sleep(250 * time.Millisecond)
	}
}

// createConfigMaps creates a batch from a number on, eight at a time, and returns the names. It calls amid when a fifth are done.
func (c *controlPlane) createConfigMaps(from int, amid func()) (names []string) {
	for n := range batch {
		names = append(names, fmt.Sprintf("map%04d", from+n))
	}
	var (
		writers  sync.WaitGroup
		mu       sync.Mutex
		repeated int
		slowest  time.Duration
		failure  error
	)
	for part := range slices.Chunk(names, batch/8) {
		writers.Go(func() {
			for _, name := range part {
				if name == names[batch/8/5] {
					amid()
				}
				began := time.Now()
				repeats, err := c.create(configMaps, fmt.Sprintf(`{"metadata":{"name":%q,"labels":{"test":""}},"data":{"v":"%01000d"}}`, name, 0))
				mu.Lock()
				repeated, slowest, failure = repeated+repeats, max(slowest, time.Since(began)), errors.Join(failure, err)
				mu.Unlock()
				if err != nil {
					return
				}
			}
		})
	}
	writers.Wait()
	wait.NoError(c.t, failure)
	c.t.Logf("%d ConfigMaps: %d calls were repeated, and the slowest took %v", batch, repeated, slowest.Round(time.Millisecond))
	return names
}

// deploy creates a Deployment, and waits until the controllers have made its five Pods and the scheduler has placed them.
func (c *controlPlane) deploy(i int) {
	_, err := c.create("/apis/apps/v1/namespaces/default/deployments", fmt.Sprintf(`{"metadata":{"name":"web%d"},"spec":{"replicas":5,
		"selector":{"matchLabels":{"app":"web%[1]d"}},"template":{"metadata":{"labels":{"app":"web%[1]d"}},
		"spec":{"tolerations":[{"operator":"Exists"}],"containers":[{"name":"web","image":"none"}]}}}}`, i))
	wait.NoError(c.t, err)
	until(c.t, "the Pods are on the node", func() error {
		pods, err := c.call("GET", fmt.Sprint(core, "/pods?fieldSelector=spec.nodeName=node&labelSelector=app=web", i), "")
		return expect(5)(len(pods.Items), err)
	})
}

// checkPages lists the ConfigMaps in pages.
func (c *controlPlane) checkPages(want []string) {
	var names []string
	for next, more := "", true; more; more = next != "" {
		page := c.must("GET", configMaps+ours+"&limit=150&continue="+url.QueryEscape(next), "")
		for _, item := range page.Items {
			names = append(names, item.Metadata.Name)
		}
		next = page.Metadata.Continue
	}
	if !slices.Equal(names, want) {
		c.t.Errorf("the pages have %d ConfigMaps, want %d: %s", len(names), len(want), names)
	}
}

// fullSecret returns a Secret with as much data as Kubernetes allows, and the data.
func fullSecret(t *testing.T, first byte) (body, data string) {
	random, value := seeded.Rand(t), []byte{first}
	for len(value) < 1<<20 {
		value = append(value, byte(random.Uint32()))
	}
	data = base64.StdEncoding.EncodeToString(value)
	return fmt.Sprintf(`{"metadata":{"name":"full"},"data":{"v":%q}}`, data), data
}

// checkLargeObjects stores the largest objects that a cluster with etcd takes, and one that it refuses.
func (c *controlPlane) checkLargeObjects() {
	for i, call := range [][2]string{{"POST", secrets}, {"PUT", secrets + "/full"}} {
		body, data := fullSecret(c.t, byte(i))
		c.must(call[0], call[1], body)
		if list := c.must("GET", secrets, ""); len(list.Items) != 1 || list.Items[0].Data["v"] != data {
			c.t.Errorf("a list does not show the full Secret after its %s", call[0])
		}
	}
	define := func(name string, kib int) error {
		_, err := c.call("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", fmt.Sprintf(`{"metadata":{"name":"%ss.example.test"},
			"spec":{"group":"example.test","scope":"Cluster","names":{"plural":"%[1]ss","kind":%[1]q},
			"versions":[{"name":"v1","served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object","description":%q}}}]}}`,
			name, strings.Repeat("d", kib<<10)))
		return err
	}
	wait.NoError(c.t, define("large", 1400))
	c.answers("the large definition is served", "/apis/example.test/v1/larges", http.StatusOK)
	if err := define("huge", 1700); err == nil || !strings.Contains(err.Error(), "etcdserver: request is too large") {
		c.t.Errorf("a definition of 1.7 MiB: %v, want etcd's refusal", err)
	}
}

// change is an event of a watch.
type change struct {
	Type   string
	Object object
}

// watch follows the ConfigMaps from a version on, in one request. The channel is closed if that ends.
func (c *controlPlane) watch(version string) <-chan change {
	resp, err := c.client.Get(apiURL + configMaps + ours + "&watch=true&resourceVersion=" + version)
	wait.NoError(c.t, err)
	c.t.Cleanup(func() { resp.Body.Close() })
	changes := make(chan change, 6*batch)
	go func() {
		defer close(changes)
		for events, n := json.NewDecoder(resp.Body), 0; n < cap(changes); n++ {
			var e change
			if events.Decode(&e) != nil {
				return
			}
			changes <- e
		}
	}()
	return changes
}

// checkChanges checks that the watch shows the creation and the deletion of each ConfigMap once, in the order of the versions.
// The API server ends its clients' watches if its own has failed, so this holds only if that one has survived the kills.
func (c *controlPlane) checkChanges(changes <-chan change, names []string) {
	next, last := map[string]string{}, 0
	for _, name := range names {
		next[name] = "ADDED"
	}
	for n := range 2 * len(names) {
		e := wait.Receive(c.t, "the next change", changes)
		name := e.Object.Metadata.Name
		version, _ := strconv.Atoi(e.Object.Metadata.ResourceVersion)
		if version <= last || e.Type != next[name] {
			c.t.Fatalf("change %d is %q of %q at version %d, after version %d", n+1, e.Type, name, version, last)
		}
		next[name], last = map[string]string{"ADDED": "DELETED"}[e.Type], version
	}
}
