package main

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/internal/port/porttest"
)

var longExamples = flag.Bool("examples.long", false, "also run the examples of the manual that take minutes")

// TestExamples types the commands of the README and of each page of the manual into a shell, in their order, at a ring of processes.
// Each must succeed, or fail as the page shows, and print what the page shows. examples_pages_test.go has the exceptions.
func TestExamples(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	var engine string
	t.Run("peer-sql", func(t *testing.T) { engine = programs.SQL(t) })
	files, err := filepath.Glob("../../docs/*.md")
	if err != nil || len(files) < len(examplePages)-1 {
		t.Fatalf("the manual has the pages %q: %v", files, err)
	}
	for _, file := range append(files, "../../README.md") {
		name := filepath.Base(file)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile(file)
			wait.NoError(t, err)
			r := &pageReader{t: t, name: name, page: examplePages[name], engine: engine}
			for _, s := range r.plan(examplesOf(string(text))) {
				r.do(s)
			}
			for text, p := range r.running {
				if !p.Running() {
					t.Errorf("%s has ended by itself", text)
				}
			}
		})
	}
}

// pageReader follows one page, as a person with one machine does.
type pageReader struct {
	t      *testing.T
	name   string
	page   examplePage
	engine string // the program peer-sql, if there is one

	dir     string   // stands for /tmp and for the user's home, and is the current folder
	env     []string // of the shell
	aliases string
	status  int               // of the last command
	moved   map[string]string // ports and job IDs of the page, and those of this run
	peers   map[string]*proctest.Process
	running map[string]*proctest.Process // the commands that do not end
}

// exampleStep is an example that is to be run.
type exampleStep struct {
	example
	exampleNote
}

// plan returns the examples that can run. It fails the test for a note that no example has.
func (r *pageReader) plan(examples []example) (steps []exampleStep) {
	if r.page.runBy != "" {
		r.t.Log("make " + r.page.runBy + " runs this page")
		return nil
	}
	unused, textBlock := maps.Clone(r.page.notes), 0
	for _, e := range examples {
		if e.block == textBlock {
			continue
		}
		s, longest := exampleStep{example: e}, ""
		for beginning, n := range r.page.notes {
			if strings.HasPrefix(e.text, beginning) && len(beginning) > len(longest) {
				s.exampleNote, longest = n, beginning
			}
		}
		delete(unused, longest)
		for pattern, why := range neverRun {
			if regexp.MustCompile(pattern).MatchString(e.text) {
				s.leftOut = why
			}
		}
		switch {
		case s.isText:
			textBlock = e.block
		case s.leftOut != "":
			r.t.Logf("line %d is left out: %s", e.line, s.leftOut)
		case s.long && !*longExamples:
			r.t.Logf("line %d takes long: make soak-manual runs it", e.line)
		default:
			steps = append(steps, s)
		}
	}
	for beginning := range unused {
		r.t.Errorf("no example begins with %q any more: change its note", beginning)
	}
	return steps
}

