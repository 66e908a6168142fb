package compat

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// controlPlane is Kubernetes without a kubelet. kubeadm writes the manifests of its static Pods, and the test runs their commands.
type controlPlane struct {
	t      *testing.T
	root   string // the folder that kubeadm takes for /
	client *http.Client
}

// kubeadmHost follows the manual's configuration, and takes the version of Kubernetes. It keeps kubeadm from asking the internet for a
// version, and from looking for a default route or a container runtime.
const kubeadmHost = `
kubernetesVersion: %s
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: ` + programAddr + `}
nodeRegistration: {name: control, criSocket: "unix:///none.sock"}
`

// newControlPlane makes the certificates as the manual says, in a new current folder, and has kubeadm write its files.
func newControlPlane(t *testing.T) *controlPlane {
	c := &controlPlane{t: t, root: t.TempDir()}
	t.Chdir(c.root)
	c.follow(nil, "openssl req")
	c.follow(nil, "install -D")
	version, err := output("kubeadm", "version", "-o", "short")
	wait.NoError(t, err)
	writeFile(t, "kubeadm.yaml", block(t, "apiVersion: kubeadm")+fmt.Sprintf(kubeadmHost, version))
	for _, phase := range []string{"certs", "kubeconfig", "control-plane"} {
		_, err := c.kubeadm(phase, "all")
		wait.NoError(t, err)
	}

	config, err := os.ReadFile(c.below("/etc/kubernetes/super-admin.conf"))
	wait.NoError(t, err)
	data := map[string][]byte{}
	for _, m := range regexp.MustCompile(`(\S+)-data: (\S+)`).FindAllStringSubmatch(string(config), -1) {
		data[m[1]], _ = base64.StdEncoding.DecodeString(m[2])
	}
	admin, err := tls.X509KeyPair(data["client-certificate"], data["client-key"])
	wait.NoError(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(data["certificate-authority"])
	c.client = &http.Client{Transport: &http.Transport{
		TLSClientConfig: &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{admin}}, MaxIdleConnsPerHost: 16,
	}}
	return c
}

// below moves the paths of a text below the root.
func (c *controlPlane) below(text string) string {
	return strings.NewReplacer("/etc/kubernetes", c.root+"/etc/kubernetes", "/var/lib/", c.root+"/var/lib/").Replace(text)
}

// follow runs a block of the manual at a server or, with nil, on the host of the control plane. All hosts share the current folder.
func (c *controlPlane) follow(at *proctest.Peer, beginning string) string {
	c.t.Helper()
	cmd := exec.Command("bash", "-ec", c.below(block(c.t, beginning)))
	if at != nil {
		cmd = exec.Command("ip", append([]string{"netns", "exec", at.Netns, "env", "PEER_HOME=" + at.Home}, cmd.Args...)...)
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s\n%s%v", block(c.t, beginning), out, err)
	}
	return string(out)
}

func (c *controlPlane) kubeadm(phase ...string) (string, error) {
	return output(slices.Concat([]string{"kubeadm", "init", "phase"}, phase, []string{"--rootfs", c.root, "--config", "/kubeadm.yaml"})...)
}

// command returns the command of a static Pod.
func (c *controlPlane) command(name string) []string {
	c.t.Helper()
	manifest, err := os.ReadFile(filepath.Join(c.root, "etc/kubernetes/manifests", name+".yaml"))
	wait.NoError(c.t, err)
	args := []string{name}
	for _, m := range regexp.MustCompile(`(?m)^ +- (--.*)`).FindAllStringSubmatch(c.below(string(manifest)), -1) {
		args = append(args, m[1])
	}
	return args
}

// startAPIServer returns when the API server is ready.
func (c *controlPlane) startAPIServer(command []string) *proctest.Process {
	c.t.Helper()
	server := start(c.t, command...)
	until(c.t, "the API server is ready", func() error { return expect("ok")(fetch(c.client, "GET", apiURL+"/readyz", "")) }, server)
	return server
}

const apiURL = "https://" + programAddr + ":6443"

// object has the fields of Kubernetes' objects and lists that the tests read.
type object struct {
	Metadata struct{ Name, UID, ResourceVersion, Continue string }
	Spec     struct{ NodeName string }
	Data     map[string]string
	Items    []object
}

// call calls the API. The API server takes a body without a type for JSON.
func (c *controlPlane) call(method, path, body string) (o object, err error) {
	answer, err := fetch(c.client, method, apiURL+path, body)
	if err == nil {
		err = json.Unmarshal([]byte(answer), &o)
	}
	return o, err
}

// must is call for a request that has to succeed.
func (c *controlPlane) must(method, path, body string) object {
	c.t.Helper()
	o, err := c.call(method, path, body)
	wait.NoError(c.t, err)
	return o
}

// answers waits until a path has a status.
func (c *controlPlane) answers(what, path string, want int) {
	c.t.Helper()
	until(c.t, what, func() error {
		status, _, err := request(c.client, "GET", apiURL+path, "")
		return expect(want)(status, err)
	})
}

// startServers starts three servers as the manual says.
func (c *controlPlane) startServers() ring {
	t := c.t
	r := prepareRing(t, words(block(t, "peer run"))[2:])
	first := r.Peers[0]
	first.Must("init")
	wait.NoError(t, first.Start())
	c.follow(first, "peer invite")
	for _, p := range r.Peers[1:] {
		wait.NoError(t, p.Start("--join", "@token"))
	}
	c.follow(first, "peer ns set")
	return r
}
