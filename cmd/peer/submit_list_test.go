package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/proctest"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

var listKills = flag.Int("list.kills", 2, "how often TestListSurvivesKills kills a peer")

// desk is a folder in which somebody submits lists.
type desk struct {
	*testing.T
	dir string
	at  *proctest.Peer
}

// listRing starts three peers. The first runs no programs, so that all files travel. The others allow any command from it.
func listRing(t *testing.T) *proctest.Ring {
	if testing.Short() {
		t.Skip("starts several processes")
	}
	flags := []string{"--http", "unix"}
	ring := proctest.Start(t, 0, proctest.Config{Invite: []string{"--server"}, Setup: func(p *proctest.Peer) { p.Flags = flags }})
	for range 3 {
		_, err := ring.Add()
		wait.NoError(t, err)
		flags = []string{"--workers", "2", "--has", "gpu=1", "--label", "site=lab", "--allow-from", strings.TrimSpace(ring.Peers[0].Must("id"))}
	}
	if strings.Contains(ring.Peers[1].Log(), "a program is not offered") {
		t.Skip("this system cannot confine programs")
	}
	ring.Settle()
	return ring
}

func (d desk) write(name, content string) {
	path := filepath.Join(d.dir, name)
	wait.NoError(d, os.MkdirAll(filepath.Dir(path), 0o700))
	wait.NoError(d, os.WriteFile(path, []byte(content), 0o600))
}

func (d desk) run(in string, args ...string) result {
	var out, stderr bytes.Buffer
	cmd := d.at.Command(args...)
	cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr = d.dir, strings.NewReader(in), &out, &stderr
	_ = cmd.Run() // the status is in the result
	return result{t: d.T, line: "peer " + strings.Join(args, " "), out: out.String(), err: stderr.String(), code: cmd.ProcessState.ExitCode()}
}

// prints checks that a command succeeds with an output, and returns its remarks.
func (d desk) prints(want, in string, args ...string) string {
	d.Helper()
	r := d.run(in, args...)
	if r.code != 0 || r.out != want {
		d.Fatalf("%s: exit %d with %.300q, want %.300q\n%s", r.line, r.code, r.out, want, r.err)
	}
	return r.err
}

// holds checks that a folder has exactly these files.
func (d desk) holds(folder string, want map[string]string) {
	d.Helper()
	count, root := 0, filepath.Join(d.dir, folder)
	wait.NoError(d, filepath.WalkDir(root, func(path string, e os.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			got, _ := os.ReadFile(path)
			content, ok := want[path[len(root)+1:]]
			if count++; !ok || content != string(got) {
				d.Errorf("%q has %d bytes, %.40q; want %d", path, len(got), got, len(content))
			}
		}
		return err
	}))
	if count != len(want) {
		d.Errorf("%s has %d files, want %d", folder, count, len(want))
	}
}

func (d desk) says(text, want string) {
	d.Helper()
	if !strings.Contains(text, want) {
		d.Errorf("%q is missing from\n%s", want, text)
	}
}

func randomText(seed byte, size int) string {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(b)
	return string(b)
}

func TestLists(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	ring := listRing(t)
	for name, test := range map[string]func(desk){
		"lines": testListLines, "files": testListFiles, "resume": testListResume, "functions": testListFunctions, "interrupt": testListInterrupt,
		"refusals": testListRefusals, "http": testListHTTP, "mistakes": testListMistakes, "needs": testListNeeds,
		"durable": func(d desk) { testListDurable(d, ring.Peers[2]) }, "guest": func(d desk) { testListGuest(d, ring) },
	} {
		t.Run(name, func(t *testing.T) { test(desk{t, t.TempDir(), ring.Peers[0]}) })
	}
}

