package batch

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/internal/dev/wait"
	"github.com/chorus-net/chorus/overlay/client"
)

// Whatever suffix a peer reports, and whatever links the folder has, nothing else is written than the task's own files in the folder.
func TestFolderKeepsOutputsInside(t *testing.T) {
	t.Chdir(t.TempDir())
	wait.NoError(t, os.MkdirAll("out/dir.x", 0o700))
	wait.NoError(t, os.Mkdir("outside", 0o700))
	wait.NoError(t, os.WriteFile("outside/precious", []byte("mine"), 0o600))
	wait.NoError(t, os.WriteFile("out/input.x", []byte("mine"), 0o600))
	wait.NoError(t, os.Symlink("../outside/precious", "out/link.x"))
	wait.NoError(t, os.Symlink("../outside", "out/away"))
	f, err := openFolder(Options{Folder: "out"}, "", []client.InputFile{{Name: "out/input.x"}})
	wait.NoError(t, err)
	for _, c := range []struct{ stem, suffix, refusal string }{
		{"link", ".x", ""},
		{"a", ".b.x", ""},
		{"a.b", ".x", "collides"},
		{"A", ".B.x", "collides"},
		{"a.b.x", "/below", "collides"},
		{"input", ".x", "would replace the input"},
		{"dir", ".x", "it is a folder"},
		{"away", "/precious", "escapes"},
		{"up", "/../../outside/precious", "cannot be the name"},
		{"sideways", "/../other", "cannot be the name"},
		{"long", strings.Repeat("x", maxName), "cannot be the name"},
		{"-rf $(id)\n'", ".x", ""},
	} {
		files, err := f.stage(client.ListItem{Text: c.stem, Stem: c.stem}, []client.ListOutput{{File: true, Suffix: c.suffix}})
		if c.refusal != "" {
			if err == nil || !strings.Contains(err.Error(), c.refusal) || isDiskError(err) {
				t.Errorf("%q%s: got %v, want an error of the task with %q", c.stem, c.suffix, err, c.refusal)
			}
			continue
		}
		wait.NoError(t, err)
		wait.NoError(t, f.commit(files, func([]fileState) {}))
		wait.NoError(t, f.wait())
		if info, err := os.Lstat("out/" + c.stem + c.suffix); err != nil || !info.Mode().IsRegular() {
			t.Errorf("%q%s is no file: %v", c.stem, c.suffix, err)
		}
	}
	f.close()
	for _, name := range []string{"outside/precious", "out/input.x"} {
		if b, _ := os.ReadFile(name); string(b) != "mine" {
			t.Errorf("%s holds %q", name, b)
		}
	}
	if left, _ := filepath.Glob("out/.*"); len(left) > 0 {
		t.Errorf("%q are left", left)
	}
}

func TestHints(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"sent.py", "forgotten.py", "cat"} {
		wait.NoError(t, os.WriteFile(name, nil, 0o600))
	}
	for command, want := range map[string]string{
		"cat ./sent.py {} {out}.x a{2} ${#} /bin/sh": "", "ffmpeg {.}.mp3": "{.} is no placeholder", "echo {1}": "{1} is no placeholder",
		"python3 forgotten.py": "--with forgotten.py", "python3 /far/d.py": `under the name "d.py"`,
	} {
		spec := client.ListSpec{Command: strings.Fields(command), Shared: []client.InputFile{{Name: "sent.py"}, {Name: "/far/d.py"}}}
		if got := strings.Join(hints(&spec), "\n"); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}

func TestRoots(t *testing.T) {
	if got := strings.Join(Roots([]string{"n/**/*.txt", "n/x/a*.txt", "*.txt", "/a/b.txt"}), " "); got != "n n/x . /a" {
		t.Errorf("the roots are %s", got)
	}
}

const goldenRecord = recordFormat + `{"digest":"d1","name":"MA==","files":[{"name":"MC5vdXQ=","size":3,"changed":7}]}
{"digest":"d1","name":"MQ=="}
`

// A record counts equal lines, survives a line that a crash has cut, and begins anew without --resume.
func TestRecord(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	c := &cli.Console{Err: io.Discard}
	open := func(resume bool) *record {
		r, err := openRecord(c, Options{Resume: resume})
		wait.NoError(t, err)
		return r
	}
	count := func(r *record) (n int) {
		defer r.close()
		for _, ok := r.take(client.ListItem{Digest: "d1"}, false); ok; _, ok = r.take(client.ListItem{Digest: "d1"}, false) {
			n++
		}
		return n
	}
	r := open(false)
	wait.NoError(t, r.add(entry{Digest: "d1", Name: []byte("0"), Files: []fileState{{[]byte("0.out"), 3, 7}}}))
	wait.NoError(t, r.add(entry{Digest: "d1", Name: []byte("1")}))
	if b, _ := os.ReadFile(r.file.Name()); string(b) != goldenRecord {
		t.Errorf("the record is\n%s", b)
	}
	if _, err := openRecord(c, Options{Resume: true}); client.AsError(err).Code != client.CodeConflict {
		t.Errorf("a second command at the same time: %v", err)
	}
	r.file.WriteString(`{"digest":"d1","na`)
	r.close()
	r = open(true)
	wait.NoError(t, r.add(entry{Digest: "d1", Name: []byte("2")}))
	if n := count(r); n != 2 {
		t.Errorf("%d entries before the cut one", n)
	}
	if n := count(open(true)); n != 3 {
		t.Errorf("%d entries after one more was added", n)
	}
	if n := count(open(false)) + count(open(true)); n != 0 {
		t.Errorf("%d entries after a run without --resume", n)
	}
}

func FuzzRecord(f *testing.F) {
	f.Add([]byte(goldenRecord))
	f.Fuzz(func(t *testing.T, b []byte) {
		if end := (&record{earlier: map[string][]entry{}}).parse(b); end > len(b) || end > 0 && b[end-1] != '\n' {
			t.Errorf("%d bytes of %q count", end, b)
		}
	})
}
