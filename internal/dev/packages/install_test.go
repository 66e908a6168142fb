package main

import (
	"bufio"
	"bytes"
	"flag"
	"io"
	"net/http"
	"net/http/cookiejar"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
)

var system = flag.String("system", "/", "root of the `system` in which the deb is installed; it is not changed")

// The packages of one commit are the same wherever they are built, and install.
func TestPackages(t *testing.T) {
	target := "linux/" + runtime.GOARCH
	first, second, source := t.TempDir(), t.TempDir(), clone(t)
	if err := run(source, first, []string{target}); err != nil {
		t.Fatal(err)
	}
	t.Run("equal", func(t *testing.T) {
		moved := filepath.Join(t.TempDir(), "elsewhere")
		if err := os.Rename(source, moved); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"GOCACHE", "GOMODCACHE"} {
			t.Setenv(name, goEnv(t, name)) // they are not where another user has them
		}
		t.Setenv("GOFLAGS", "-buildvcs=false")
		t.Setenv("HOME", t.TempDir())
		if err := run(moved, second, []string{target}); err != nil {
			t.Fatal(err)
		}
		a, errA := os.ReadFile(filepath.Join(first, "SHA256SUMS"))
		b, errB := os.ReadFile(filepath.Join(second, "SHA256SUMS"))
		if errA != nil || errB != nil || !bytes.Equal(a, b) || bytes.Count(a, []byte("\n")) != 3 {
			t.Errorf("two builds differ, %v, %v:\n%s\n%s", errA, errB, a, b)
		}
	})
	t.Run("deb", func(t *testing.T) {
		debs, err := filepath.Glob(filepath.Join(first, "*.deb"))
		if err != nil || len(debs) != 1 {
			t.Fatalf("%q, %v", debs, err)
		}
		installDeb(t, debs[0])
		t.Run("service", func(t *testing.T) { bootDeb(t, debs[0]) })
	})
}

// goEnv returns a setting of Go.
func goEnv(t *testing.T, name string) string {
	t.Helper()
	out, err := exec.Command("go", "env", name).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(out))
}

// clone returns a clone of the repository, as it is committed.
func clone(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "chorus")
	if out, err := exec.Command("git", "clone", "--quiet", "../../..", dir).CombinedOutput(); err != nil {
		t.Skipf("needs git and the history: %v %s", err, out)
	}
	return dir
}

// installDeb installs a deb on two hosts that are made for it, and runs a ring of both.
func installDeb(t *testing.T, deb string) {
	t.Helper()
	if os.Geteuid() != 0 || runtime.GOOS != "linux" {
		t.Skip("needs Linux and root")
	}
	for _, tool := range []string{"dpkg", "unshare", "setpriv", "ip"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("needs %s", tool)
		}
	}
	if exec.Command("dpkg", "--root="+*system, "--status", "chorus").Run() == nil {
		t.Skipf("Chorus is installed in %s already", *system)
	}
	isolate := []string{"--mount", "--net", "--pid", "--fork", "--kill-child"}
	dir := t.TempDir()
	try := exec.Command("unshare", append(isolate, "sh", "-c", `mount -t tmpfs tmpfs "$0" && cd "$0" && mkdir u w r && mount -t overlay -o lowerdir=/,upperdir=u,workdir=w overlay r`, dir)...)
	if out, err := try.CombinedOutput(); err != nil {
		t.Skipf("needs the right to mount: %v %s", err, out)
	}
	out, err := exec.Command("unshare", append(isolate, "sh", "testdata/hosts.sh", deb, dir, *system)...).CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Error(err)
	}
}

// go install works outside the checkout, from a git repository on this machine and with no network. It brings the page.
func TestGoInstall(t *testing.T) {
	const module, version = "github.com/chorus-net/chorus", "v0.0.1"
	source, bin := clone(t), t.TempDir()
	if out, err := exec.Command("git", "-C", source, "tag", version).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	cmd := exec.Command("go", "install", module+"/cmd/peer@latest")
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "GOBIN="+bin, "GOMODCACHE="+t.TempDir(), "GOSUMDB=off", "GOTOOLCHAIN=local", "CGO_ENABLED=0",
		"GOFLAGS=-trimpath -modcacherw", // what the tests have compiled serves here too, and the cache can be removed
		"GOPROXY=file://"+goEnv(t, "GOMODCACHE")+"/cache/download", "GONOPROXY="+module, "GIT_ALLOW_PROTOCOL=file",
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://"+source+".insteadOf", "GIT_CONFIG_VALUE_0=https://"+module)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	t.Run("README", func(t *testing.T) { runReadme(t, bin, source) })

	peer, home := filepath.Join(bin, "peer"), filepath.Join(t.TempDir(), "home")
	if out, err := exec.Command(peer, "version").CombinedOutput(); err != nil || !strings.Contains(string(out), version) {
		t.Errorf("peer version prints %q, %v", out, err)
	}
	if out, err := exec.Command(peer, "init", "--home", home).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	start(t, "ready:", exec.Command(peer, "run", "--home", home, "--listen", "/ip4/127.0.0.1/tcp/0"))
	url := start(t, "http", exec.Command(peer, "page", "--home", home))
	jar, err := cookiejar.New(nil) // the page hands its key on in a cookie
	if err != nil {
		t.Fatal(err)
	}
	browser := http.Client{Jar: jar}
	answer, err := browser.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	page, err := io.ReadAll(answer.Body)
	if err != nil || answer.StatusCode != http.StatusOK || !bytes.Contains(page, []byte("</html>")) {
		t.Errorf("%s: %s, %v\n%.500s", url, answer.Status, err, page)
	}
}

// runReadme runs the ring of the README in source with the peer in the folder bin.
func runReadme(t *testing.T, bin, source string) {
	t.Helper()
	isolate := []string{"--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"}
	if out, err := exec.Command("unshare", append(isolate, "ip", "link")...).CombinedOutput(); err != nil {
		t.Skipf("needs Linux, root, unshare and ip: %v %s", err, out)
	}
	// The new /tmp hides the folders of the test, so the files are opened before.
	const script = `exec 4<"$0/peer" 5<"$1/README.md" 6<testdata/readme.sh && ip link set lo up && mount -t tmpfs tmpfs /tmp && cd /tmp &&
		cat <&4 >peer && chmod +x peer && cat <&5 >README.md && cat <&6 >readme.sh && PATH=/tmp:$PATH TMPDIR=/tmp bash readme.sh /tmp/README.md`
	out, err := exec.Command("unshare", append(isolate, "sh", "-c", script, bin, source)...).CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Error(err)
	}
}

// start starts a program that runs until the test ends, and returns the first line that it prints with this beginning.
func start(t *testing.T, beginning string, cmd *exec.Cmd) string {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = w, w
	err = cmd.Start()
	w.Close()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		_ = cmd.Wait() // how it ended is of no interest
		r.Close()
	})
	var printed []string
	for lines := bufio.NewScanner(r); lines.Scan(); {
		if strings.HasPrefix(lines.Text(), beginning) {
			go func() { _, _ = io.Copy(io.Discard, r) }()
			return lines.Text()
		}
		printed = append(printed, lines.Text())
	}
	t.Fatalf("%s ended:\n%s", cmd, strings.Join(printed, "\n"))
	return ""
}
