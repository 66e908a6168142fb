package program

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/chorus-net/chorus/internal/program/launch"
)

// These are the names in a task's folder.
const (
	inName  = "in"
	outDir  = "out"
	outName = "result"
	outPath = outDir + "/" + outName
)

// MaxOutputs is how many output files a task may have.
const MaxOutputs = 10_000

// folder is the working folder of a task, or of a warm worker. A program can put links into it, and a warm worker can do so
// at any time. So the peer reaches its files only through an os.Root.
type folder struct {
	runner *Runner
	dir    string
	root   *os.Root
	shared *sharedSet // nil if there are no shared files
}

// newPath returns an unused path in the runner's folder.
func (r *Runner) newPath(prefix string) string {
	return filepath.Join(r.dir, prefix+strconv.FormatUint(r.folders.Add(1), 10))
}

// newFolder makes a folder with the shared files of an order. The caller must remove it.
func (r *Runner) newFolder(ctx context.Context, o *Order, io IO) (*folder, error) {
	shared, err := r.shared.take(ctx, r, o, io)
	if err != nil {
		return nil, err
	}
	f := &folder{runner: r, dir: r.newPath(""), shared: shared}
	if err := f.make(o); err != nil {
		f.remove()
		return nil, hostError(err)
	}
	return f, nil
}

