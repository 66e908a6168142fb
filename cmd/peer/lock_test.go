package main

import (
	"bufio"
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// startOrdered starts a peer with the ordered namespace "bank".
func startOrdered(t *testing.T) *process {
	t.Helper()
	p := startPeers(t, "ada")[0]
	p.ok("ns", "set", "bank", "--class", "ordered")
	return p
}

// What an ordered namespace has works by the commands that people know, and what it lacks is refused by name.
func TestOrderedCommands(t *testing.T) { bubble.Parallel(t, testOrderedCommands) }

func testOrderedCommands(t *testing.T) {
	p := startOrdered(t)
	p.ok("put", "bank/ada", "100")
	p.ok("put", "bank/bob", "100")
	if out := p.ok("ns", "show", "bank"); !strings.Contains(out, "ordered") {
		t.Errorf("ns show:\n%s", out)
	}
	move := strings.Fields("txn if bank/ada = 100 and bank/eve missing put bank/ada 70 put bank/bob 130")
	if out := p.ok(move...); !strings.Contains(out, "done at version") {
		t.Errorf("txn: %q", out)
	}
	p.run(move...).fails(client.CodeConflict, `bank/ada is "70"`, "fix: peer get bank/ada")
	if out := p.ok("txn", "get", "bank/ada", "get", "bank/bob", "get", "bank/eve", "-q"); out != "bank/ada = 70\nbank/bob = 130\nbank/eve missing\n" {
		t.Errorf("gets: %q", out)
	}
	var r client.TxnResult
	p.doc(&r, "txn", "if", "bank/ada", "missing", "put", "bank/ada", "1", "else", "get", "bank/ada")
	if r.Succeeded || len(r.Records) != 1 || string(r.Records[0].Value) != "70" {
		t.Errorf("else: %+v", r)
	}
	p.in = "if bank/ada version " + r.Records[0].Version + "\nput bank/note \"two\\nlines\" ttl 1h\n"
	p.ok("txn", "-")
	p.in = `{"then":[{"do":"delete","key":"bank/bob"}]}`
	p.ok("txn", "-")
	p.in = ""
	if out := p.ok("ls", "bank/"); out != "bank/ada\nbank/note\n" {
		t.Errorf("ls: %q", out)
	}
	if out := p.ok("get", "bank/note"); out != "two\nlines" {
		t.Errorf("get: %q", out)
	}

	for _, args := range []string{
		"put bank/x 1 --w all", "put bank/x 1 --if-version 0", "get bank/x --register", "count bank/x", "watch bank/ --registers",
		"ns set bank --w all", "txn put plain/x 1", "lock plain/x -- true", "put plain/x 1 --token plain/l@1",
	} {
		p.run(strings.Fields(args)...).fails(client.CodeWrongClass, "fix: ")
	}
	big := filepath.Join(t.TempDir(), "big")
	writeTestFile(t, big, strings.Repeat("x", 3<<19+1))
	p.run("put", "bank/big", "--file", big).fails(client.CodeValueTooLarge, "1572864")
	for args, want := range map[string]string{
		"txn":                        "needs a step",
		"txn put bank/x":             "needs 1 more",
		"txn if bank/x is 5 get a/b": "want one of",
		"txn putt bank/x 1":          "did you mean put?",
		"txn put bank/x 1 put a/b 2": "only one",
		"txn put bank/x 1 ttl soon":  "no",
		"put bank/x 1 --token x":     "not a token",
		"lock bank/x true":           "after --",
		"elect bank/x -- true":       "VALUE",
	} {
		p.run(strings.Fields(args)...).fails(client.CodeUsage, want)
	}
}

// A command runs under a lock, with its token and to its own exit status. A guard has all others refused.
func TestLockCommand(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	p, binary := startOrdered(t), programs.Peer(t)
	p.ok("ns", "guard", "bank/safe/", "bank/door")
	if out := p.ok("ns", "guard", "bank"); !strings.Contains(out, "bank/safe/  bank/door") {
		t.Errorf("guards:\n%s", out)
	}
	p.run("put", "bank/safe/gold", "1").fails(client.CodeTokenLost, "guarded")
	r := p.run("lock", "bank/door", "--", "sh", "-c", binary+` put bank/safe/gold 7 -q && `+binary+` lock bank/door --try -- true; echo "status $?"; exit 3`)
	if r.code != 3 || r.out != "status 7\n" {
		t.Errorf("under the lock: exit %d, %q, %q", r.code, r.out, r.err)
	}
	if out := p.ok("get", "bank/safe/gold"); out != "7" {
		t.Errorf("got %q", out)
	}
	p.run("lock", "bank/door", "--", "nonesuch").fails(client.CodeNoFile, "nonesuch")
	p.ok("ns", "guard", "bank/safe/", "--off")
	p.ok("put", "bank/safe/gold", "8")

	leader := p.command("elect", "bank/head", "ada:80", "--", "sleep", "600")
	if err := leader.Start(); err != nil {
		t.Fatal(err)
	}
	wait.Holds(t, func() bool { return p.run("elect", "bank/head").out == "ada:80\n" }, func() string { return "nobody leads" })
	p.run("lock", "bank/head", "--timeout", "500ms", "--", "true").fails(client.CodeTimeout, "others held it")
	p.endsUnread("ada:80\n", "elect", "bank/head", "--follow")
	interrupt(leader)
	if err := leader.Wait(); leader.ProcessState.ExitCode() != 130 { // as sleep ended
		t.Errorf("the leader ended with %v", err)
	}
	p.run("elect", "bank/head").fails(client.CodeNotFound, "nobody leads")
}

// A holder that is stopped for longer than its time to live cannot write with its token any more, and could without. Its
// command is ended when it goes on.
func TestPausedHolder(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	p, binary := startOrdered(t), programs.Peer(t)
	dir := t.TempDir()
	resumed, tried := filepath.Join(dir, "resumed"), filepath.Join(dir, "tried")
	// The command ignores TERM, as one that hangs, and writes as soon as the test lets it.
	script := `trap "" TERM; ` + binary + ` put bank/by old; until [ -e ` + resumed + ` ]; do sleep 0.01; done
` + binary + ` put bank/by stale 2>` + tried + `.new; echo "status $?" >>` + tried + `.new; mv ` + tried + `.new ` + tried + `
` + binary + ` put bank/free stale --token ""; sleep 600`
	holder := p.command("lock", "bank/door", "--ttl", "4s", "--", "sh", "-c", script)
	var said bytes.Buffer
	holder.Stderr = &said
	if err := holder.Start(); err != nil {
		t.Fatal(err)
	}
	wait.Holds(t, func() bool { return p.run("get", "bank/by").out == "old" }, func() string { return "the command does not run" })
	if err := holder.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	p.ok("lock", "bank/door", "--", binary, "put", "bank/by", "new") // it waits until the time to live is over
	writeTestFile(t, resumed, "")
	wait.Holds(t, func() bool { _, err := os.Stat(tried); return err == nil }, func() string { return "the command did not write" })
	if b, err := os.ReadFile(tried); err != nil || !strings.Contains(string(b), "error token-lost") || !strings.Contains(string(b), "status 7") {
		t.Errorf("the stale write: %q, %v", b, err)
	}
	if out := p.ok("get", "bank/by"); out != "new" {
		t.Errorf("a stale holder wrote %q", out)
	}
	wait.Holds(t, func() bool { return p.run("get", "bank/free").out == "stale" }, func() string { return "without a token a stale write is taken, or this test is void" })
	if err := holder.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	_ = holder.Wait() // its exit status is in ProcessState
	if holder.ProcessState.ExitCode() != client.CodeTokenLost.Exit() || !strings.Contains(said.String(), "error token-lost") {
		t.Errorf("the holder: %v, %s", holder.ProcessState, said.String())
	}
}

// The holder of a lock keeps it over a restart of its peer, but not over the loss of it.
func TestLockOutlivesRestart(t *testing.T) { bubble.Parallel(t, testLockOutlivesRestart) }

func testLockOutlivesRestart(t *testing.T) {
	if testing.Short() {
		t.Skip("computes for a second or more")
	}
	peers := startPeers(t, "ada", "bob", "cyd", "dan")
	p := peers[3]
	p.ok("ns", "set", "bank", "--class", "ordered")
	holder := p.begin("lock", "bank/door", "--ttl", "20s")
	wait.For(t, "the token", func() bool { return strings.Contains(holder.Log(), "bank/door@") })
	p.Kill()
	p = p.start()
	time.Sleep(21 * time.Second) // longer than the time to live
	peers[0].run("lock", "bank/door", "--try").fails(client.CodeConflict, "is held by")
	if !holder.Running() {
		t.Fatal("the holder has given up")
	}
	p.Kill()
	if code := holder.Wait(); code != client.CodeTokenLost.Exit() {
		t.Errorf("the holder exits with %d", code)
	}
}

// A command under a lock outlives a restart of its peer, but not the loss of it: it is stopped before the lock can pass on.
func TestLockAndPeer(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	peers := startPeers(t, "ada", "bob", "cyd", "dan")
	p := peers[3]
	p.ok("ns", "set", "bank", "--class", "ordered")
	p.ok("put", "bank/a", "1")
	holder := p.command("lock", "bank/door", "--ttl", "12s", "--", "sh", "-c", "echo $$; exec sleep 600")
	var said bytes.Buffer
	holder.Stderr = &said
	out, err := holder.StdoutPipe()
	if err == nil {
		err = holder.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	pid, err := bufio.NewReader(out).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	p.signal(syscall.SIGKILL)
	p = p.start()
	time.Sleep(13 * time.Second) // longer than the time to live
	peers[0].run("lock", "bank/door", "--try", "--", "true").fails(client.CodeConflict, "is held by")
	p.signal(syscall.SIGKILL)
	// Whoever comes next finds the command gone.
	gone := `kill -0 ` + strings.TrimSpace(pid) + ` 2>/dev/null && echo runs; true`
	if out := peers[0].ok("lock", "bank/door", "--", "sh", "-c", gone); out != "" {
		t.Errorf("the lock passed on while the command ran: %q", out)
	}
	_ = holder.Wait() // its exit status is in ProcessState
	if holder.ProcessState.ExitCode() != client.CodeTokenLost.Exit() {
		t.Errorf("the holder: %v, %s", holder.ProcessState, said.String())
	}
}