// begin prepares the folder, the shell and the ring.
func (r *pageReader) begin() {
	t := r.t
	r.dir, r.moved = t.TempDir(), map[string]string{}
	r.peers, r.running = map[string]*proctest.Process{}, map[string]*proctest.Process{}
	files := filepath.Join("testdata", "examples", strings.TrimSuffix(r.name, ".md"))
	if _, err := os.Stat(files); err == nil {
		wait.NoError(t, os.CopyFS(r.dir, os.DirFS(files)))
	}
	root, err := filepath.Abs("../..")
	wait.NoError(t, err)
	bin := filepath.Join(r.dir, "bin")
	wait.NoError(t, os.Mkdir(bin, 0o700))
	links := map[string]string{"bin/peer": programs.Peer(t), "bin/peer-sql": r.engine}
	for _, name := range []string{"go.mod", "go.sum", "compute", "docs"} {
		links[name] = filepath.Join(root, name)
	}
	for _, name := range slices.Concat(usualPrograms, optionalPrograms) {
		links["bin/"+name], _ = exec.LookPath(name)
	}
	if !r.page.ownRing {
		links[".chorus"] = filepath.Join(r.dir, "chorus", "ada")
	}
	for name, target := range links {
		if target != "" {
			wait.NoError(t, os.Symlink(target, filepath.Join(r.dir, name)))
		}
	}
	r.writeCertificates()

	goEnv, err := exec.Command("go", "env", "GOCACHE", "GOMODCACHE").Output()
	wait.NoError(t, err)
	cache, modules, _ := strings.Cut(strings.TrimSpace(string(goEnv)), "\n")
	r.env = []string{
		"PATH=" + bin, "HOME=" + r.dir, "TMPDIR=" + t.TempDir(), "PEER_RUN_LISTEN=/ip4/127.0.0.1/tcp/0",
		"GOCACHE=" + cache, "GOMODCACHE=" + modules, "GOPROXY=off", "GOFLAGS=-buildvcs=false",
	}
	r.env = slices.Concat(programs.Env(), r.env, r.page.env) // of two with one name, the later counts
	if !r.page.ownRing {
		ring := proctest.Start(t, 3, proctest.Config{
			Binary: filepath.Join(bin, "peer"), Dir: filepath.Join(r.dir, "chorus"), Names: []string{"ada", "bob", "cyd"},
			Setup: func(p *proctest.Peer) { p.Env = []string{"PATH=" + bin} }, // which has peer-sql
		})
		ring.Settle()
		for _, p := range ring.Peers {
			r.peers[p.Home] = p.Process
		}
	}
}

// writeCertificates writes the files that the examples with TLS name.
func (r *pageReader) writeCertificates() {
	authority, files := porttest.NewAuthority(r.t, "manual"), map[string]string{}
	files["ca.pem"], _ = porttest.PEM(r.t, authority.Certificate)
	files["cert.pem"], files["key.pem"] = porttest.PEM(r.t, authority.Issue(r.t, "peer", time.Hour))
	files["client.pem"], files["client-key.pem"] = porttest.PEM(r.t, authority.Issue(r.t, "client", time.Hour))
	for name, text := range files {
		wait.NoError(r.t, os.WriteFile(filepath.Join(r.dir, name), []byte(text), 0o600))
	}
}

var (
	portNumber = regexp.MustCompile(`(127\.0\.0\.1[: ]|/tcp/|/udp/)(\d{4})\b`)
	homeFlag   = regexp.MustCompile(`^[^$]*--home (\S+)`)
	errorShown = regexp.MustCompile(`^error [a-z-]+: `)
	usesEngine = regexp.MustCompile(`peer (sql|stream) `)
)

// move returns a text of the page with the folders, addresses and IDs of this run, and with its placeholders filled in.
func (r *pageReader) move(text string) string {
	text = strings.NewReplacer(r.page.fill...).Replace(text)
	text = strings.NewReplacer("/tmp/", r.dir+"/", "0.0.0.0", "127.0.0.1", "HOST", "127.0.0.1").Replace(text)
	text = portNumber.ReplaceAllStringFunc(text, func(addr string) string {
		m := portNumber.FindStringSubmatch(addr)
		if m[1] == "/udp/" { // FreeAddr reserves no port for UDP
			return m[1] + "0"
		}
		if r.moved[m[2]] == "" {
			_, r.moved[m[2]], _ = strings.Cut(proctest.FreeAddr(r.t), ":")
		}
		return m[1] + r.moved[m[2]]
	})
	return shownJobID.ReplaceAllStringFunc(text, func(id string) string {
		if moved := r.moved[id]; moved != "" {
			return moved
		}
		return id
	})
}

