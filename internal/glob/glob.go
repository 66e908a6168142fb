package glob

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// Files returns the files that some names stand for, in the order of the names, and for each pattern in the order of the paths. A name
// that exists, or has no wildcards, stands for itself. A pattern leaves out the files that were found before.
//
// Relative names are looked up in a folder, or in the working directory if that is "". The results are relative to it, too.
//
// The error wraps filepath.ErrBadPattern, or else it is an *fs.PathError. That has fs.ErrNotExist if a pattern matches no file.
func Files(folder string, names ...string) ([]string, error) {
	w := walker{folder: folder}
	if !filepath.IsAbs(folder) {
		if wd, err := os.Getwd(); err == nil { // absolute names work without it
			w.folder = filepath.Join(wd, folder)
		}
	}
	var all []string
	seen := make(map[string]bool)
	for _, name := range names {
		if _, err := os.Lstat(In(w.folder, name)); err == nil || !isPattern(name) {
			all, seen[w.resolve(name)] = append(all, name), true // opening it says what is wrong
			continue
		}
		found, err := w.expand(name)
		if errors.Is(err, filepath.ErrBadPattern) {
			return nil, fmt.Errorf("%q is no pattern of files: %w", name, err)
		}
		if err != nil {
			return nil, err
		}
		all = append(all, w.unseen(found, seen)...)
	}
	return all, nil
}

// In returns the path of a name that is relative to a folder, or absolute. It keeps each "..", which may follow a link.
func In(folder, name string) string {
	if folder == "" || filepath.IsAbs(name) {
		return name
	}
	return strings.TrimSuffix(folder, "/") + "/" + name
}

func isPattern(name string) bool { return strings.ContainsAny(name, "*?[") }

// walker finds the matches of patterns.
type walker struct {
	folder  string
	found   []string
	deep    bool           // the pattern has **, so a folder that matches its end is searched and not returned
	visited map[visit]bool // ends loops of links

	resolved map[string]string // folders without their links
}

// visit is a folder, without links in its path, and the number of parts of the pattern that are left there.
type visit struct {
	folder string
	left   int
}

// expand returns the matches of a pattern, in order.
func (w *walker) expand(pattern string) ([]string, error) {
	parts := strings.FieldsFunc(pattern, func(r rune) bool { return r == '/' })
	if parts[len(parts)-1] == "**" {
		parts = append(parts, "*")
	}
	for _, part := range parts {
		if part != "**" && strings.Contains(part, "**") {
			return nil, fmt.Errorf("%w: ** must stand alone between slashes, as in sales/**/*.csv", filepath.ErrBadPattern)
		}
	}
	w.found, w.deep, w.visited = nil, slices.Contains(parts, "**"), make(map[visit]bool)
	root := ""
	if filepath.IsAbs(pattern) {
		root = "/"
	}
	if err := w.walk(root, parts); err != nil {
		return nil, err
	}
	if len(w.found) == 0 {
		return nil, &fs.PathError{Op: "read", Path: pattern, Err: fs.ErrNotExist}
	}
	slices.SortFunc(w.found, func(a, b string) int { // part by part: a/b comes before a.b/c
		return strings.Compare(strings.ReplaceAll(a, "/", "\x00"), strings.ReplaceAll(b, "/", "\x00"))
	})
	return w.found, nil
}