func testListLines(d desk) {
	d.prints("<a b>\n<$(id) 'q\">\n<é>\n", "\ufeffa b\r\n\r\n$(id) 'q\"\r\né", "submit", "--lines", "-", "-k", "--", "printf", "<%s>", "{}")
	d.prints("<a\nb>\n<-n>\n", "a\nb\x00-n\x00", "submit", "--lines", "-", "-0", "-k", "--", "printf", "--", "<%s>")
	d.prints("0\n1\n", "", "submit", "--n", "2", "-k", "--", "echo", "{i}")
	d.says(d.prints("", "", "submit", "--lines", "-", "--", "true"), "empty")
	r := d.run("one\n-n\ntwo\n", "submit", "--lines", "-", "-k", "--", "echo")
	r.fails(client.CodeTaskFailed, "1 of 3 tasks failed", "begins with a dash", "--resume")
	d.says(r.out, "one\ntwo\n")
	d.says(d.run("x\n", "submit", "--lines", "-", "-o", "json", "--", "echo").out, `"output":"eAo="`)
}

func testListFiles(d desk) {
	large, odd := randomText(1, 5<<20), "-x $(id) 'q'\n"
	for name, content := range map[string]string{"x/a.bin": large, "y/a.bin": "other", "y/a.txt": "text", odd + ".bin": "", "s.sh": ""} {
		d.write("in/"+name, content)
	}
	d.write("copy.sh", `cp "$1" "$2.copy"`)
	d.prints("", "", "submit", "--files", "in/**/*", "--with", "copy.sh", "--out", "out", "--", "sh", "copy.sh", "{in}", "{out}")
	d.holds("out", map[string]string{"x/a.copy": large, "y/a.bin.copy": "other", "y/a.txt.copy": "text", odd + ".copy": "", "s.copy": ""})
	d.prints(large+"\n", "in/x/a.bin\n", "submit", "--files-from", "-", "--", "sh", "-c", "cat {in}; echo")
	d.prints("", "", "put", "-q", "films/one", "--file", "in/x/a.bin")
	d.prints("", "", "submit", "--each", "films/", "--out", "keys", "--", "cat")
	d.holds("keys", map[string]string{"one.out": large})
}

func testListResume(d desk) {
	submit := func(more ...string) result {
		return d.run("", append(append([]string{"submit", "--files", "in/*", "--with", "s.sh", "-k"}, more...), "--", "sh", "s.sh")...)
	}
	d.write("s.sh", `if grep -q bad "$1"; then echo "no good" >&2; exit 3; fi; cat "$1"`)
	for name, content := range map[string]string{"a": "1\n", "b": "bad\n", "c": "3\n"} {
		d.write("in/"+name, content)
	}
	submit().fails(client.CodeTaskFailed, "in/b", "no good")
	submit("--out", "out").fails(client.CodeTaskFailed, "1 of 3")
	d.write("in/b", "2\n")
	if r := submit("--resume"); r.out != "2\n" || r.code != 0 {
		d.Errorf("the second run printed %q\n%s", r.out, r.err)
	}
	d.says(submit("--resume").err, "all 3 tasks were done before")
	d.write("out/a.out", "edited")
	d.says(submit("--out", "out", "--resume").err, "2 tasks, 2 done")
	d.holds("out", map[string]string{"a.out": "1\n", "b.out": "2\n", "c.out": "3\n"})
	d.write("s.sh", `cat "$1" "$1"`)
	d.says(submit("--resume").out, "1\n1\n2\n2\n3\n3\n")
}

func testListFunctions(d desk) {
	d.prints("a\nb\n", "a\nb\n", "submit", "echo", "--lines", "-", "-k")
	d.write("in/large", randomText(2, 600<<10))
	d.write("in/small", "small")
	d.run("", "submit", "echo", "--files", "in/*", "--out", "out").fails(client.CodeTaskFailed, "1 of 2", "in/large")
	d.holds("out", map[string]string{"small.out": "small"})
}

func testListInterrupt(d desk) {
	d.write("list", "0\n600\n")
	args := []string{"submit", "--lines", "list", "--", "sh", "-c", `sleep "$1"; echo slept`, "sh"}
	cmd := d.at.Command(args...)
	cmd.Dir = d.dir
	p := proctest.Run(d.T, "submit", cmd)
	wait.For(d, "the first output", func() bool { return strings.Contains(p.Log(), "slept") })
	wait.NoError(d, p.Signal(os.Interrupt))
	if status := p.Wait(); status != client.CodeInterrupted.Exit() {
		d.Errorf("exit status %d", status)
	}
	d.says(p.Log(), "1 of 2 tasks done")
	wait.For(d, "the job is cancelled", func() bool { return strings.Contains(d.at.Must("job", "ls"), "cancelled") })
	r := d.run("", append([]string{"submit", "--resume", "--deadline", "1s"}, args[1:]...)...)
	r.fails(client.CodeDeadline, "0 of 1 task done")
}

