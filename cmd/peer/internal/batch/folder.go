package batch

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// parallelSyncs is how many tasks' files are synced at once. The disk then commits several in one go.
	parallelSyncs = 16
	// maxName is how many bytes a file name may have on the usual file systems.
	maxName = 255
)

// folder writes outputs as files. All methods are for one goroutine.
type folder struct {
	root    *os.Root
	suffix  string
	temp    string // path of the folder for files that are not complete
	mode    fs.FileMode
	inputs  map[fileID]bool
	claimed map[string]string // by folded path: the item that has written a file, or a folder if it ends in a slash
	files   int               // that were staged

	syncing sync.WaitGroup
	room    chan struct{}
	mu      sync.Mutex
	err     error // of a sync or a rename
}

// fileID tells whether two paths lead to the same file.
type fileID struct{ device, inode uint64 }

func idOf(info fs.FileInfo) fileID {
	s, ok := info.Sys().(*syscall.Stat_t)
	if !ok {
		return fileID{}
	}
	return fileID{uint64(s.Dev), uint64(s.Ino)} //nolint:unconvert // the types differ between systems
}

// staged is an output that is complete, and has yet to get its name. Both paths are relative to the folder.
type staged struct{ temp, name string }

// diskError is a failure that further outputs would have too.
type diskError struct{ error }

func (e diskError) Unwrap() error { return e.error }

func isDiskError(err error) bool { return errors.As(err, new(diskError)) }

// openFolder creates the folder. A temporary folder with the same word, which a killed command has left, is emptied.
func openFolder(o Options, word string, inputs ...[]client.InputFile) (*folder, error) {
	temp := filepath.Join(o.Folder, ".chorus-"+cmp.Or(word, rand.Text()))
	if err := cmp.Or(os.MkdirAll(o.Folder, 0o777), os.RemoveAll(temp), os.Mkdir(temp, 0o777)); err != nil {
		return nil, cli.WriteError(o.Folder, err)
	}
	info, err := os.Stat(temp)
	if err != nil {
		return nil, cli.WriteError(o.Folder, err)
	}
	f := &folder{
		suffix: o.Suffix, temp: temp, mode: info.Mode().Perm() & 0o666, // what the umask leaves
		inputs: make(map[fileID]bool), claimed: make(map[string]string), room: make(chan struct{}, parallelSyncs),
	}
	if f.root, err = os.OpenRoot(o.Folder); err != nil {
		return nil, cli.WriteError(o.Folder, err)
	}
	for _, files := range inputs {
		for i := range files {
			for _, stat := range []func(string) (fs.FileInfo, error){os.Stat, os.Lstat} {
				if info, err := stat(files[i].Name); err == nil {
					f.inputs[idOf(info)] = true
				}
			}
		}
	}
	return f, nil
}

func (f *folder) close() {
	f.syncing.Wait()
	os.RemoveAll(f.temp)
	f.root.Close()
}

// path returns the path of a file in the folder, for people.
func (f *folder) path(name string) string { return filepath.Join(f.root.Name(), name) }

// nameOf returns the path of an output in the folder. A suffix replaces the extension of the input, unless another input has the same
// stem. Standard output and a bare {out} keep the whole name.
func (f *folder) nameOf(item client.ListItem, o *client.ListOutput) string {
	switch {
	case !o.File:
		return item.Name + f.suffix
	case o.Suffix == "":
		return item.Name
	}
	return item.Stem + o.Suffix
}

// keep reports whether the files of an earlier run are unchanged, and if so reserves their names.
func (f *folder) keep(item client.ListItem, files []fileState) bool {
	for _, file := range files {
		info, err := f.root.Lstat(string(file.Name))
		if err != nil || !info.Mode().IsRegular() || info.Size() != file.Size || info.ModTime().UnixNano() != file.Changed {
			return false
		}
	}
	for _, file := range files {
		f.claim(string(file.Name), item)
	}
	return true
}

// claim reserves a name, and the folders above it.
func (f *folder) claim(name string, item client.ListItem) {
	f.claimed[strings.ToLower(name)] = item.Text
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		f.claimed[strings.ToLower(dir)+"/"] = item.Text
	}
}

