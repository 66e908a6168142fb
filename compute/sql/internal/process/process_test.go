package process

import (
	"errors"
	"io"
	"os"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

// This program plays the engine: it says back what it reads, until nothing more comes.
func TestMain(m *testing.M) {
	if os.Getenv("LC_ALL") == "C.UTF-8" && os.Getenv("PATH") == "" {
		_, _ = io.Copy(os.Stdout, os.Stdin)
		return
	}
	os.Exit(m.Run())
}

func TestStart(t *testing.T) {
	tier.Real(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	p, err := Start(self, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.In.WriteString("question"); err != nil {
		t.Error(err)
	}
	_ = p.In.Close()
	if said, err := io.ReadAll(p.Out); err != nil || string(said) != "question" {
		t.Errorf("%q %v", said, err)
	}
	if state, err := p.Wait(); err != nil || !state.Success() {
		t.Errorf("%v %v, want that it ends with its input", state, err)
	}
	if _, err := Start(self+".none", ""); err == nil {
		t.Error("a program that is not there has started")
	}
}

// A process that was started early is taken once, and only by its path. What nobody takes ends.
func TestPrepare(t *testing.T) {
	tier.Real(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	for range maxReady + 1 {
		if err := Prepare(self); err != nil {
			t.Fatal(err)
		}
	}
	taken := map[*Process]bool{}
	if Take(self+".none") != nil {
		t.Error("a process of another path was taken")
	}
	for p := Take(self); p != nil; p = Take(self) {
		taken[p] = true
		ready = append(ready, p)
		discard(p)
		discard(p)
		if err := p.Signal(os.Kill); !errors.Is(err, os.ErrProcessDone) {
			t.Errorf("a process that nobody took: %v", err)
		}
	}
	if len(taken) != maxReady {
		t.Errorf("%d processes waited, want %d", len(taken), maxReady)
	}
}
