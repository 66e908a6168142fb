package compat

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/chorus-net/chorus/bootstrap"
	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

var engineNeed = need{"peer-sql", "make peer-sql, and put bin on the path"}

const (
	imageUser = 65532
	httpToken = "a token of at least sixteen bytes"
)

// engine stands in for a container engine. It has a root folder like that of the image, and gives each container a network namespace,
// its mounts, and a name that follows its address.
type engine struct {
	t          *testing.T
	root       string
	env        []string // of the image
	containers []*container
	addresses  int // how many were given out
}

// container is one server.
type container struct {
	e           *engine
	name        string // by which the others find it
	args, env   []string
	mounts      map[string]string // folders of this machine, by their paths in the container
	ready       func() error
	netns, addr string
	*proctest.Process
}

func newEngine(t *testing.T) *engine {
	e := &engine{t: t, root: t.TempDir(), env: []string{"PATH=/usr/bin"}}
	text, err := os.ReadFile(filepath.Join(checkout, "Containerfile"))
	wait.NoError(t, err)
	e.env = append(e.env, strings.Fields(regexp.MustCompile(`(?m)^ENV (.*)`).FindStringSubmatch(string(text))[1])...)
	sql, err := exec.LookPath("peer-sql")
	wait.NoError(t, err)
	// The programs of a test may need shared libraries, which those of the image do not.
	_, err = output("sh", "-ec", `cd "$0"; chmod 755 .; mkdir -p usr/bin etc dev proc; touch etc/hosts; cp "$@" usr/bin
		for lib in $(ldd "$@" | grep -o '[[:space:]]/[^ ]*' | sort -u); do cp --parents "$lib" .; done`, e.root, os.Getenv(peerVariable), sql)
	wait.NoError(t, err)
	return e
}

// volume returns an empty folder with an owner and a mode.
func (e *engine) volume(owner int, mode os.FileMode) string {
	dir := e.t.TempDir()
	wait.NoError(e.t, os.Chown(dir, owner, imageUser))
	wait.NoError(e.t, os.Chmod(dir, mode))
	return dir
}

// secret puts a file into a volume in one step.
func (e *engine) secret(path, text string, owner int, mode os.FileMode) {
	wait.NoError(e.t, os.WriteFile(path+".new", []byte(text), mode))
	wait.NoError(e.t, os.Chown(path+".new", owner, imageUser))
	wait.NoError(e.t, os.Rename(path+".new", path))
}

func (e *engine) add(name string, args, env []string, mounts map[string]string) *container {
	c := &container{e: e, name: name, args: args, env: env, mounts: mounts, netns: strings.Fields(os.Getenv(hostsVariable))[len(e.containers)]}
	e.containers = append(e.containers, c)
	return c
}

// command returns a command that runs in the container, whose root cannot be written.
func (c *container) command(args ...string) *exec.Cmd {
	script := `mount --bind "$0" "$0"; mount --rbind /dev "$0/dev"; mount -t proc proc "$0/proc"`
	for path, dir := range c.mounts {
		wait.NoError(c.e.t, os.MkdirAll(c.e.root+path, 0o755))
		script += fmt.Sprintf(`; mount --bind '%s' "$0%s"`, dir, path)
	}
	script += fmt.Sprintf(`; mount -o remount,bind,ro "$0"; exec env -i %s $(command -v chroot) --userspec=%d:%[2]d --groups=%[2]d "$0" "$@"`,
		strings.Join(slices.Concat(c.e.env, c.env), " "), imageUser)
	return exec.Command("ip", append([]string{"netns", "exec", c.netns, "unshare", "--mount", "sh", "-ec", script, c.e.root}, args...)...)
}

