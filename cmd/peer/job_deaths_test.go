package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// deadlyHome names the variable that has the test program run a peer in that home.
const deadlyHome = "CHORUS_TEST_DEADLY_HOME"

// In a ring of one that is started again and again, a durable task that ends its peer fails by name. The other tasks are done.
func TestTaskEndsItsPeer(t *testing.T) {
	tier.Real(t)
	if home := os.Getenv(deadlyHome); home != "" {
		runDeadlyPeer(t, home)
		return
	}
	s := newShell(t)
	var ended chan struct{}
	start := func() {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestTaskEndsItsPeer$")
		cmd.Env = append(os.Environ(), deadlyHome+"="+s.home, "TMPDIR="+filepath.Dir(s.home))
		wait.NoError(t, cmd.Start())
		done := make(chan struct{})
		go func() {
			_ = cmd.Wait() // it never ends well
			close(done)
		}()
		t.Cleanup(func() { <-done })
		ended = done
	}
	start()
	wait.For(t, "the peer", func() bool { return s.run("job", "ls").code == 0 })
	id := strings.TrimSpace(s.ok("submit", "deadly", "--text", "{i}", "--n", "6", "--durable", "--wait=false", "-q"))
	writeTestFile(t, s.home+".go", "")
	var job client.Job
	deaths := 0
	wait.Within(3*time.Minute).For(t, "the end of the job", func() bool {
		select {
		case <-ended:
			deaths++
			start()
		default:
		}
		r := s.run("job", "show", id, "-o", "json")
		return r.code == 0 && json.Unmarshal([]byte(r.out), &job) == nil && job.Ended()
	})
	if job.Done != 5 || job.Results[3].Code != string(client.CodeEndsPeer) || deaths != 3 {
		t.Fatalf("after %d deaths: %+v", deaths, job)
	}
	out := s.ok("job", "logs", "--follow", id)
	if !strings.Contains(out, "task 3 of deadly/v1 has ended its peer 3 times (solo)") || !strings.Contains(out, `5 solo: \x1b[2Jitem 5`) {
		t.Errorf("job logs:\n%s", out)
	}
}

// runDeadlyPeer runs a peer whose function ends the process at the input 3, once the test has the job's ID.
func runDeadlyPeer(t *testing.T, home string) {
	deadly := overlay.Func("deadly/v1", func(ctx context.Context, i int) (int, error) {
		fmt.Fprintf(overlay.Log(ctx), "\x1b[2Jitem %d\n", i)
		if i == 3 {
			wait.For(t, "the test", func() bool { _, err := os.Stat(home + ".go"); return err == nil })
			os.Exit(1)
		}
		return i, nil
	})
	_, err := overlay.Join(t.Context(), overlay.Config{
		Home: home, Name: "solo", Create: true, Workers: 2, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Funcs: []overlay.AnyFunc{deadly},
	})
	wait.NoError(t, err)
	time.Sleep(5 * time.Minute) // it serves until the test ends it
}
