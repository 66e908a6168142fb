package batch

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

const (
	// recordFormat is the first line of a record. A file with another one counts as empty.
	recordFormat = "chorus finished tasks 1\n"
	// recordLife is how long a record stays after its last change.
	recordLife = 30 * 24 * time.Hour
)

// record lists the finished tasks of one command. A nil record lists none and keeps none.
type record struct {
	file    *os.File
	earlier map[string][]entry // by digest; equal lines of a list have one entry each
	broken  atomic.Bool
}

// entry is a finished task, as a line of JSON: add fields, never rename one.
type entry struct {
	Digest string      `json:"digest"`
	Name   []byte      `json:"name"` // of the item
	Files  []fileState `json:"files,omitempty"`
}

// fileState is an output file as it was written.
type fileState struct {
	Name    []byte `json:"name"`
	Size    int64  `json:"size"`
	Changed int64  `json:"changed"` // in nanoseconds since 1970
}

// openRecord opens the record of a command. Without Resume it begins anew, and the command also runs if no record can be kept.
func openRecord(c *cli.Console, o Options) (*record, error) {
	r, err := lockRecord(o)
	if err == nil {
		if err = r.load(o.Resume); err == nil {
			return r, nil
		}
		r.close()
	}
	busy := errors.Is(err, syscall.EWOULDBLOCK)
	switch {
	case busy && (o.Resume || o.Folder != ""):
		return nil, &client.Error{Code: client.CodeConflict, Message: "the same command is running in this folder", Fix: "wait for it to end"}
	case o.Resume:
		return nil, &client.Error{Code: client.CodeNoFile, Message: "open the record of finished tasks: " + err.Error(), Fix: "set XDG_CACHE_HOME to a folder that you can write to"}
	case !busy:
		c.Warn("--resume will not work, because finished tasks cannot be recorded: %v", err)
	}
	return nil, nil //nolint:nilnil // a nil record keeps nothing
}

func lockRecord(o Options) (*record, error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return nil, err
	}
	dir := filepath.Join(cache, "chorus", "lists")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	removeOld(dir)
	here, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	if o.Folder != "" {
		o.Folder = filepath.Clean(o.Folder) + "/"
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %q", here, o.Folder, o.Identity))
	file, err := os.OpenFile(filepath.Join(dir, hex.EncodeToString(sum[:12])), os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		file.Close()
		return nil, err
	}
	return &record{file: file, earlier: make(map[string][]entry)}, nil
}

// removeOld removes records that have outlived recordLife. What it cannot remove stays.
func removeOld(dir string) {
	files, _ := os.ReadDir(dir)
	for _, f := range files {
		if info, err := f.Info(); err == nil && time.Since(info.ModTime()) > recordLife {
			os.Remove(filepath.Join(dir, f.Name()))
		}
	}
}

// load reads the entries if they are wanted, and cuts the file behind the last whole one.
func (r *record) load(wanted bool) error {
	end := 0
	if wanted {
		b, err := io.ReadAll(r.file)
		if err != nil {
			return err
		}
		end = r.parse(b)
	}
	if err := r.file.Truncate(int64(end)); err != nil || end > 0 {
		return err
	}
	_, err := r.file.WriteString(recordFormat)
	return err
}

// parse reads entries, and returns how many bytes are valid. A crash may have cut the last line.
func (r *record) parse(b []byte) (end int) {
	lines, ok := bytes.CutPrefix(b, []byte(recordFormat))
	if !ok {
		return 0
	}
	end = len(recordFormat)
	for line := range bytes.Lines(lines) {
		var e entry
		if !bytes.HasSuffix(line, []byte("\n")) || json.Unmarshal(line, &e) != nil {
			break
		}
		key := e.Digest
		r.earlier[key] = append(r.earlier[key], e)
		end += len(line)
		// The files of an item are those of its latest entry.
		r.earlier[key+"/"+string(e.Name)] = []entry{e}
	}
	return end
}

// take returns the entry that stands for an item. If the item's outputs are files, the entry must have its name too.
func (r *record) take(item client.ListItem, named bool) (entry, bool) {
	key := item.Digest
	if named {
		key += "/" + item.Name
	}
	if r == nil || len(r.earlier[key]) == 0 {
		return entry{}, false
	}
	e := r.earlier[key][0]
	r.earlier[key] = r.earlier[key][1:]
	return e, true
}

// add records a finished task. It may be called from any goroutine. After an error it records nothing more.
func (r *record) add(e entry) error {
	if r == nil || r.broken.Load() {
		return nil
	}
	line, err := json.Marshal(e)
	if err == nil {
		_, err = r.file.Write(append(line, '\n'))
	}
	if err != nil && !r.broken.Swap(true) {
		return fmt.Errorf("record a finished task: %w", err)
	}
	return nil
}

// name returns a word that no other running command has, and that the next run of this one has again. It is "" without a record.
func (r *record) name() string {
	if r == nil {
		return ""
	}
	return filepath.Base(r.file.Name())
}

func (r *record) close() {
	if r != nil {
		r.file.Close()
	}
}
