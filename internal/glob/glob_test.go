package glob

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// tree makes a folder with empty files, and links for entries such as "link>target". Its own name looks like a pattern.
func tree(t *testing.T, entries string) string {
	t.Helper()
	folder := filepath.Join(t.TempDir(), "r[1]")
	for entry := range strings.FieldsSeq(entries) {
		name, target, isLink := strings.Cut(entry, ">")
		path := filepath.Join(folder, name)
		err := os.MkdirAll(filepath.Dir(path), 0o700)
		if isLink {
			err = errors.Join(err, os.Symlink(target, path))
		} else {
			err = errors.Join(err, os.WriteFile(path, nil, 0o600))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return folder
}

func TestFiles(t *testing.T) {
	const years = "d/a.csv d/2024/b.csv d/2024/01/c.csv d/2025/d.csv d/2025/e.txt"
	const spark = "s/_SUCCESS s/.p0.crc s/p0 s/_2024 s/_temporary/0/p1 s/.git/x"
	for _, c := range []struct{ tree, names, want string }{
		{years, "d/**/*.csv", "d/2024/01/c.csv d/2024/b.csv d/2025/d.csv d/a.csv"},
		{years, "**/**/c.csv", "d/2024/01/c.csv"},
		{years, "d/2025/**", "d/2025/d.csv d/2025/e.txt"},
		{years, "d/*/*.csv", "d/2024/b.csv d/2025/d.csv"},
		{years, "d/*", "d/2024 d/2025 d/a.csv"}, // the caller refuses the folders
		{years, "d/a.csv d/*.csv ./d/*.csv d/a.csv", "d/a.csv d/a.csv"},
		{years, "none.csv", "none.csv"},
		{"a/x a.b/x", "*/x", "a/x a.b/x"},
		{"out.csv/0.csv", "**/*.csv", "out.csv/0.csv"},
		{spark, "s/**", "s/_2024 s/p0"},
		{spark, "s/*", "s/_2024 s/p0"},
		{spark, "s/.*.crc s/_S* s/_temporary/*/*", "s/.p0.crc s/_SUCCESS s/_temporary/0/p1"},
		{"a[1].csv a1.csv", "a[1].csv", "a[1].csv"},
		{"a[1]/x a1/y", "a[1]/*", "a[1]/x"},
		{"a[1].csv a1.csv", `a\[*`, "a[1].csv"},
		{"d/x.csv d/loop>. d/self>self d/far>../e e/y.csv", "d/**/*.csv", "d/far/y.csv d/x.csv"},
		{"d/z/x.csv d/latest>z", "d/**/*.csv", "d/z/x.csv"},
		{"d/z/x.csv d/latest>z", "d/*/*.csv", "d/z/x.csv"},
		{"z.csv latest.csv>z.csv lost.csv>none", "*.csv", "lost.csv z.csv"},
	} {
		got, err := Files(tree(t, c.tree), strings.Fields(c.names)...)
		if err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%s in %s: %q, %v; want %s", c.names, c.tree, got, err, c.want)
		}
	}
}

func TestErrors(t *testing.T) {
	folder := tree(t, "d/a.csv d/closed/b.csv")
	for pattern, want := range map[string]error{"d/*.txt": fs.ErrNotExist, "e/**": fs.ErrNotExist, "d/**.csv": filepath.ErrBadPattern, "d/[": filepath.ErrBadPattern} {
		if got, err := Files(folder, pattern); !errors.Is(err, want) {
			t.Errorf("%s: %q, %v; want %v", pattern, got, err, want)
		}
	}
	closed := filepath.Join(folder, "d/closed")
	if err := os.Chmod(closed, 0); err != nil {
		t.Fatal(err)
	}
	defer os.Chmod(closed, 0o700)
	if _, err := os.ReadDir(closed); err == nil {
		return // root reads any folder
	}
	for _, pattern := range []string{"d/**/*.csv", "d/*/*.csv", "d/*/b.csv"} {
		if got, err := Files(folder, pattern); !errors.Is(err, fs.ErrPermission) || !strings.Contains(err.Error(), "d/closed") {
			t.Errorf("%s: %q, %v", pattern, got, err)
		}
	}
}