func testListRefusals(d desk) {
	d.write("work.sh", "cat")
	d.run("", "submit", "./work.sh", "--text", "x").fails(client.CodeUnknownFunction, "--with ./work.sh -- sh ./work.sh")
	d.run("", "mapreduce", "--map", "work.sh", "--reduce", "work.sh", "work.sh").fails(client.CodeNotWasm, "peer submit")
	d.run("x\n", "submit", "--lines", "-", "--", "cp", "{in}", "{out}").fails(client.CodeUsage, "--out")
	d.run("a\x00b\x00", "submit", "--lines", "-", "--", "true").fails(client.CodeBadFile, "--null")
	if r := d.run("x\n", "submit", "thum", "--lines", "-"); !strings.Contains(r.err, "echo/v1") || strings.Contains(r.err, "program/") {
		d.Errorf("a mistyped name: %s", r.err)
	}
	d.run("x\n", "submit", "thumb", "--lines", "-", "--arg", "w=1").fails(client.CodeUnknownFunction, "no peer offers")
}

// These are the habits of GNU parallel's users that could lose work in silence.
func testListMistakes(d desk) {
	d.write("in/x/a.txt", "a")
	d.write("in/x/b.txt", "\x1f\x8b\x00")
	submit := []string{"submit", "--files", "in/**/*.txt", "-k"}
	if remarks := d.prints("a\n\x1f\x8b\x00", "", append(submit, "--", "cat")...); strings.Contains(remarks, "warning") {
		d.Error(remarks)
	}
	d.prints("a\x1f\x8b\x00", "", append(submit, "--raw", "--", "cat")...)
	d.says(d.prints("", "", append(submit, "--", "mv", "{}", "{}.gz")...), `wrote "in.txt.gz" in its folder, and that is not kept`)
	d.says(d.prints("", "", append(submit, "--", "sh", "-c", "echo more >> {in}")...), "changed its copy of the input")
	d.run("", append(submit, "--", "gzip -c {}")...).fails(client.CodeUsage, "no shell")
	d.run("", "submit", "--n", "2", "--", "echo", "{}").fails(client.CodeUsage, "{i}")
	d.prints("", "", append(submit, "--out", "out", "--", "cat")...)
	d.write("in/y/a.txt", "y")
	d.says(d.prints("", "", append(submit, "--out", "out", "--resume", "--", "cat")...), "2 more were done before")
	d.holds("out", map[string]string{"x/a.txt.out": "a", "x/b.txt.out": "\x1f\x8b\x00", "y/a.txt.out": "y"})
}

// Only one peer may read the program. All tasks end up there, although the other one is idle.
func TestListFindsItsProgram(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	ring := listRing(t)
	d := desk{t, t.TempDir(), ring.Peers[0]}
	tool := filepath.Join(d.dir, "tool")
	wait.NoError(t, os.WriteFile(tool, []byte("#!/bin/sh\nsleep 1; echo $1\n"), 0o700))
	d.run("", "submit", "--", tool, "{i}").fails(client.CodeTaskFailed, "may not read")
	host := ring.Prepare()
	host.Flags = []string{"--workers", "1", "--allow-from", strings.TrimSpace(d.at.Must("id")), "--allow-read", d.dir}
	wait.NoError(t, ring.Join(host))
	wait.For(t, "the offer of the new peer", func() bool {
		return strings.Contains(strings.ReplaceAll(d.at.Must("programs", "-o", "json"), " ", ""), `"peers":3`)
	})
	d.prints("0\n1\n2\n3\n4\n5\n6\n7\n", "", "submit", "--n", "8", "-k", "--", tool, "{i}")
}

