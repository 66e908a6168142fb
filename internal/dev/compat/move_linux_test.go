package compat

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// testKubernetesMove moves a cluster from an etcd to the ring and back, as docs/kubernetes.md says.
func testKubernetesMove(t *testing.T) {
	c := newControlPlane(t)
	onRing := c.command("kube-apiserver")
	onEtcd := slices.DeleteFunc(slices.Clone(onRing), func(flag string) bool { return strings.HasPrefix(flag, "--etcd-") })
	onEtcd = append(onEtcd, "--etcd-servers=http://127.0.0.1:2379")
	startEtcd := func(dir string) (kill func()) {
		etcd := start(t, "etcd", "--data-dir", dir)
		until(t, "etcd is healthy", func() error { _, err := fetch(web, "GET", "http://127.0.0.1:2379/health", ""); return err }, etcd)
		return etcd.Kill
	}
	// use starts an API server. It has to find the objects as the last one has left them, and changes them.
	var left []object
	list := func() []object {
		return append(c.must("GET", configMaps, "").Items, c.must("GET", secrets, "").Items...)
	}
	use := func(command []string, change func()) {
		defer c.startAPIServer(command).Kill()
		if found := list(); left != nil && !cmp.Equal(found, left) {
			t.Fatalf("the objects have changed in the move: %.3000s", cmp.Diff(left, found))
		}
		change()
		left = list()
	}

	killEtcd := startEtcd(t.TempDir())
	use(onEtcd, func() {
		c.createConfigMaps(0, func() {})
		secret, _ := fullSecret(t, 0)
		c.must("POST", secrets, secret)
	})
	r := c.startServers()
	c.follow(nil, "etcdctl snapshot save")
	c.follow(r.Peers[1], "peer restore")
	killEtcd()

	// A write that names a version succeeds only if the store has the object at that revision.
	replaceFirst := func() {
		m := left[0].Metadata
		c.must("PUT", configMaps+"/"+m.Name, `{"metadata":{"name":"`+m.Name+`","resourceVersion":"`+m.ResourceVersion+`"},"data":{"v":"`+m.ResourceVersion+`"}}`)
	}
	use(onRing, func() {
		replaceFirst()
		c.must("DELETE", configMaps+"/"+left[1].Metadata.Name, "")
		c.createConfigMaps(batch, r.Peers[2].Kill)
	})
	c.follow(nil, "etcdctl --endpoints")
	r.Kill()
	c.follow(nil, "etcdctl snapshot restore")
	startEtcd(c.below("/var/lib/etcd-restored"))
	use(onEtcd, replaceFirst)
}
