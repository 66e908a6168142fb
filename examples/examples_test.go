package examples

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
)

// Each program prints what its reader expects, and could be copied into another module.
func TestPrograms(t *testing.T) {
	tier.Real(t)
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name+".txt")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	song := file("song", "Row, row, row\nyour boat\n")
	cases := map[string]struct {
		args []string
		want string // a regular expression
	}{
		"quickstart": {nil, `HELLO 1 of 1\n`},
		"leader":     {nil, `turn 1: \w+ leads\nturn 2: \w+ leads\nturn 3: \w+ leads\n`},
		"wordcount":  {[]string{song}, `boat 1\nrow 3\nyour 1\n`},
		"words":      {[]string{file("words", "to be or\nnot to be\n")}, `be 2\nnot 1\nor 1\nto 2\n`},
		"join":       {[]string{file("names", "1 Ada\n2 Bob \n\n"), file("orders", "2 tea\r3 jam\r\r2 rye\r")}, `2 Bob tea\n2 Bob rye\n`},
		"pagerank":   {[]string{file("links", "a b\na c\nb c\nc a\n \na b\n")}, `a 1\.163\nb 0\.644\nc 1\.192\n`},
		"kmeans":     {[]string{file("points", "0 0\n0 2\n8 8\n10 8\n\n")}, `\[\{0 1\} \{9 8\}\]\n`},
	}
	sources, err := filepath.Glob("*/main.go")
	if err != nil || len(sources) != len(cases) {
		t.Fatalf("there are the programs %q (%v), and the test knows %d", sources, err, len(cases))
	}
	for name, p := range cases {
		t.Run(name, func(t *testing.T) {
			source, err := os.ReadFile(filepath.Join(name, "main.go"))
			if err != nil || strings.Contains(string(source), "/internal/") {
				t.Errorf("cannot be read (%v), or imports an internal package", err)
			}
			program := programs.Build(t, name, "./examples/"+name)
			ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
			defer cancel()
			var stderr bytes.Buffer
			cmd := exec.CommandContext(ctx, program, p.args...)
			cmd.Stderr = &stderr
			out, err := cmd.Output()
			wait.NoError(t, ctx.Err())
			if err != nil || !regexp.MustCompile(`^`+p.want+`$`).Match(out) {
				t.Errorf("printed %q, want %q: %v\n%s", out, p.want, err, &stderr)
			}
		})
	}
}

// A program with a dataset has at most 1.3 times the lines of Spark's. On both sides a line counts unless it is blank, a comment, an
// import or the package clause. The numbers are those of the examples in Python that come with Spark 4.1. It has none for a join, so
// testdata/join.py is its word count with a join in place of the counting.
func TestProgramsAreShort(t *testing.T) {
	uncounted := regexp.MustCompile(`(?m)^(import \([^)]*\)|(package|import|from) .*|\s*(//|#).*)$`)
	count := func(path string) (lines int) {
		source, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for line := range bytes.Lines(uncounted.ReplaceAll(source, nil)) {
			lines += min(len(bytes.TrimSpace(line)), 1)
		}
		return lines
	}
	for name, spark := range map[string]int{"words": 16, "pagerank": 29, "kmeans": 40, "join": count("testdata/join.py")} {
		lines := count(filepath.Join(name, "main.go"))
		if t.Logf("%s has %d lines, and %d in Spark", name, lines, spark); 10*lines > 13*spark {
			t.Fail()
		}
	}
}
