package main

import (
	"bytes"
	"encoding/csv"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// buildFunction builds an example function of a MapReduce.
func buildFunction(t *testing.T, example string) string {
	t.Helper()
	return programs.Wasm(t, example+".wasm", "-buildmode=c-shared", "./compute/wasm/example/"+example)
}

// longBook is a number of words that keeps a ring busy long enough for a kill to interrupt it.
const longBook = 200_000

// writeBooks writes 12 text files with a number of words each. It returns a pattern for them, and the rows that counting the words gives.
func writeBooks(t *testing.T, words int) (pattern string, rows [][]string) {
	t.Helper()
	dir := t.TempDir()
	counts := make(map[string]int)
	for i := range 12 {
		var text strings.Builder
		for n := range words {
			word := fmt.Sprintf("w%d", (n*n+i)%5003)
			if n%1000 == 0 {
				word = []string{`"quoted"`, "a,b", "007", "été", "=1+1"}[n/1000%5]
			}
			counts[word]++
			text.WriteString(word)
			text.WriteString([]string{" ", " ", " ", "\n"}[n%4])
		}
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("%d.txt", i)), []byte(text.String()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for word, n := range counts {
		rows = append(rows, []string{word, strconv.Itoa(n)})
	}
	slices.SortFunc(rows, func(a, b []string) int { return strings.Compare(a[0], b[0]) })
	return filepath.Join(dir, "*.txt"), slices.Insert(rows, 0, []string{"key", "value"})
}

// Words are counted by two modules: at one peer, and at three of which one is killed meanwhile.
func TestMapReduce(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	words, sum := buildFunction(t, "mapwords"), buildFunction(t, "sum")
	pattern, want := writeBooks(t, longBook/10)
	s := newShell(t)
	s.ok("init", "--open")
	s.start()
	out := filepath.Join(t.TempDir(), "counts.csv")
	check := func(what string) {
		t.Helper()
		b, err := os.ReadFile(out)
		if err != nil {
			t.Fatal(err)
		}
		got, err := csv.NewReader(bytes.NewReader(b)).ReadAll()
		if d := cmp.Diff(want, got); d != "" || err != nil {
			t.Errorf("%s: %v, %s", what, err, d)
		}
		if err := os.Remove(out); err != nil {
			t.Fatal(err)
		}
	}
	s.ok("mapreduce", "--map", words, "--reduce", sum, pattern, "--out", out)
	check("one peer")

	if line, _, _ := strings.Cut(s.ok("mapreduce", "--map", words, "--combine", sum, "--reduce", sum, pattern, "-o", "json"), "\n"); line != `{"key":"\"quoted\"","value":"48"}` {
		t.Errorf("the first line of JSON is %s", line)
	}
	s.run("mapreduce", "--map", words, pattern).fails(client.CodeUsage, "--reduce")
	s.run("mapreduce", "--map", words, "--reduce", sum).fails(client.CodeUsage, "--prefix")
	s.run("mapreduce", "--map", words, "--reduce", sum, "nowhere/*").fails(client.CodeNoFile, "nowhere")
	s.run("mapreduce", "--map", sum, "--reduce", words, pattern).fails(client.CodeTaskFailed, "no map function")
	s.run("mapreduce", "--func", "nobody-has-it", pattern).fails(client.CodeUnknownFunction, "mapreduce/v1")

	pattern, want = writeBooks(t, longBook)
	peers := startPeersWith(t, []string{"--workers", "1"}, "anna", "bert", "carl")
	cmd := peers[0].command("mapreduce", "--map", words, "--reduce", sum, pattern, "--out", out)
	var said bytes.Buffer
	cmd.Stderr = &said
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var victim *process // the first that runs a task
	wait.Holds(t, func() bool {
		for _, p := range peers[1:] {
			var status struct {
				Tasks struct{ Running, Done int }
			}
			if p.doc(&status, "status"); status.Tasks.Running+status.Tasks.Done > 0 {
				victim = p
			}
		}
		return victim != nil
	}, func() string { return "no other peer runs a task" })
	victim.signal(syscall.SIGKILL)
	if err := cmd.Wait(); err != nil {
		t.Fatalf("%v: %s", err, said.String())
	}
	t.Log(said.String())
	check("three peers, of which one was killed")
}
