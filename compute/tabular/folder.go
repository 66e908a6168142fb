package tabular

import (
	"io/fs"
	"os"
	"path"
	"strings"
)

// patternBelow returns a pattern for the tables in a folder, to advise a user who named the folder itself.
func patternBelow(folder string) string {
	pattern, left := "*.csv", 1000 // so many names are enough to see
	// A folder that cannot be read leaves the usual pattern.
	_ = fs.WalkDir(os.DirFS(folder), ".", func(name string, entry fs.DirEntry, err error) error {
		if left--; err != nil || left < 0 {
			return fs.SkipAll
		}
		hidden := name != "." && strings.IndexAny(entry.Name(), "._") == 0
		if hidden && entry.IsDir() {
			return fs.SkipDir
		}
		ending := path.Ext(name)
		if hidden || entry.IsDir() || ending == "" || formatOf(name) == "" {
			return nil
		}
		if ending == ".gz" || ending == ".zst" || ending == ".zstd" {
			ending = path.Ext(strings.TrimSuffix(name, ending)) + ending
		}
		if strings.Contains(name, "/") {
			pattern = "**/*" + ending
			return fs.SkipAll
		}
		pattern = "*" + ending
		return nil
	})
	return strings.TrimRight(folder, "/") + "/" + pattern
}