// check returns why an output cannot get a name.
func (f *folder) check(name string) error {
	if !filepath.IsLocal(name) || path.Clean(name) != name || strings.Contains(name, "\x00") || len(path.Base(name)) > maxName {
		return fmt.Errorf("%q cannot be the name of an output", name)
	}
	folded := strings.ToLower(name)
	rivals := []string{folded, folded + "/"}
	for dir := path.Dir(folded); dir != "."; dir = path.Dir(dir) {
		rivals = append(rivals, dir)
	}
	for _, rival := range rivals {
		if other, ok := f.claimed[rival]; ok {
			return fmt.Errorf("its output %q collides with one of %q", f.path(name), other)
		}
	}
	info, err := f.root.Lstat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("write %q: %w", f.path(name), cmp.Or(errors.Unwrap(err), err))
	case info.IsDir():
		return fmt.Errorf("write %q: it is a folder", f.path(name))
	case f.inputs[idOf(info)]:
		return fmt.Errorf("its output would replace the input %q; name another folder with --out", f.path(name))
	}
	return nil
}

// stage names the outputs of a task, and takes them over from the result. An error is of this task alone, unless it is a diskError.
func (f *folder) stage(item client.ListItem, outputs []client.ListOutput) ([]staged, error) {
	files := make([]staged, len(outputs))
	for i := range outputs {
		files[i].name = f.nameOf(item, &outputs[i])
		if strings.Contains("/"+outputs[i].Suffix+"/", "/../") {
			return nil, fmt.Errorf("%q cannot be the name of an output", files[i].name)
		}
		if err := f.check(files[i].name); err != nil {
			return nil, err
		}
		f.claim(files[i].name, item)
	}
	for i := range files {
		if err := f.root.MkdirAll(path.Dir(files[i].name), 0o777); err != nil {
			return nil, fmt.Errorf("write %q: %w", f.path(files[i].name), cmp.Or(errors.Unwrap(err), err))
		}
		f.files++
		files[i].temp = path.Join(filepath.Base(f.temp), strconv.Itoa(f.files))
		if err := f.takeOver(&outputs[i], f.path(files[i].temp)); err != nil {
			return nil, diskError{cli.WriteError(f.path(files[i].name), err)}
		}
	}
	return files, nil
}

func (f *folder) takeOver(o *client.ListOutput, to string) error {
	if o.TempFile != "" {
		_ = os.Chmod(o.TempFile, f.mode) // some file systems have no permissions
		return os.Rename(o.TempFile, to)
	}
	file, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	return cmp.Or(copyOutput(file, o), file.Close())
}

// commit gives staged files their names in the background, and then calls done. It returns the error of an earlier commit.
func (f *folder) commit(files []staged, done func([]fileState)) error {
	f.room <- struct{}{}
	f.syncing.Go(func() {
		defer func() { <-f.room }()
		states := make([]fileState, len(files))
		for i, file := range files {
			var err error
			if states[i], err = f.finish(file); err != nil {
				f.mu.Lock()
				defer f.mu.Unlock()
				f.err = cmp.Or(f.err, cli.WriteError(f.path(file.name), err))
				return
			}
		}
		done(states)
	})
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.err
}

// finish syncs a file before it renames it, so that a crash leaves no short file under the name of an output.
func (f *folder) finish(s staged) (fileState, error) {
	file, err := f.root.Open(s.temp)
	if err != nil {
		return fileState{}, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err == nil && info.Size() > 0 {
		err = file.Sync()
	}
	if err != nil {
		return fileState{}, err
	}
	return fileState{Name: []byte(s.name), Size: info.Size(), Changed: info.ModTime().UnixNano()}, f.root.Rename(s.temp, s.name)
}

// wait returns when all commits have ended, with the first error.
func (f *folder) wait() error {
	f.syncing.Wait()
	return f.err
}

func copyOutput(to io.Writer, o *client.ListOutput) error {
	from, err := o.Open()
	if err != nil {
		return err
	}
	defer from.Close()
	_, err = io.Copy(to, from)
	return err
}