// Warm workers keep their GPU from task to task, and give it up for another program. A list that fits nowhere says so.
func testListNeeds(d desk) {
	d.write("w.sh", `n=0; while read -r task <&3; do n=$((n+1)); echo "{\"output\": \"gpu $CUDA_VISIBLE_DEVICES task $n\"}" >&4; done`)
	submit := []string{"submit", "--needs", "gpu=1", "--where", "site=lab", "--n", "6"}
	r := d.run("", append(submit, "--warm", "--with", "w.sh", "--", "sh", "w.sh")...)
	if r.code != 0 || strings.Count(r.out, "gpu 0 task") != 6 || !strings.Contains(r.out, "task 2") {
		d.Errorf("exit %d with %q\n%s", r.code, r.out, r.err)
	}
	d.prints(strings.Repeat("0\n", 6), "", append(submit, "--", "printenv", "CUDA_VISIBLE_DEVICES")...)
	d.run("", "submit", "--needs", "gpu=many", "--durable", "--wait=false", "--", "true", "x").fails(client.CodeUsage, "needs")

	p := proctest.Run(d.T, "submit", d.at.Command("submit", "--needs", "gpu=2", "--durable", "--", "echo", "x"))
	wait.For(d, "a warning", func() bool {
		return strings.Contains(p.Log(), "warning: no peer known here fits the tasks of the command")
	})
	wait.NoError(d, p.Signal(os.Interrupt))
	p.Wait()
}

// post starts a list over HTTP, and returns the answer.
func (d desk) post(doc string) string {
	web := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", filepath.Join(d.at.Home, "http.sock"))
	}}}
	answer, err := web.Post("http://localhost/v1/lists", "application/json", strings.NewReader(doc))
	wait.NoError(d, err)
	defer answer.Body.Close()
	b, err := io.ReadAll(answer.Body)
	wait.NoError(d, err)
	return string(b)
}

// A caller over HTTP does not get the right of its peer to run commands.
func testListHTTP(d desk) {
	d.says(d.post(`{"command":["echo"],"texts":["a"]}`), `"code":"refused"`)
	d.says(d.post(`{"program":"any","texts":["a"]}`), `"code":"refused"`)
	d.says(d.post(`{"code":{"func":"echo"},"files":["/etc/passwd"]}`), `unknown field`)
	d.says(d.post(`{"code":{"func":"echo"},"texts":["a"]}`), `"data":"YQ=="}]}`+"\n"+`{"end":true}`)
}

func testListDurable(d desk, other *proctest.Peer) {
	large := randomText(3, 1<<20)
	d.write("in/a.bin", large)
	d.write("in/b.bin", "b")
	r := d.run("", "submit", "--files", "in/*", "--durable", "--wait=false", "-q", "--", "cp", "{in}", "{out}.copy")
	wait.NoError(d, os.RemoveAll(filepath.Join(d.dir, "in")))
	d.at = other
	d.prints("", "", "job", "get", cmp.Or(strings.TrimSpace(r.out), r.err), "--out", "out")
	d.holds("out", map[string]string{"a.copy": large, "b.copy": "b"})
}

// A guest runs what its own ID is allowed, and nothing that is allowed to the member that serves it.
func testListGuest(d desk, ring *proctest.Ring) {
	guest := ring.Prepare()
	guest.Flags = nil
	wait.NoError(d, guest.Start("--join", strings.TrimSpace(d.at.Must("invite", "-q", "--role", "submit"))))
	defer guest.Kill()
	d.at = guest
	d.write("in", randomText(4, 2<<20))
	d.run("", "submit", "--files", "in", "--", "cat").fails(client.CodeRefused, "--allow-from")
	host := ring.Prepare()
	host.Flags = []string{"--allow-from", strings.TrimSpace(guest.Must("id")), "--http", "unix", "--http-program", "any", "--allow-from", "self"}
	wait.NoError(d, ring.Join(host))
	d.prints("", "", "submit", "--files", "in", "--out", "out", "--", "cat")
	d.holds("out", map[string]string{"in.out": randomText(4, 2<<20)})
	d.at = host // its owner has opened all commands to HTTP
	d.says(d.post(`{"command":["sh","s.sh"],"shared":{"s.sh":"cHJpbnRmICQx"},"texts":["a"]}`), `"data":"YQ=="`)
}

