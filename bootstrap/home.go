package bootstrap

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/chorus-net/chorus/internal/jsonrest"
	_ "github.com/chorus-net/chorus/internal/system" // says where this does not build, and why
	"github.com/chorus-net/chorus/internal/textfile"
)

// The names of the files in a home.
const (
	LockFile     = "lock"
	IdentityFile = "identity.key"
	RingFile     = "ring.json"
	PeersFile    = "peers.json"
	StaysFile    = "stays.json"
	ConfigFile   = "config.toml"
	DataDir      = "data"
	LeftFile     = "left" // exists if the peer has left the ring

	// The following files exist in closed rings only.
	RingKeyFile = "ring.key" // only where the ring was created, or where its key was copied to
	PassFile    = "pass"
	DecreesFile = "decrees"
	SpentFile   = "spent"
	GuestsFile  = "guests.json"
	nextKeyFile = "ring.key.next" // the next key, while the ring's key is being replaced
)

// Home is the folder in which a peer keeps its files. This process holds it until Close.
type Home struct {
	dir    string
	memory *Memory   // holds the files instead of a folder; nil if there is a folder
	free   sync.Once // releases memory once

	mu   sync.Mutex
	lock *os.File // the locked file; nil after Close
}

// OpenHome locks the folder dir for this process. It makes the folder (mode 0700) if there is none. If
// another process has locked it, the error is ErrHomeLocked and names that process. The lock ends with the
// process, also if it crashes.
func OpenHome(dir string) (*Home, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return nil, fmt.Errorf("open home: %w", err)
	}
	if err := makeFolders(dir, syncDir); err != nil {
		return nil, pathError("make home", dir, err)
	}
	path := filepath.Join(dir, LockFile)
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, pathError("lock home", dir, err)
	}
	if err := lockHome(f); err != nil {
		defer f.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, lockedError(dir, f)
		}
		return nil, pathError("lock home", dir, err)
	}
	if err := writePID(f); err != nil {
		f.Close()
		return nil, pathError("lock home", dir, err)
	}
	return &Home{dir: dir, lock: f}, nil
}

// Dir returns the home's absolute path.
func (h *Home) Dir() string { return h.dir }

// InMemory reports whether the home is in memory. Dir and Path then return text that says so to people.
func (h *Home) InMemory() bool { return h.memory != nil }

// Path returns the path of a file of the home.
func (h *Home) Path(name string) string { return filepath.Join(h.dir, name) }

// Close releases the home. It may be called repeatedly.
func (h *Home) Close() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.memory != nil {
		h.free.Do(h.memory.release)
	}
	if h.lock == nil {
		return nil
	}
	// The file is not removed. Otherwise two processes could each lock a file of this name.
	// It is unlocked first: a child process has a copy of the descriptor until its exec, and would keep the lock.
	err := errors.Join(h.lock.Truncate(0), syscall.Flock(int(h.lock.Fd()), syscall.LOCK_UN), h.lock.Close())
	h.lock = nil
	return err
}

// Ring returns the ring to which the home belongs, or ErrNoRing.
func (h *Home) Ring() (Ring, error) {
	b, err := h.read(RingFile, maxRing)
	if errors.Is(err, fs.ErrNotExist) {
		e := &Error{
			Code: CodeNoRing, Message: "home " + h.dir + " belongs to no ring",
			Fix: "peer init (a new ring) or peer run --join TOKEN (an existing one; peer invite prints it)",
		}
		if h.rules() {
			e.Message = "home " + h.dir + " has the key of a ring, but no " + RingFile
			e.Fix = "copy " + RingFile + " from the home of any peer of that ring; if there is none any more, remove " + RingKeyFile
		}
		return Ring{}, e
	}
	if err != nil {
		return Ring{}, pathError("read", h.Path(RingFile), err)
	}
	if text, err := textfile.Decode(b); err == nil { // somebody may have saved it with an editor that changes the encoding
		b = []byte(text)
	}
	r, err := ParseRing(b)
	var e *Error
	switch {
	case errors.As(err, &e):
		return Ring{}, &Error{Code: e.Code, Message: fmt.Sprintf("read %s: %s", h.Path(RingFile), e.Message), Fix: e.Fix, Err: err}
	case err != nil:
		return Ring{}, &Error{
			Code: CodeBadHome, Message: fmt.Sprintf("read %s: %v", h.Path(RingFile), err), Err: err,
			Fix: "copy ring.json from the home of another peer of the ring: all have the same",
		}
	}
	return r, nil
}

// rules reports whether the home has the private key of a ring.
func (h *Home) rules() bool { return h.has(RingKeyFile) }

// Create makes the home that of the first peer of ring r. If the home already belongs to a ring, or has the
// key of one, it is not changed and the error is ErrHomeExists.
func (h *Home) Create(r Ring) error {
	if err := h.vacant(); err != nil {
		return err
	}
	if err := h.clear(); err != nil {
		return err
	}
	return h.saveRing(r)
}

