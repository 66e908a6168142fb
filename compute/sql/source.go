package sql

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/internal/glob"
)

// Describe examines the files that a name in single quotes stands for, as a query would, and includes the columns from the names of their
// folders. It needs no engine and keeps nothing, so the table cannot be written. Of the query only Options, Folder and Stdin count.
func Describe(ctx context.Context, q Question, name string) (*tabular.Table, error) {
	folder, err := os.MkdirTemp("", "peer-sql-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(folder)
	q = Question{Options: q.Options, Folder: q.Folder, Stdin: q.Stdin, folder: folder, saved: saved{}}
	t, err := q.open(ctx, name, q.Options)
	if err == nil {
		err = t.Check(ctx)
	}
	if err == nil {
		_, err = q.readPaths(ctx, name, t, false)
	}
	if err == nil {
		err = q.Options.CheckColumns(t)
	}
	if err != nil {
		return nil, q.saved.rename(err)
	}
	for i := range t.Files {
		t.Files[i].Path = q.nameOf(name, t.Files[i].Path)
	}
	for _, c := range t.Columns {
		for _, e := range []*tabular.Error{c.Doubt, c.Unread} {
			if e != nil {
				_ = q.saved.rename(e) // it changes e
			}
		}
	}
	return t, nil
}

// Copy examines the files that a name in single quotes stands for, and returns Parquet files that have their rows with the same columns,
// including those from the names of their folders. It writes them into a folder, unless they are such files already. It needs no engine. Of
// the query only Options, Folder and Stdin count.
func Copy(ctx context.Context, q Question, name, folder string) (*tabular.Table, []string, error) {
	q = Question{Options: q.Options, Folder: q.Folder, Stdin: q.Stdin, Cache: folder, folder: folder, saved: saved{}}
	t, err := q.open(ctx, name, q.Options)
	if err != nil {
		return nil, nil, q.saved.rename(err)
	}
	in, err := q.write(ctx, name, t, false)
	if err == nil {
		err = q.attach(&in)
	}
	return t, in.Files, q.saved.rename(err)
}

// match is Match for names that are relative to a folder.
func match(folder, name string) ([]string, error) {
	files, err := glob.Files(folder, name)
	if errors.Is(err, filepath.ErrBadPattern) {
		err = &os.PathError{Op: "read", Path: name, Err: errors.Unwrap(err)}
	}
	return files, err
}

// find returns the paths of the files that a name in single quotes stands for. It saves the content of pipes, which is read twice.
func (q Question) find(ctx context.Context, name string) ([]string, error) {
	if q.Files != nil {
		return q.Files(name)
	}
	paths, err := match(q.Folder, name)
	if err == nil && q.Allow != nil {
		err = q.Allow(paths)
	}
	for i := 0; i < len(paths) && err == nil; i++ {
		if path := glob.In(q.Folder, paths[i]); paths[i] == "-" || isPipe(path) {
			paths[i], err = q.save(ctx, paths[i], path)
		} else {
			paths[i] = path
		}
	}
	return paths, err
}

// descriptor matches the names of files that this process has open. They mean other files to the engine.
var descriptor = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^/(dev/stdin|(dev|proc/self)/fd/\d+)$`) })

func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.IsDir() && (info.Mode()&fs.ModeNamedPipe != 0 || descriptor().MatchString(path))
}

// saved has the names of pipes, by the paths of the files that have their content.
type saved map[string]string

// rename makes an error about such a file name the pipe.
func (s saved) rename(err error) error {
	if e := (*tabular.Error)(nil); errors.As(err, &e) && s[e.File] != "" {
		e.File = s[e.File]
	}
	return err
}

// save copies standard input or a pipe into a file of the query's folder.
func (q Question) save(ctx context.Context, name, path string) (string, error) {
	isStdin := name == "-" || name == "/dev/stdin" && q.Stdin != nil
	if isStdin && q.Stdin == nil {
		return "", &tabular.Error{File: name, Problem: "this name means standard input, which is not available here", Fix: "save the rows to a file, and name that; a file called - is './-'"}
	}
	// Opening and reading wait for the writer, and cannot be interrupted. After a cancellation the goroutine ends when they return.
	r, w := io.Pipe()
	defer r.Close()
	defer context.AfterFunc(ctx, func() { w.CloseWithError(context.Cause(ctx)) })()
	go func() {
		in := q.Stdin
		if !isStdin {
			f, err := os.Open(path)
			if err != nil {
				w.CloseWithError(err)
				return
			}
			defer f.Close()
			in = f
		}
		_, err := io.Copy(w, in)
		w.CloseWithError(err)
	}()
	if name == "-" {
		name = "standard input"
	}
	file, err := tabular.Save(r, name, q.folder, q.Options)
	if err == nil {
		q.saved[file] = name
	}
	return file, err
}

// nameOf returns what the user calls a file that a name of the query has matched.
func (q Question) nameOf(name, path string) string {
	if pipe := q.saved[path]; pipe != "" {
		return pipe
	}
	if filepath.IsAbs(name) {
		return path
	}
	return strings.TrimPrefix(path, glob.In(q.Folder, ""))
}

// cacheFor returns the folder for what is made of a file. Rows from a pipe are not kept beyond the query.
func (q Question) cacheFor(path string) string {
	if q.saved[path] != "" {
		return q.folder
	}
	return q.Cache
}

// write returns a table as Parquet files for the engine. withName adds the column filename to the columns that follow from paths.
func (q Question) write(ctx context.Context, name string, t *tabular.Table, withName bool) (in input, err error) {
	cache := q.cacheFor(t.Files[0].Path)
	if q.Options.Bad != nil {
		cache = q.folder // the bad rows are found anew each time, so the others are not worth keeping
	}
	in.Name = name
	if err = in.write(ctx, t, cache, q.casts); err != nil {
		return in, err
	}
	for i := range in.Files {
		if in.Files[i], err = q.plainPath(in.Files[i]); err != nil {
			return in, err
		}
	}
	in.hasIndex = t.Has("file_index")
	in.Paths, err = q.readPaths(ctx, name, t, withName)
	return in, err
}

// plainPath returns an absolute path of a file that the engine takes as it is. The engine would expand a name that looks like a pattern, and
// JSON cannot carry one that is not UTF-8. Such a file gets a link in the query's folder.
func (q Question) plainPath(path string) (string, error) {
	if !filepath.IsAbs(path) {
		wd, err := os.Getwd()
		if err != nil {
			return "", err
		}
		path = glob.In(wd, path)
	}
	if strings.Contains(path, "/../") { // the engine would drop the name before it, which may be a link
		resolved, err := filepath.EvalSymlinks(path)
		if err != nil {
			return "", err
		}
		path = resolved
	}
	if path = filepath.Clean(path); q.inCache(path) || !strings.ContainsAny(path, `*?[\`) && utf8.ValidString(path) {
		return path, nil
	}
	folder, err := filepath.Abs(q.folder)
	if err != nil {
		return "", err
	}
	link := filepath.Join(folder, fmt.Sprintf("link-%x.parquet", sha256.Sum256([]byte(path))))
	if err := os.Symlink(path, link); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", err
	}
	return link, nil
}

// only returns the query's projection: the names of all columns that it may read. It returns nil if the query may read any column, or refers
// to some by position.
func (n needs) only() map[string]bool {
	if n.All || n.Star || !n.Binds {
		return nil
	}
	names := make(map[string]bool, len(n.Columns))
	for _, name := range n.Columns {
		names[name] = true
	}
	return names
}