// A peer is killed while it runs tasks and holds outputs. Each output still appears once, and whole.
func TestListSurvivesKills(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	ring := listRing(t)
	d := desk{t, t.TempDir(), ring.Peers[0]}
	want := make(map[string]string)
	var names strings.Builder
	for i := range 24 {
		name := fmt.Sprintf("%02d", i)
		want[name] = randomText(byte(i), 300<<10)
		d.write("in/"+name, want[name])
		fmt.Fprintln(&names, i)
	}
	for round := range *listKills {
		out, victim := fmt.Sprint("out", round), ring.Peers[1+round%2]
		// The first task is slow, so with -k the outputs of the next ones wait at their peers.
		cmd := d.at.Command("submit", "--files", "in/*", "--out", out, "-k", "-q", "--", "sh", "-c", `[ {i} != 4 ] || sleep 1; sleep 0.1; cp {in} {out}; echo {i}`)
		var stdout, stderr bytes.Buffer
		cmd.Dir, cmd.Stdout, cmd.Stderr = d.dir, &stdout, &stderr
		wait.NoError(t, cmd.Start())
		wait.For(t, "an output", func() bool {
			_, err := os.Stat(filepath.Join(d.dir, out, fmt.Sprintf("%02d", round%4)))
			return !errors.Is(err, os.ErrNotExist)
		})
		victim.Kill()
		if err := cmd.Wait(); err != nil || stdout.String() != names.String() {
			t.Fatalf("round %d: %v; the tasks printed %q\n%s", round, err, &stdout, &stderr)
		}
		d.holds(out, want)
		wait.NoError(t, victim.Start())
	}
}

// The peer that has signed and owns a durable list is killed. Another one finishes the list, and tells its name and its counts.
func TestDurableListSurvivesItsOwner(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	ring := listRing(t)
	d := desk{t, t.TempDir(), ring.Peers[0]}
	want := make(map[string]string)
	for i := 1; i < 16; i++ {
		name := fmt.Sprintf("%02d", i)
		want[name] = randomText(byte(i), 100<<10)
		d.write("in/"+name, want[name])
	}
	d.write("in/00", "")
	d.write("s.sh", `[ -s "$1" ] || { echo "it is empty" >&2; exit 1; }; sleep 1; cp "$1" "$2"`)
	r := d.run("", "submit", "--files", "in/*", "--with", "s.sh", "--where", "site=lab", "--durable", "--wait=false", "-q", "--", "sh", "s.sh", "{in}", "{out}")
	id := cmp.Or(strings.TrimSpace(r.out), r.err)
	show := func() (job client.Job) {
		wait.NoError(t, json.Unmarshal([]byte(d.at.Must("job", "show", id, "-o", "json")), &job))
		return job
	}
	wait.For(t, "the first results", func() bool { job := show(); return job.Done > 0 && job.Failed > 0 })
	d.says(d.at.Must("job", "logs", id), "it is empty")
	d.at.Kill()
	d.at = ring.Peers[1]
	d.run("", "job", "get", id, "--out", "out").fails(client.CodeTaskFailed, "1 of 16", "it is empty")
	d.holds("out", want)
	for _, p := range ring.Peers[1:] { // a peer that is not the owner says where the logs are
		if r := (desk{t, d.dir, p}).run("", "job", "logs", "-f", id); r.code != 0 || r.out == "" && p.Must("id") != show().Owner+"\n" && !strings.Contains(r.err, "-o json") {
			t.Errorf("%s: exit %d with %q", r.line, r.code, r.err)
		}
	}
	job := show()
	t.Logf("owner number %d has finished the list", job.Epoch)
	if job.Code != "list:sh" || job.State != "failed" || job.Tasks != 16 || job.Done != 15 || job.Failed != 1 || job.Where != "site=lab" {
		t.Errorf("the job is %+v", job)
	}
	wait.For(t, "the job in the list", func() bool {
		return strings.Contains(strings.Join(strings.Fields(d.at.Must("job", "ls")), " "), id+" list:sh failed 16 15 1")
	})
}