// clear removes files of a ring that the peer did not get to join.
func (h *Home) clear() error {
	return errors.Join(h.DropDecrees(), h.remove(PeersFile), h.remove(StaysFile))
}

// vacant returns why no ring can be created in this home, nil if one can.
func (h *Home) vacant() error {
	old, err := h.Ring()
	var e *Error
	switch {
	case err == nil:
		return &Error{
			Code: CodeHomeExists, Message: fmt.Sprintf("home %s belongs to ring %q already", h.dir, old.Name),
			Fix: "peer run --home " + h.dir + " (start it), or name another home",
		}
	case !errors.Is(err, ErrNoRing):
		return err
	case h.rules() && errors.As(err, &e):
		return &Error{Code: CodeHomeExists, Message: e.Message, Fix: e.Fix}
	}
	return nil
}

// Join makes the home that of a peer of ring r. A peer of the ring has sent the description. If the home
// already belongs to this ring, nothing changes. If it belongs to another one, the error is ErrWrongRing.
func (h *Home) Join(r Ring) error {
	old, err := h.Ring()
	switch {
	case errors.Is(err, ErrNoRing):
		return h.saveRing(r)
	case err != nil:
		return err
	case old.ID != r.ID:
		return &Error{
			Code: CodeWrongRing,
			Message: fmt.Sprintf("home %s belongs to ring %q (%s), the peers there to ring %q (%s)",
				h.dir, old.Name, old.ID.Tag(), r.Name, r.ID.Tag()),
			Fix: "join from another home (--home DIR), or start this one without --join",
		}
	case old.Shards != r.Shards, old.Replicas != r.Replicas, old.Open != r.Open:
		return &Error{
			Code: CodeWrongRing,
			Message: fmt.Sprintf("ring %q has %d shards and %d replicas in %s, %d and %d at the peers there",
				r.Name, old.Shards, old.Replicas, h.Path(RingFile), r.Shards, r.Replicas),
			Fix: "one ring.json was edited: copy the one that most peers of the ring have",
		}
	default:
		return nil
	}
}

// Leave notes that the peer has left its ring for good.
func (h *Home) Leave() error { return h.write(LeftFile, nil) }

// Return removes the note of Leave, if there is one.
func (h *Home) Return() error { return h.remove(LeftFile) }

// Left reports whether the peer has left the home's ring.
func (h *Home) Left() bool { return h.has(LeftFile) }

// saveRing stores the description of the ring.
func (h *Home) saveRing(r Ring) error {
	b, err := r.Marshal()
	if err != nil {
		return err
	}
	return h.write(RingFile, b)
}

// Book returns the peers that the home remembers. If there is no book or it cannot be read, the result is
// empty. The peer can then still be given an address.
func (h *Home) Book() *Book {
	b, err := h.read(PeersFile, maxBook)
	if err != nil {
		return &Book{}
	}
	book, err := ParseBook(b)
	if err != nil {
		return &Book{}
	}
	return book
}

// SaveBook keeps the book for the next start.
func (h *Home) SaveBook(b *Book) error { return h.saveJSON(PeersFile, maxBook, b.encoded()) }

// saveJSON replaces a file of the home by the JSON of doc. Fields that a newer release has added to the
// file are kept. The file has at most limit bytes.
func (h *Home) saveJSON(name string, limit int64, doc any) error {
	old, err := h.read(name, limit)
	if err != nil {
		old = nil // there is no file yet, or its content cannot be read anyway
	}
	b, err := jsonrest.Marshal(doc, old)
	if err != nil {
		return fmt.Errorf("encode %s: %w", name, err)
	}
	var text bytes.Buffer
	if err := json.Indent(&text, append(b, '\n'), "", "  "); err != nil {
		return fmt.Errorf("encode %s: %w", name, err)
	}
	return h.write(name, text.Bytes())
}

// writePID writes the ID of this process into the lock file, for people and error messages.
func writePID(f *os.File) error {
	if err := f.Truncate(0); err != nil {
		return err
	}
	_, err := f.WriteAt([]byte(strconv.Itoa(os.Getpid())+"\n"), 0)
	return err
}

// lockedError returns the error for a home that another process has locked.
func lockedError(dir string, f *os.File) error {
	holder := "another process"
	buf := make([]byte, 32)
	n, _ := f.ReadAt(buf, 0) // the other process may not have written its ID yet
	if pid, err := strconv.Atoi(strings.TrimSpace(string(buf[:n]))); err == nil {
		holder = fmt.Sprintf("process %d", pid)
	}
	return &Error{
		Code: CodeHomeLocked, Message: fmt.Sprintf("home %s is in use by %s", dir, holder),
		Fix: "peer status --home " + dir + " (talk to it), or name another home: --home DIR",
	}
}
