package blocks

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/internal/wire"
)

// reserveStep is how many bytes a file reserves at once.
const reserveStep = 1 << 20

// File is a file that a task writes. It becomes a block by Keep, or is gone after Close.
type File struct {
	blocks   *Blocks
	run      *run
	file     *os.File
	size     int64
	reserved int64
	kept     bool
}

// Create makes a file of a task of a run. Its owner is the peer that began the run.
func (b *Blocks) Create(id wire.RunID, owner chord.PeerID) (*File, error) {
	r, err := b.join(id, owner)
	if err != nil {
		return nil, err
	}
	file, err := b.newFile()
	if err != nil {
		return nil, noRoom(err)
	}
	return &File{blocks: b, run: r, file: file}, nil
}

// Grow makes sure that the file may have so many bytes. The error is ErrNoRoom if this peer has no room left.
func (f *File) Grow(size int64) error {
	more := size - f.reserved
	if more <= 0 {
		return nil
	}
	more = (more + reserveStep - 1) / reserveStep * reserveStep
	if err := f.blocks.reserve(more); err != nil {
		return err
	}
	f.reserved += more
	return nil
}

// WriteAt writes a part of a file that was grown to its size. Several goroutines may do so.
func (f *File) WriteAt(p []byte, at int64) (int, error) {
	n, err := f.file.WriteAt(p, at)
	return n, noRoom(err)
}

// Write adds to the file. The error is ErrNoRoom if this peer has no room left.
func (f *File) Write(p []byte) (int, error) {
	if err := f.Grow(f.size + int64(len(p))); err != nil {
		return 0, err
	}
	n, err := f.file.Write(p)
	f.size += int64(n)
	return n, noRoom(err)
}

// ReadAt reads what was written.
func (f *File) ReadAt(p []byte, at int64) (int, error) { return f.file.ReadAt(p, at) }

// Path returns where the file is, for programs that read it while a task runs.
func (f *File) Path() string { return f.file.Name() }

// Size returns how many bytes were written.
func (f *File) Size() int64 { return f.size }

// Keep makes the file a block that readers may read. It takes the place of a block of the same name, which may be
// damaged: names are made of contents, so that one should be the same.
func (f *File) Keep(name wire.BlockName) error {
	b := f.blocks
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case f.run.over:
		return ErrOver
	case len(f.run.blocks) >= maxBlocks:
		return fmt.Errorf("%w: %d blocks of one run", ErrNoRoom, maxBlocks)
	}
	if old := f.run.blocks[name]; old != nil {
		b.remove(old)
	}
	f.run.blocks[name] = &block{path: f.file.Name(), size: f.size}
	f.kept = true
	b.bytes -= f.reserved - f.size
	return nil
}

// Close closes the file, and removes it unless it was kept. It may be called repeatedly.
func (f *File) Close() error {
	if f.file == nil {
		return nil
	}
	err := f.file.Close()
	if !f.kept {
		err = errors.Join(err, os.Remove(f.file.Name()))
		f.blocks.release(f.reserved)
	}
	f.file = nil
	return err
}

// noRoom turns the errors of a full disk into ErrNoRoom.
func noRoom(err error) error {
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return fmt.Errorf("%w: %w", ErrNoRoom, err)
	}
	return err
}
