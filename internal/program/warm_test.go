package program

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/resource"
)

// example returns the request for the Python example.
func example(t testing.TB, s *site) Request {
	s.needs(t, "python3")
	script, err := os.ReadFile("../../examples/warm/worker.py")
	if err != nil {
		t.Fatal(err)
	}
	r := request(Any, "python3", "worker.py")
	r.Warm, r.Shared = true, []File{*s.file("worker.py", string(script))}
	return r
}

func TestPythonExample(t *testing.T) {
	tier.Real(t)
	s := newSite(t, anyEntry())
	r := example(t, s)
	first, second := s.run(r, line("Good and great")), s.run(r, Task{In: s.file("a.txt", "awful\nbad ü")})
	first.prints(t, "3\n")
	second.prints(t, "-3\n")
	if first.log != "loading the model\n" || second.log != "" {
		t.Errorf("the logs are %q and %q", first.log, second.log)
	}
	o := s.run(r, Task{In: s.file("b.txt", "\xff")})
	if o.fails(t, Exit); !strings.Contains(o.log, "UnicodeDecodeError") {
		t.Errorf("the log is %q", o.log)
	}
	if o = s.run(r, line("good")); o.stdout != "1\n" || o.log != first.log {
		t.Errorf("after an error: %+v", o)
	}
}

func BenchmarkWarm(b *testing.B) {
	s := newSite(b, anyEntry())
	benchmark(b, s, example(b, s))
}

// counter is a worker that answers with the number of its tasks, and misbehaves as a task's line says.
func counter() Request {
	r := shell(`n=0; while read -r task <&3; do n=$((n+1)); case $task in
		*typo*) echo '{"result":"x"}' >&4; continue;;
		*junk*) echo junk >&4; continue;; *die*) exit 4;; *hang*) sleep 60;; *file*) echo $n >out/result.txt;; *link*) ln -s /etc/passwd out/result;;
		esac; echo '{"output":"'$n'"}' >&4; case $task in *last*) exit;; esac; done`)
	r.Warm = true
	return r
}

func TestWarmWorkers(t *testing.T) {
	tier.Real(t)
	e := anyEntry()
	e.From, e.Limits.Tasks = []string{"ada", "bob"}, 4
	s := newSite(t, e)
	ada, later, bob := counter(), counter(), counter()
	later.Run, bob.Submitter = "later", "bob"
	s.run(ada, line("a")).prints(t, "1")
	s.run(bob, line("a")).prints(t, "1") // submitters never share a worker
	if o := s.run(later, line("file")); o.files[".txt"] != "2\n" {
		t.Errorf("a task with a file: %+v", o)
	}
	if o := s.run(ada, line("a")); o.stdout != "3" || len(o.files) > 0 {
		t.Errorf("the task after it: %+v", o)
	}
	s.run(ada, line("a")).prints(t, "4")
	s.run(ada, line("last")).prints(t, "1")
	for text, kind := range map[string]Kind{"junk": Protocol, "typo": Protocol, "die": Exit, "link": BadOutput} {
		s.run(ada, line("a")).prints(t, "1")
		s.run(ada, line(text)).fails(t, kind)
	}
	s.trim(2, time.Now().Add(time.Hour))
	s.run(bob, line("a")).prints(t, "1")

	cold := shell("true")
	cold.Warm = true
	s.run(cold, Task{}).fails(t, Protocol)
	e.Limits.Time = 50 * time.Millisecond
	newSite(t, e).run(ada, line("hang")).fails(t, Time)
}

func TestWarmWorkerHoldsItsGPU(t *testing.T) {
	tier.Real(t)
	gpu, _ := resource.Parse("gpu=1", "")
	stock, s := resource.NewStock(gpu), newSite(t, anyEntry())
	run := func(r Request) outcome {
		ctx, end := stock.Begin(t.Context(), gpu)
		defer end()
		return s.runIn(ctx, r, line("a"))
	}
	run(counter()).prints(t, "1")
	run(counter()).prints(t, "2")
	run(shell("echo $CUDA_VISIBLE_DEVICES $CHORUS_GPU")).prints(t, "0 0\n")
	run(counter()).prints(t, "1")
}