// start starts a line in a shell of its own. The shell and its children are killed when the test ends.
func (r *pageReader) start(text string) *proctest.Process {
	cmd := exec.Command("bash", "-c", fmt.Sprintf("set -eo pipefail; shopt -s expand_aliases\n%s\n(exit %d) && :\n%s", r.aliases, r.status, r.move(text)))
	cmd.Dir, cmd.Env, cmd.SysProcAttr = r.dir, r.env, &syscall.SysProcAttr{Setpgid: true}
	if strings.HasPrefix(text, "etcdctl ") && !strings.Contains(text, "--endpoints") {
		cmd.Env = append(slices.Clone(r.env), r.move("ETCDCTL_ENDPOINTS=127.0.0.1:2379")) // its default
	}
	p := proctest.Run(r.t, text, cmd)
	r.t.Cleanup(func() {
		if p.Running() {
			_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		}
	})
	return p
}

// must runs commands of a note.
func (r *pageReader) must(text string) {
	if text != "" && r.start(text).Wait() != 0 {
		r.t.Fatalf("%s: %s has failed", r.name, text)
	}
}

// do runs one example, and checks its status and output.
func (r *pageReader) do(s exampleStep) {
	t, where := r.t, fmt.Sprintf("%s:%d: %s", r.name, s.line, s.text)
	if r.engine == "" && usesEngine.MatchString(s.text) {
		t.Skipf("from line %d on, the page needs peer-sql: make peer-sql", s.line)
	}
	for _, name := range optionalPrograms {
		if _, err := exec.LookPath(name); err != nil && (s.needs == name || regexp.MustCompile(`(^|[ '])`+name+` `).MatchString(s.text)) {
			t.Run(fmt.Sprint("line ", s.line), func(t *testing.T) { t.Skip("needs " + name) })
			return
		}
	}
	if r.dir == "" {
		r.begin()
	}
	if s.ringLost {
		for _, p := range r.peers {
			p.Kill()
		}
	}
	if s.atPeer != "" {
		r.runPeer(s.atPeer)
	}
	r.must(s.before)
	switch {
	case strings.HasPrefix(s.text, "alias "):
		r.aliases += s.text + "\n"
		return
	case strings.HasPrefix(s.text, "peer run"):
		r.runPeer(s.text)
		return
	}
	p := r.start(s.text)
	check := func() error { return r.compare(s, p.Log()) }
	if s.runsOn {
		r.running[s.text] = p
		wait.Until(t, where, func() error {
			if !p.Running() {
				t.Fatalf("%s has ended", where)
			}
			return check()
		})
		return
	}
	limit := wait.Patience
	if s.long {
		limit = 20 * time.Minute
	}
	wait.Within(limit).For(t, where+" ends", func() bool { return !p.Running() })
	r.status = p.Wait()
	if fails := len(s.shown) > 0 && errorShown.MatchString(s.shown[0]); fails != (r.status != 0) {
		t.Fatalf("%s: exit status %d", where, r.status)
	}
	if err := check(); err != nil {
		t.Errorf("%s: %v", where, err)
	}
	if id := shownJobID.FindString(strings.Join(s.shown, "\n")); id != "" {
		r.moved[id] = shownJobID.FindString(p.Log())
	}
}

// compare returns an error unless an output is what the page shows, or what the note expects in its place.
func (r *pageReader) compare(s exampleStep, output string) error {
	output = result{err: output}.remarks()
	if s.prints != "" {
		if !regexp.MustCompile(s.prints).MatchString(output) {
			return fmt.Errorf("the output does not match %s:\n%s", s.prints, output)
		}
		return nil
	}
	if line := missingLine(s.shown, strings.ReplaceAll(output, r.dir+"/", "/tmp/")); line != "" {
		return fmt.Errorf("the output lacks the line %q:\n%s", line, output)
	}
	return nil
}

// runPeer starts a line with `peer run`. A peer that runs in that home is killed first.
func (r *pageReader) runPeer(text string) {
	home := filepath.Join(r.dir, "chorus", "ada")
	if m := homeFlag.FindStringSubmatch(r.move(text)); m != nil {
		home = m[1]
	}
	if earlier := r.peers[home]; earlier != nil {
		earlier.Kill()
	}
	r.peers[home] = r.start("exec " + text)
	r.peers[home].Ready()
}
