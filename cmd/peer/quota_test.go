package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/overlay/client"
)

// A peer keeps as much as its quota allows, says so beyond, and has room again
// after a delete.
func TestQuota(t *testing.T) { bubble.Parallel(t, testQuota) }

func testQuota(t *testing.T) {
	s := newShell(t)
	s.ok("init", "--open")
	s.start("--quota", "20KiB")
	value := strings.Repeat("x", 4<<10)
	for i := range 4 {
		s.ok("put", fmt.Sprintf("k/%d", i), value)
	}
	s.run("put", "k/4", value).fails(client.CodeQuotaExceeded, "storage quota is used up", "fix: peer del")
	s.ok("del", "k/0")
	s.ok("put", "k/4", value)
	if got := s.ok("get", "k/4"); strings.TrimSpace(got) != value {
		t.Errorf("get: %q", got)
	}
	s.ok("del", "no/such/key")
	file := filepath.Join(t.TempDir(), "film")
	writeTestFile(t, file, strings.Repeat(value, 200))
	if got := s.ok("status"); !strings.Contains(got, " KiB of a quota of 20.0 KiB") {
		t.Errorf("status: %s", got)
	}
	s.run("put", "film", "--file", file).fails(client.CodeQuotaExceeded, "819200 bytes do not fit", "fix: peer del")
}
