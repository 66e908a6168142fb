package main

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/tier"
)

// Every command pays for what packages do before main. Most of them then end before their first garbage
// collection.
func TestInitAllocatesLittle(t *testing.T) {
	tier.Real(t)
	const most = 2_300_000 // bytes
	s := newShell(t)
	s.env = append(s.env, "GODEBUG=inittrace=1")
	sum, packages := 0, []string{}
	for line := range strings.Lines(s.run("version").err) {
		var name string
		var at, took float64
		var bytes int
		// init internal/bytealg @0.008 ms, 0.001 ms clock, 0 bytes, 0 allocs
		if _, err := fmt.Sscanf(line, "init %s @%f ms, %f ms clock, %d bytes", &name, &at, &took, &bytes); err != nil {
			continue
		}
		if sum += bytes; bytes > 50_000 {
			packages = append(packages, fmt.Sprintf("%s: %d", name, bytes))
		}
	}
	if sum == 0 || sum > most {
		t.Errorf("before main %d bytes are allocated, want %d at most; most of them by\n%s", sum, most, strings.Join(packages, "\n"))
	}
}

// A peer that has just started has little memory of its own. TestTrim in internal/heap sees to what it keeps later.
func TestStartedPeerIsSmall(t *testing.T) {
	tier.Real(t)
	// It has 9 MiB, or 20 if Go clears the memory that Badger sets aside for what is written.
	const most = 26 << 10 // KiB
	s := newShell(t)
	s.run("init")
	p := s.start()
	f, err := os.Open(fmt.Sprintf("/proc/%d/status", p.pid()))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	anonymous := 0
	for lines := bufio.NewScanner(f); lines.Scan() && anonymous == 0; {
		_, _ = fmt.Sscanf(lines.Text(), "RssAnon: %d kB", &anonymous)
	}
	t.Logf("%d KiB", anonymous)
	if anonymous == 0 || anonymous > most {
		t.Errorf("the peer has %d KiB of anonymous memory, want %d at most", anonymous, most)
	}
}
