package disk

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// spareFile has a second copy of the values that no other peer can give back: the incarnation, the states of shards, named values and
// doubts. With them a peer stays the same voter, whatever Badger 4 loses.
//
// The file is a series of frames like those of the journal. Their field durable has the number of shards, and version the format of
// the folder. The first frame has all values. Each commit that changes some appends one, and syncs it before it is answered. So the
// file has all that was answered, or it is not there, or its end is torn. It is read only to replace what the engine has lost.
const spareFile = "SPARE"

// Hints begins the names of the named values that have no second copy. They are many, and other peers have what they say.
const Hints = "hint/"

// spareSlack is by how many bytes the file may grow beyond twice its first frame, before it is written anew.
const spareSlack = 1 << 20

// spared has the beginnings of the keys that have a second copy, in order.
var spared = []string{doubtSpace, stateSpace, metaSpace, harmKey, incarnationKey}

var hintKeys = metaKey(Hints)

// isSpared reports whether a key has a second copy.
func isSpared(key string) bool {
	return key[1] != byte(Records) && key[1] != byte(Values) && !strings.HasPrefix(key, hintKeys) &&
		slices.ContainsFunc(spared, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// sparedValues returns what an engine has of the keys with a second copy.
func sparedValues(e engine) (map[string][]byte, error) {
	values := make(map[string][]byte)
	for _, prefix := range spared {
		var bad error
		err := e.walk(prefix, "", func(key []byte, value func() ([]byte, error)) bool {
			if name := string(key); isSpared(name) {
				var b []byte
				b, bad = value()
				values[name] = bytes.Clone(b)
			}
			return bad == nil
		})
		if err = errors.Join(err, bad); err != nil {
			return nil, err
		}
	}
	return values, nil
}

// readFrameFile returns the last frame of a file that consists of frames, and the values that they leave. ok is false if the file is
// missing, torn or damaged.
func readFrameFile(path string) (values map[string][]byte, last frame, ok bool, err error) {
	b, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !unreadable(err) {
		return nil, last, false, err
	}
	if err != nil {
		b = nil
	}
	values = make(map[string][]byte)
	for ; len(b) >= frameHead; b = b[last.end:] {
		if last, ok = readFrame(b); !ok {
			break
		}
		ops, bad := last.ops()
		if bad != nil {
			break
		}
		for _, o := range ops {
			if values[o.key] = o.value; o.value == nil {
				delete(values, o.key)
			}
		}
	}
	return values, last, ok && len(b) == 0, nil
}

// opsOf returns the changes that write some values, in order.
func opsOf(values map[string][]byte) (ops []op) {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		ops = append(ops, op{key: key, value: values[key]})
	}
	return ops
}

// spare writes spareFile. One goroutine uses it. Its zero value writes nothing.
type spare struct {
	path   string
	o      *Options
	exists bool  // the file is up to date
	room   int64 // how many more bytes may be appended
}

// frame returns some changes as the file has them.
func (p *spare) frame(ops []op) []byte {
	b := newFrame(ops)
	completeFrame(b, 0, 1, uint64(p.o.Shards), format)
	return b
}

// renew makes the file equal to what the engine has.
func (p *spare) renew(e engine) error {
	if p.path == "" {
		return nil
	}
	values, err := sparedValues(e)
	if err != nil {
		return err // the commit fails, and the file stays as it is for the mending
	}
	b := p.frame(opsOf(values))
	if old, err := os.ReadFile(p.path); err != nil || !bytes.Equal(old, b) {
		if err := replaceFile(p.path, b, !p.o.NoSync); err != nil {
			return p.giveUp(err)
		}
	}
	p.exists, p.room = true, int64(len(b))+spareSlack
	return nil
}

// add appends those changes of a commit that have a second copy. The engine has them already.
func (p *spare) add(e engine, all []op) error {
	var ops []op
	for _, o := range all {
		if isSpared(o.key) {
			ops = append(ops, o)
		}
	}
	if len(ops) == 0 || p.path == "" {
		return nil
	}
	b := p.frame(ops)
	if p.room -= int64(len(b)); p.room < 0 || !p.exists {
		return p.renew(e)
	}
	f, err := os.OpenFile(p.path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return p.giveUp(err)
	}
	if _, err = f.Write(b); err == nil && !p.o.NoSync {
		err = datasync(f)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return p.giveUp(err)
	}
	return nil
}

// giveUp removes the file after it could not be written, as on a full disk. An old copy would be worse than none. The next change
// tries again.
func (p *spare) giveUp(why error) error {
	p.o.Logger.Debug("write the second copy of the states", "err", why)
	p.exists = false
	if err := os.RemoveAll(p.path); err != nil {
		return err
	}
	return syncFolder(filepath.Dir(p.path))
}
