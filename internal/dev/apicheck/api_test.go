package apicheck

import (
	"flag"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
)

var releases = flag.String("releases", "", "the `commits` to compare the checkout with, with spaces between them")

// accepted lists, by release, the beginnings of the reported changes that stay. Each needs a reason.
var accepted = map[string][]string{
	"ab00735": {
		// Release a2b18ca exports fields that Go cannot compare: the slice Check.Peers, and the functions Config.Input and
		// Config.Code. No type can satisfy both releases, so the later one holds. A program that used == compares the fields.
		"overlay/client.Check: old is comparable, new is not",
		"compute/worker.Config: old is comparable, new is not",
		// This private type is the argument of a RoutingOption. No function gives a value of it to a program under that type.
		"overlay.(*nodeRouting).",
		// The settings of a namespace have the same keys, which now stand in the table of internal/namespace. Its tests read an old record.
		"overlay/namespaces.go:35:19: no struct has these JSON keys",
	},
}

func TestReleases(t *testing.T) {
	if *releases == "" {
		t.Skip("-releases names no earlier release: make api does")
	}
	now := load(t, os.DirFS(checkout))
	for commit := range strings.FieldsSeq(*releases) {
		t.Run(commit, func(t *testing.T) {
			old := load(t, filesAt(t, commit))
			if old.public["overlay"] == nil {
				t.Fatal("this commit has no package overlay")
			}
			found := breaks(old, now)
			for _, line := range found {
				if !slices.ContainsFunc(accepted[commit], func(a string) bool { return strings.HasPrefix(line, a) }) {
					t.Error(line)
				}
			}
			for _, a := range accepted[commit] {
				if !slices.ContainsFunc(found, func(line string) bool { return strings.HasPrefix(line, a) }) {
					t.Errorf("accepted, but no longer reported: %s", a)
				}
			}
		})
	}
}

// golden are the files that pin commands, flags, codes, messages and stored formats. Some tests write theirs anew with -rewrite.
var golden = []string{
	"cmd/peer/testdata/*.txt", "internal/wire/testdata/*.*", "bootstrap/testdata/*.*", "bootstrap/pass/testdata/*.hex",
	"compute/shuffle/testdata/*.golden", "overlay/testdata/registry.txt", "internal/backupfmt/testdata/*.hex", "internal/promotion/testdata/*.hex",
	"overlay/internal/member/report/testdata/metrics.txt", "overlay/internal/serve/httpapi/testdata/routes.txt",
}

// The golden files still have each line that they had in the last release.
func TestGoldenFilesOnlyGrow(t *testing.T) {
	commits := strings.Fields(*releases)
	if len(commits) == 0 {
		t.Skip("-releases names no earlier release: make api does")
	}
	old := filesAt(t, commits[len(commits)-1])
	lines := func(files fs.FS, name string) []string {
		b, err := fs.ReadFile(files, name)
		if err != nil {
			t.Fatal(err)
		}
		return strings.Split(string(b), "\n")
	}
	for _, pattern := range golden {
		names, err := fs.Glob(old, pattern)
		if err != nil || len(names) == 0 {
			t.Errorf("the last release has no %s (%v)", pattern, err)
		}
		for _, name := range names {
			now := lines(os.DirFS(checkout), name)
			for _, line := range lines(old, name) {
				grown := func(newer string) bool { return strings.HasSuffix(name, "registry.txt") && takesMore(line, newer) }
				if !slices.Contains(now, line) && !slices.ContainsFunc(now, grown) {
					t.Errorf("%s has lost the line %.200q", name, line)
				}
			}
		}
	}
}

// takesMore reports whether two rows of the registry of calls differ only in that the newer one allows a larger request.
func takesMore(old, newer string) bool {
	a, b := strings.Fields(old), strings.Fields(newer)
	if len(a) != 4 || len(b) != 4 || !slices.Equal(a[:3], b[:3]) {
		return false
	}
	was, errWas := strconv.Atoi(a[3])
	is, errIs := strconv.Atoi(b[3])
	return errWas == nil && errIs == nil && is > was
}

func TestOnlyLargerRequestsAreNoBreak(t *testing.T) {
	for newer, want := range map[string]bool{"42 log member 200": true, "42 log member 99": false, "42 log control 200": false, "43 log member 200": false} {
		if got := takesMore("42 log member 100", newer); got != want {
			t.Errorf("%s: %t", newer, got)
		}
	}
}

// The check notices each kind of break, in a public type and in one behind an alias, and accepts additions and moves.
func TestBreaksAreNoticed(t *testing.T) {
	const public = `package api
import "` + module + `internal/first"
type Alias = first.Hidden
type Check struct { Name string; Count int "json:\"count\"" }
func (*Check) Run() {}
var reply struct { Total int "json:\"total\"" }`
	const hidden = `package first
type Hidden struct { Size int; Inner *Inner }
type Inner struct { Depth int }
type Unreached struct { Width int }
func (Hidden) Close() {}`
	version := func(t *testing.T, changes ...string) *tree {
		edit := strings.NewReplacer(changes...).Replace
		return load(t, fstest.MapFS{
			edit("api/a.go"):            {Data: []byte(edit(public))},
			edit("internal/first/a.go"): {Data: []byte(edit(hidden))},
		})
	}
	for _, c := range []struct{ from, to, want string }{
		{"first", "second", ""},
		{"Name string", "Name string; Added bool", ""},
		{"Width int", "Width string", ""},
		{"reply", "answer", ""},
		{"api/", "other/", "api: package removed"},
		{"Run()", "run()", "api.(*Check).Run: removed"},
		{"Name string", "Name int", "api.Check.Name: changed from string to int"},
		{"Name string", "Name string; peers []string", "api.Check: old is comparable, new is not"},
		{"Close()", "close()", "internal.Hidden.Close: removed"},
		{"Depth int", "Depth string", "internal.Inner.Depth: changed from int to string"},
		{"Size int", "Size int; list []int", "internal.Hidden: old is comparable, new is not"},
		{"Name string", `Name string "json:\"name\""`, `api.Check.Name: JSON key changed from "" to "name"`},
		{"total", "sum", "api/a.go:6:11: no struct has these JSON keys any more: total"},
	} {
		if got := strings.Join(breaks(version(t), version(t, c.from, c.to)), "\n"); got != c.want {
			t.Errorf("%s becomes %s: got %q, want %q", c.from, c.to, got, c.want)
		}
	}
}