func (f *folder) make(o *Order) (err error) {
	if err := os.Mkdir(f.dir, 0o700); err != nil {
		return err
	}
	if f.root, err = os.OpenRoot(f.dir); err != nil {
		return err
	}
	for _, file := range o.request.Shared {
		first, _, _ := strings.Cut(file.Name, "/")
		if err := f.root.Symlink(filepath.Join(f.shared.dir, first), first); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	if o.warm || o.command.uses["out"] {
		return f.root.Mkdir(outDir, 0o700)
	}
	return nil
}

func (f *folder) remove() {
	if f.root != nil {
		f.root.Close()
	}
	_ = launch.RemoveAll(f.dir) // what is left goes with the runner's folder
	f.runner.shared.release(f.shared)
}

// fetchInput puts the task's input into the folder, if it has one.
func (f *folder) fetchInput(ctx context.Context, o *Order, io IO) error {
	in := o.Task.In
	if in == nil {
		return nil
	}
	if err := o.checkRoom(f.dir, in.Size); err != nil {
		return err
	}
	file, err := f.root.OpenFile(inputName(in.Name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return hostError(err)
	}
	return fetch(ctx, io, *in, false, file)
}

// checkRoom returns an error unless files of a size may come to this peer.
func (o *Order) checkRoom(dir string, bytes int64) error {
	switch {
	case bytes > o.entry.Limits.Disk:
		return o.tooMuchDisk()
	case !launch.HasRoom(dir, bytes):
		return errDiskFull
	}
	return nil
}

// fetch fills a file, checks it against what the submitter has signed, and closes it.
func fetch(ctx context.Context, io IO, want File, shared bool, to *os.File) error {
	changed := fail(Changed, "the file %.80q is not what the submitter has signed: it was changed since, or on its way", want.Name)
	w := &checkedFile{file: to, hash: sha256.New(), left: want.Size, tooLong: changed}
	err := io.Fetch(ctx, want, shared, w)
	switch closeErr := to.Close(); {
	case w.err != nil:
		return w.err
	case err != nil:
		return fmt.Errorf("fetch %.80q: %w", want.Name, err)
	case closeErr != nil:
		return hostError(closeErr)
	case w.left != 0 || digest(w.hash.Sum(nil)) != want.Hash:
		return changed
	}
	return nil
}

// checkedFile hashes what is written to a file, and takes no more than is expected.
type checkedFile struct {
	file         *os.File
	hash         hash.Hash
	left         int64
	tooLong, err error
}

func (w *checkedFile) Write(p []byte) (int, error) {
	if w.left -= int64(len(p)); w.left < 0 {
		w.err = w.tooLong
		return 0, w.err
	}
	w.hash.Write(p)
	n, err := w.file.Write(p)
	if err != nil {
		w.err = hostError(err)
	}
	return n, w.err
}

// stdin opens the standard input of a program that has not started yet.
func (f *folder) stdin(o *Order) (*os.File, error) {
	switch {
	case !o.stdin:
		return os.Open(os.DevNull)
	case o.Task.In != nil:
		return f.root.Open(inputName(o.Task.In.Name))
	}
	if err := f.root.WriteFile(inName, []byte(o.Task.Line+"\n"), 0o600); err != nil {
		return nil, err
	}
	return f.root.Open(inName)
}

// collect hands the output files to io.Keep. It hands over none unless all are plain files. A warm worker's are removed.
func (f *folder) collect(o *Order, io IO) error {
	outputs := outputs{root: f.root}
	if err := outputs.list(outDir); err != nil {
		return err
	}
	if outputs.bytes > o.entry.Limits.Disk {
		return o.tooMuchDisk()
	}
	slices.Sort(outputs.files)
	for _, name := range outputs.files {
		if err := f.keep(name, io); err != nil {
			return err
		}
	}
	if o.warm {
		for _, name := range outputs.top {
			if err := f.root.RemoveAll(name); err != nil {
				return hostError(err)
			}
		}
	}
	return nil
}

// outputs lists what a program has left in the folder of {out}.
type outputs struct {
	root    *os.Root
	top     []string // its entries
	files   []string
	entries int
	bytes   int64
}

func (l *outputs) list(dir string) error {
	if info, err := l.root.Lstat(dir); err != nil || !info.IsDir() {
		return fail(BadOutput, "the program has removed or replaced the folder of {out}")
	}
	d, err := l.root.OpenFile(dir, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return fail(BadOutput, "the outputs cannot be read: %v", err)
	}
	infos, err := d.Readdir(2*MaxOutputs + 1)
	if d.Close(); err != nil && !errors.Is(err, io.EOF) {
		return fail(BadOutput, "the outputs cannot be read: %v", err)
	}
	for _, info := range infos {
		name := path.Join(dir, info.Name())
		if dir == outDir {
			l.top = append(l.top, name)
		}
		suffix, named := strings.CutPrefix(name, outPath)
		if !named {
			return fail(BadOutput, "the name of the output %.80q does not begin with {out}", info.Name())
		}
		if err := CheckSuffix(suffix); err != nil {
			return fail(BadOutput, "%v", err)
		}
		if l.entries++; info.Mode().IsRegular() {
			l.files, l.bytes = append(l.files, name), l.bytes+min(info.Size(), 1<<48)
		} else if !info.IsDir() {
			return notPlain(suffix)
		}
		if len(l.files) > MaxOutputs || l.entries > 2*MaxOutputs {
			return fail(BadOutput, "the task has more than %d outputs; pack them into one file", MaxOutputs)
		}
		if info.IsDir() {
			if err := l.list(name); err != nil {
				return err
			}
		}
	}
	return nil
}

func notPlain(suffix string) error {
	return fail(BadOutput, "the output %q is a link, a pipe or a device; only plain files are kept", "{out}"+suffix)
}

// keep hands one output file to io.Keep.
func (f *folder) keep(name string, to IO) error {
	suffix := strings.TrimPrefix(name, outPath)
	file, err := f.root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0) // opening a pipe would wait
	if err != nil {
		return fail(BadOutput, "the output %q cannot be read: %v", "{out}"+suffix, err)
	}
	defer file.Close()
	info, err := file.Stat()
	switch {
	case err != nil || !info.Mode().IsRegular():
		return notPlain(suffix)
	case to.Keep == nil:
		return fail(BadOutput, "the program wrote %q, but nobody takes output files", "{out}"+suffix)
	}
	return to.Keep(suffix, info.Size(), io.LimitReader(file, info.Size()))
}
