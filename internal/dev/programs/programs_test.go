package programs

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

// recorder notes how a test would have ended.
type recorder struct {
	testing.TB
	outcome string
}

func (r *recorder) Fatalf(string, ...any) { r.outcome = "fails"; runtime.Goexit() }
func (r *recorder) Skipf(string, ...any)  { r.outcome = "is skipped"; runtime.Goexit() }

func TestFind(t *testing.T) {
	root := t.TempDir()
	for _, name := range []string{"ARCHITECTURE.md", "bin/releases/one/peer", "elsewhere/two/peer"} {
		path := filepath.Join(root, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Chdir(filepath.Join(root, "elsewhere"))
	for _, tt := range []struct{ folder, commit, want string }{
		{"", "one", root + "/bin/releases/one/peer"},
		{"", "two", "is skipped"},
		{root + "/elsewhere", "two", root + "/elsewhere/two/peer"},
		{root + "/elsewhere", "one", "fails"},
		{".", "two", "fails"},
	} {
		t.Setenv("CHORUS_RELEASES", tt.folder)
		r, done := &recorder{TB: t}, make(chan struct{})
		go func() {
			defer close(done)
			r.outcome = Release(r, tt.commit)
		}()
		if <-done; r.outcome != tt.want {
			t.Errorf("%s in %q: %s, want %s", tt.commit, tt.folder, r.outcome, tt.want)
		}
	}
}
