package main

import (
	"context"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/bubble"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay"
)

// numbersWithBad writes a file of numbers and two other lines. It returns its name, and one for --bad.
func numbersWithBad(t *testing.T) (in, bad string) {
	dir := t.TempDir()
	in = filepath.Join(dir, "in.txt")
	if err := os.WriteFile(in, []byte("10\nten\n9\n-2\n10\nnine\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return in, filepath.Join(dir, "bad.txt")
}

func TestMapReducePrintsKeysAndSetsRecordsAside(t *testing.T) {
	bubble.Parallel(t, testMapReducePrintsKeysAndSetsRecordsAside)
}

func testMapReducePrintsKeysAndSetsRecordsAside(t *testing.T) {
	count := overlay.MapReduce("count/v1", func(_ context.Context, line overlay.Line, emit func(int, int)) error {
		n, err := strconv.Atoi(line.Text())
		emit(n, 1)
		return err
	}, func(_ context.Context, _ int, ones iter.Seq[int], emit func(int)) error {
		emit(len(slices.Collect(ones)))
		return nil
	})
	s := newShell(t)
	node, err := s.join(t.Context(), overlay.Config{Home: s.home, Create: true, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Funcs: []overlay.AnyFunc{count}})
	if err != nil {
		t.Fatal(err)
	}
	defer node.Close()
	in, bad := numbersWithBad(t)
	if got := s.ok("mapreduce", "--func", "count", in, "--bad", bad, "--maps", "3"); strings.TrimSpace(got) != "key,value\n-2,1\n9,1\n10,2" {
		t.Errorf("the rows are %q", got)
	}
	if got, err := os.ReadFile(bad); string(got) != "ten\nnine\n" {
		t.Errorf("%q, %v", got, err)
	}
}

// A module that is no map function fails at each record.
func TestMapReduceSetsRecordsOfModulesAside(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	sum, s := buildFunction(t, "sum"), newShell(t)
	s.ok("init", "--open")
	s.start()
	in, bad := numbersWithBad(t)
	if got := s.ok("mapreduce", "--map", sum, "--combine", sum, "--reduce", sum, in, "--bad", bad); strings.TrimSpace(got) != "key,value" {
		t.Errorf("the rows are %q", got)
	}
	if got, err := os.ReadFile(bad); string(got) != "10\nten\n9\n-2\n10\nnine\n" {
		t.Errorf("%q, %v", got, err)
	}
}