// exec runs a command in the container, and returns its standard output.
func (c *container) exec(args ...string) (string, error) {
	var stderr strings.Builder
	cmd := c.command(args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %q: %w\n%s%s", c.name, args, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func (c *container) must(args ...string) string {
	c.e.t.Helper()
	out, err := c.exec(args...)
	wait.NoError(c.e.t, err)
	return out
}

// start starts the container with an address that none has had.
func (c *container) start() {
	c.e.addresses++
	c.addr = fmt.Sprint("10.0.0.", 100+c.e.addresses)
	_, err := output("ip", "netns", "exec", c.netns, "sh", "-ec", `dev=$(ip -o -4 addr show scope global | cut -d' ' -f2); ip -4 addr flush dev $dev; ip addr add $0/24 dev $dev`, c.addr)
	wait.NoError(c.e.t, err)
	var hosts string
	for _, other := range c.e.containers {
		if other.addr != "" {
			hosts += other.addr + " " + other.name + "\n"
		}
	}
	c.e.secret(c.e.root+"/etc/hosts", hosts, 0, 0o644)
	c.Process = proctest.Run(c.e.t, c.name, c.command(append([]string{"peer"}, c.args...)...))
}

func (c *container) stop() {
	wait.NoError(c.e.t, c.Signal(syscall.SIGTERM))
	wait.NoError(c.e.t, expect(0)(c.Wait(), nil))
}

func (c *container) awaitReady() { until(c.e.t, c.name+" is ready", c.ready, c.Process) }

// api calls the HTTP API of the container.
func (c *container) api(method, path, body string) (string, error) {
	return output("curl", "-sS", "--fail-with-body", "-X", method, "-H", "Authorization: Bearer "+httpToken, "--data-binary", body, "http://"+c.addr+":4780"+path)
}

// probe returns a check that a path answers with success.
func (c *container) probe(port int, path string) func() error {
	return func() error {
		status, _, err := request(web, "GET", fmt.Sprintf("http://%s:%d%s", c.addr, port, path), "")
		return expect(http.StatusOK)(status, err)
	}
}

// exercise takes three servers that have started through what the manual promises. home is the folder of the first one's home, and
// setToken puts a token where the servers look for one.
func (e *engine) exercise(home string, setToken func(string)) {
	t, all := e.t, e.containers
	for _, c := range all {
		c.awaitReady()
	}
	all[0].must("peer", "wait", "--timeout", wait.Patience.String())
	all[0].must("peer", "ns", "set", "app", "--class", "ordered")
	var keys []string
	write := func(at *container) {
		for _, key := range []string{fmt.Sprint("plain", len(keys)), fmt.Sprint("app/", len(keys))} {
			_, err := at.api("PUT", "/v1/keys/"+key, key)
			wait.NoError(t, err)
			keys = append(keys, key)
		}
	}
	read := func(at *container) {
		for _, key := range keys {
			wait.NoError(t, expect(key)(at.api("GET", "/v1/keys/"+key, "")))
		}
	}
	write(all[1])
	wait.NoError(t, expect("n\n42")(all[2].exec("peer", "sql", "--format", "csv", "select 42 as n")))

	for i, c := range all { // the next one stops as soon as the probe allows it
		c.stop()
		write(all[(i+1)%3])
		read(all[(i+2)%3])
		c.start()
		c.awaitReady()
	}

	for _, c := range all {
		c.Kill()
	}
	for _, c := range all {
		c.start()
	}
	for _, c := range all {
		c.awaitReady()
	}
	write(all[0])
	read(all[1])

	first := all[0]
	first.Kill()
	_, err := output("find", home, "-mindepth", "1", "-delete")
	wait.NoError(t, err)
	first.start()
	if status := first.Wait(); status == 0 {
		t.Error("the first server has lost its volume, and ends without an error")
	}
	if _, err := os.Stat(filepath.Join(home, bootstrap.RingFile)); err == nil {
		t.Fatal("the first server has lost its volume, and has created a second ring")
	}
	t.Logf("without its volume the first server says:\n%s", first.Log())
	setToken(all[1].must("peer", "invite", "--server"))
	first.start()
	first.awaitReady()
	read(first)
}