// walk adds what matches the parts of a pattern below a path.
func (w *walker) walk(path string, parts []string) error {
	if len(parts) == 0 {
		if info, err := os.Stat(In(w.folder, path)); !w.deep || err != nil || !info.IsDir() {
			w.found = append(w.found, path)
		}
		return nil
	}
	part, rest := parts[0], parts[1:]
	if part == "**" {
		return w.descend(path, parts)
	}
	// A folder may have the characters of a pattern in its name.
	if plain := !isPattern(part) && !strings.Contains(part, `\`); plain || len(rest) > 0 {
		_, err := os.Lstat(In(w.folder, In(path, part)))
		switch {
		case err == nil:
			return w.walk(In(path, part), rest)
		case plain:
			return unlessAbsent(In(path, part), err)
		}
	}
	entries, err := w.list(path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		matches, err := filepath.Match(part, e.Name())
		if err == nil && matches && (!isHidden(e.Name()) || part[0] == e.Name()[0]) {
			err = w.walk(In(path, e.Name()), rest)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// descend is walk for parts that begin with **. It follows links last, so that files are found by their own paths if they can be.
func (w *walker) descend(path string, parts []string) error {
	for folders, links := []string{path}, []string(nil); len(folders)+len(links) > 0; {
		if len(folders) > 0 {
			path, folders = folders[0], folders[1:]
		} else {
			path, links = links[0], links[1:]
		}
		v := visit{w.resolve(path), len(parts)}
		if w.visited[v] {
			continue
		}
		w.visited[v] = true
		entries, err := w.list(path)
		if err == nil && len(entries) > 0 {
			err = w.walk(path, parts[1:])
		}
		if err != nil {
			return err
		}
		for _, e := range entries {
			switch {
			case isHidden(e.Name()):
			case e.IsDir():
				folders = append(folders, In(path, e.Name()))
			case e.Type()&fs.ModeSymlink != 0:
				links = append(links, In(path, e.Name()))
			}
		}
	}
	return nil
}

// list returns the entries of a folder, and none for a path that is no folder.
func (w *walker) list(path string) ([]fs.DirEntry, error) {
	entries, err := os.ReadDir(In(w.folder, In(path, ".")))
	return entries, unlessAbsent(filepath.Clean(path), err)
}

// unlessAbsent returns an error about a path, or nil if the error only says that nothing is there.
func unlessAbsent(path string, err error) error {
	var errno syscall.Errno
	if !errors.As(err, &errno) {
		return err
	}
	if errno == syscall.ENOENT || errno == syscall.ENOTDIR || errno == syscall.ELOOP {
		return nil
	}
	return &fs.PathError{Op: "read", Path: path, Err: errno}
}

// resolve returns the absolute path of a name without links, as far as that can be found.
func (w *walker) resolve(name string) string {
	path := In(w.folder, name)
	if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() && filepath.IsAbs(path) { // many files share the links of one folder
		folder, file := filepath.Split(path)
		if w.resolved == nil {
			w.resolved = make(map[string]string)
		}
		if w.resolved[folder] == "" {
			w.resolved[folder] = w.resolve(folder)
		}
		return filepath.Join(w.resolved[folder], file)
	}
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	return path
}

// unseen returns one name for each file that is not in seen, and adds them to it. It prefers the name that is no link.
func (w *walker) unseen(names []string, seen map[string]bool) []string {
	files := make([]string, len(names))
	chosen := make(map[string]int)
	for i, name := range names {
		files[i] = w.resolve(name)
		if first, twice := chosen[files[i]]; !twice || w.isLink(names[first]) && !w.isLink(name) {
			chosen[files[i]] = i
		}
	}
	var kept []string
	for i, name := range names {
		if chosen[files[i]] == i && !seen[files[i]] {
			kept, seen[files[i]] = append(kept, name), true
		}
	}
	return kept
}

// isLink reports whether a name, or a folder in it, is a link.
func (w *walker) isLink(name string) bool {
	for ; name != filepath.Dir(name); name = filepath.Dir(name) {
		if info, err := os.Lstat(In(w.folder, name)); err == nil && info.Mode()&fs.ModeSymlink != 0 {
			return true
		}
	}
	return false
}

// markers are what Spark, Hadoop and their kin put beside the files that have the rows.
var markers = []string{"_SUCCESS", "_metadata", "_common_metadata", "_temporary", "_spark_metadata", "_delta_log"}

// isHidden reports whether a name matches only a pattern that begins with the same character.
func isHidden(name string) bool {
	return name[0] == '.' || slices.Contains(markers, name) || strings.HasPrefix(name, "_started_") || strings.HasPrefix(name, "_committed_")
}
