package compat

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// ring is three servers, each on a host of its own.
type ring struct {
	*proctest.Ring
	t *testing.T
}

// prepareRing returns servers that have not started.
func prepareRing(t *testing.T, flags []string) ring {
	r := ring{proctest.Start(t, 0, proctest.Config{Binary: os.Getenv(peerVariable), Invite: []string{"--server"}}), t}
	for _, host := range strings.Fields(os.Getenv(hostsVariable)) {
		p := r.Prepare()
		p.Netns, p.Listen, p.Flags = host, "/ip4/0.0.0.0/tcp/4747", flags
	}
	return r
}

// startRing starts servers for the clients of etcd or zookeeper, with the flags of the manual.
func startRing(t *testing.T, protocol string) ring {
	t.Helper()
	r := prepareRing(t, strings.Fields(setting(t, "--"+protocol+" ")))
	for _, p := range r.Peers {
		wait.NoError(t, r.Join(p))
	}
	r.Peers[0].Must(words(setting(t, "peer ns set"))[1:]...)
	r.Settle()
	return r
}

// killEach kills each server in turn, calls meanwhile with its number, and starts it again.
func (r ring) killEach(meanwhile func(i int)) {
	r.t.Helper()
	r.killEachAmid(func(i int, kill func()) { kill(); meanwhile(i) })
}

// killEachAmid is killEach for work that has to be under way when the server dies. It calls kill, from any goroutine.
func (r ring) killEachAmid(work func(i int, kill func())) {
	r.t.Helper()
	for i, p := range r.Peers {
		_, err := p.Run("wait", "--timeout", wait.Patience.String())
		wait.NoError(r.t, err)
		var began time.Time
		work(i, func() { p.Kill(); began = time.Now() })
		r.t.Logf("the server at %s was dead for %v", serverAddr(i), time.Since(began).Round(100*time.Millisecond))
		wait.NoError(r.t, p.Start())
	}
	r.Settle()
}

// put writes a key of the namespace at a server that runs.
func (r ring) put(key, value string) {
	r.t.Helper()
	r.Running()[0].Must("put", proctest.Namespace+"/"+key, value)
}

// remove deletes a key of the namespace at a server that runs.
func (r ring) remove(key string) {
	r.t.Helper()
	r.Running()[0].Must("del", proctest.Namespace+"/"+key)
}

// start runs a program until the test ends.
func start(t *testing.T, args ...string) *proctest.Process {
	t.Helper()
	return proctest.Run(t, args[0], exec.Command(args[0], args[1:]...))
}

// output runs a program to its end, and returns what it wrote.
func output(args ...string) (string, error) {
	out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", args[0], err, out)
	}
	return strings.TrimSpace(string(out)), err
}

// until waits for a check, and fails at once if a program has ended. It asks only a few times a second, since checks start processes.
func until(t *testing.T, what string, check func() error, running ...*proctest.Process) {
	t.Helper()
	wait.Until(t, what, func() error {
		if slices.ContainsFunc(running, func(p *proctest.Process) bool { return !p.Running() }) {
			t.Fatalf("a program has ended before %s", what)
		}
		err := check()
		if err != nil {
			time.Sleep(250 * time.Millisecond)
		}
		return err
	})
}

// expect returns an error unless a call has succeeded with the wanted result.
func expect[T comparable](want T) func(T, error) error {
	return func(got T, err error) error {
		if err == nil && got != want {
			return fmt.Errorf("got %v, want %v", got, want)
		}
		return err
	}
}

// web is the client for programs that speak plain HTTP.
var web = &http.Client{Timeout: time.Minute}

// request returns the status and the body of the answer to a request.
func request(c *http.Client, method, url, body string) (status int, answer string, err error) {
	req, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return 0, "", err
	}
	resp, err := c.Do(req)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	return resp.StatusCode, strings.TrimSpace(string(text)), err
}

// fetch is request for an answer that has to be a success.
func fetch(c *http.Client, method, url, body string) (string, error) {
	status, answer, err := request(c, method, url, body)
	if err == nil && status >= http.StatusMultipleChoices {
		err = fmt.Errorf("%s %s: status %d: %.300s", method, url, status, answer)
	}
	return answer, err
}

func writeFile(t *testing.T, name, text string) {
	t.Helper()
	wait.NoError(t, os.WriteFile(name, []byte(text), 0o644))
}
