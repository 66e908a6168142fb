package cli

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/program"
)

func loadPrograms(t *testing.T, text string) (entries []program.Entry, err error) {
	path, s := filepath.Join(t.TempDir(), ConfigName), new(Settings)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := s.loadFile(path); err != nil {
		return nil, err
	}
	for _, p := range s.Programs {
		if err := p.Check(); err != nil {
			return nil, err
		}
		entries = append(entries, p.Entry)
	}
	return entries, nil
}

func TestProgramTables(t *testing.T) {
	got, err := loadPrograms(t, `[program.a]
version = 2
run = ["x", "{w}", 'a\b', "c\td", ""]
args = { w = '\d+' }
needs = { cores = 2, memory = "1GiB" }
from = ["self"]
confine = false
env.A = "b"
[program.a.limits]
time = "1m"
disk = "1MB"
`)
	want := []program.Entry{{
		Name: "a", Version: 2, Run: []string{"x", "{w}", `a\b`, "c\td", ""}, Args: map[string]string{"w": `\d+`}, Needs: "cores=2,memory=1GiB",
		From: []string{"self"}, Unconfined: true, Env: map[string]string{"A": "b"}, Limits: program.Limits{Time: time.Minute, Disk: 1e6},
	}}
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v\n%s", err, diff)
	}
	for text, want := range map[string]string{
		"[program.a]\nrun = 'gzip -c'":                           `:2: key "program.a.run": a list is expected`,
		"[program.a]\nany_code = true":                           "did you mean any-code?",
		"[program.a]\nlimits = { memroy = 1 }":                   "did you mean limits.memory?",
		"[program.a]\nconfine = 'no'":                            "neither true nor false",
		"[program.a]\nargs = ['w']":                              "a table is expected",
		"[program]\nrun = ['x']":                                 "a table of its own",
		"\n[program.a]\nrun = ['x']":                             ":2: program a: from:",
		"[programs.a]":                                           "unknown key",
		"[[program.a]]\nrun = ['x']\n[[program.a]]\nrun = ['y']": "given twice",
	} {
		if _, err := loadPrograms(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want an error with %q", text, err, want)
		}
	}
}
