package client

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/wire"
)

func TestOutputNames(t *testing.T) {
	for _, c := range []struct{ kind, texts, names, stems string }{
		{wire.ListLines, "x y x", "0 1 2", "0 1 2"},
		{wire.ListFiles, "films/a.mp4", "a.mp4", "a"},
		{wire.ListFiles, "films/a.mp4 films/a.mov films/b.mp4 films/.rc", "a.mp4 a.mov b.mp4 .rc", "a.mp4 a.mov b .rc"},
		{wire.ListFiles, "f/x/a.mp4 f/y/a.mp4 f/../f/b", "x/a.mp4 y/a.mp4 b", "x/a y/a b"},
		{wire.ListFiles, "a.txt A.txt a.txt a~2.txt", "a.txt A~2.txt a~3.txt a~2~2.txt", "a A~2 a~3 a~2~2"},
		{wire.ListFiles, "a a.b a.b.c", "a a.b a.b.c", "a a.b a.b.c"},
		{wire.ListKeys, "k/../../etc k//b k/", "_../_../etc _/b _", "_../_../etc _/b _"},
	} {
		names := outputNames(c.kind, strings.Fields(c.texts))
		var stems []string
		for i, ext := range extensions(names) {
			stems = append(stems, names[i][:len(names[i])-ext])
		}
		if !slices.Equal(names, strings.Fields(c.names)) || !slices.Equal(stems, strings.Fields(c.stems)) {
			t.Errorf("%s %s: names %q and stems %q, want %s and %s", c.kind, c.texts, names, stems, c.names, c.stems)
		}
	}
}

// A name does not depend on which other files or keys exist.
func TestNamesBelowRoots(t *testing.T) {
	for kind, spec := range map[string]ListSpec{wire.ListFiles: {Roots: []string{"n"}}, wire.ListKeys: {Job: JobSpec{Each: "n/"}}} {
		if names := outputNames(kind, []string{"n/x/a.txt"}, spec.anchors()...); !slices.Equal(names, []string{"x/a.txt"}) {
			t.Errorf("%s: names %q", kind, names)
		}
	}
}

// The digest of an item changes with all that decides its output, and with nothing else.
func TestDigests(t *testing.T) {
	t.Chdir(t.TempDir())
	digest := func(content, script string, change func(*ListSpec)) (last string) {
		spec := ListSpec{Command: []string{"sh", "s"}, Skip: func(item ListItem) bool { last = item.Digest; return true }}
		for name, text := range map[string]string{"first": "", "in": content, "s": script} {
			if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		spec.Files, _ = OpenInputs("in")
		spec.Shared, _ = OpenInputs("s")
		change(&spec)
		if run, err := new(Client).StartList(t.Context(), spec); err != nil || run.Tasks() != 0 {
			t.Fatal(err)
		}
		return last
	}
	same := func(*ListSpec) {}
	base := digest("a", "s", same)
	for name, other := range map[string]string{
		"content":  digest("b", "s", same),
		"script":   digest("a", "t", same),
		"command":  digest("a", "s", func(s *ListSpec) { s.Command = []string{"sh s"} }),
		"argument": digest("a", "s", func(s *ListSpec) { s.Args = map[string]string{"w": "1"} }),
	} {
		if other == base {
			t.Errorf("another %s has the same digest", name)
		}
	}
	if base != digest("a", "s", func(s *ListSpec) { s.Job.Retries = 3; s.Files, _ = OpenInputs("first", "in") }) {
		t.Error("the digest depends on retries, or on the place in the list")
	}
}

func TestListLimit(t *testing.T) {
	for _, lines := range [][]string{make([]string, wire.MaxListItems+1), {strings.Repeat("x", wire.MaxListText+1)}} {
		if _, err := new(Client).StartList(t.Context(), ListSpec{Program: "p", Lines: lines}); err == nil || AsError(err).Code != CodeValueTooLarge {
			t.Errorf("a list of %d lines: %v", len(lines), err)
		}
	}
}

// Outputs are put together however the rows cut them, and leave no file.
func TestArrivingResult(t *testing.T) {
	large := strings.Repeat("L", smallOutputs)
	for _, cut := range []int{1 << 30, 3, smallOutputs} {
		a := arrivingResult{dir: t.TempDir()}
		err := a.begin([]byte(`{"item":{"n":1},"outputs":[{"size":3},{"file":true,"size":0},{"file":true,"size":262144}]}`))
		for part := range slices.Chunk([]byte("out"+large), cut) {
			if err == nil {
				err = a.write(part)
			}
		}
		if err != nil || a.at != 3 {
			t.Fatalf("%d outputs are complete: %v", a.at, err)
		}
		for i, want := range []string{"out", "", large} {
			if got, _ := os.ReadFile(a.result.Outputs[i].TempFile); string(got) != want {
				t.Errorf("output %d has %d bytes, want %d", i, len(got), len(want))
			}
		}
		if a.write([]byte("more")) == nil {
			t.Error("further bytes were taken")
		}
		a.discard()
		if left, _ := filepath.Glob(filepath.Join(a.dir, "*")); len(left) > 0 {
			t.Errorf("%q are left", left)
		}
	}
}
