package steps

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"sync"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
)

// LocalFile is an input of a task as a file of this peer.
type LocalFile struct {
	Table string // see Input
	Path  string
}

// runFiles runs a map task whose function reads files.
func (s *Steps) runFiles(ctx context.Context, t *task, f *Functions, emit shuffle.Emit) error {
	files := make([]LocalFile, len(t.Map.Pieces))
	for i := range t.Map.Pieces {
		p := &t.Map.Pieces[i]
		files[i].Table = p.Table
		if p.Shared {
			path, err := s.sharedFile(ctx, t, p)
			if err != nil {
				return err
			}
			files[i].Path = path
			continue
		}
		if files[i].Path = inPlace(p); files[i].Path != "" {
			continue
		}
		file, err := s.fetchFile(ctx, t, p)
		if err != nil {
			return err
		}
		defer file.Close()
		files[i].Path = file.Path()
	}
	return f.Files(t.Map.Number, files, emit)
}

// sharedFiles returns the inputs that all reduce tasks of a run read.
func (s *Steps) sharedFiles(ctx context.Context, t *task) ([]LocalFile, error) {
	files := make([]LocalFile, len(t.Reduce.Shared))
	for i := range t.Reduce.Shared {
		p := &t.Reduce.Shared[i]
		path, err := s.sharedFile(ctx, t, p)
		if err != nil {
			return nil, err
		}
		files[i] = LocalFile{p.Table, path}
	}
	return files, nil
}

// inPlace returns the local path of an input that this peer can read without a copy, or "".
func inPlace(p *piece) string {
	if file, ok := tabular.Offered(p.Offer, p.Size); ok {
		return file.Whole()
	}
	return ""
}

// fetchFile copies a whole input into a file.
func (s *Steps) fetchFile(ctx context.Context, t *task, p *piece) (*blocks.File, error) {
	in, err := s.openInput(ctx, t, p)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	file, err := s.blocks.Create(t.run(), t.owner())
	if err != nil {
		return nil, err
	}
	if err := file.Grow(p.Size); err != nil {
		file.Close()
		return nil, err
	}
	part := make([]byte, min(p.Size, windowBytes))
	for at := int64(0); at < p.Size && err == nil; at += int64(len(part)) {
		part = part[:min(p.Size-at, int64(len(part)))]
		if _, err = in.ReadAt(part, at); err == nil {
			_, err = file.Write(part)
		}
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

// copies tracks the shared inputs that are being fetched, so that only one task fetches each.
type copies struct {
	mu    sync.Mutex
	under map[wire.BlockName]chan struct{} // closed when the copy is there, or failed
}

// sharedFile returns the copy of an input that all tasks of a run read. The first task at this peer fetches it, and it stays until
// the run ends.
func (s *Steps) sharedFile(ctx context.Context, t *task, p *piece) (string, error) {
	if path := inPlace(p); path != "" {
		return path, nil
	}
	h := sha256.New()
	h.Write([]byte("copy"))
	h.Write(t.Run)
	h.Write(binary.BigEndian.AppendUint64(nil, uint64(p.Input)))
	name := wire.BlockName(h.Sum(nil))
	for {
		s.copies.mu.Lock()
		if path, ok := s.blocks.Local(t.run(), t.owner(), name); ok {
			s.copies.mu.Unlock()
			return path, nil
		}
		wait := s.copies.under[name]
		if wait == nil {
			if s.copies.under == nil {
				s.copies.under = make(map[wire.BlockName]chan struct{})
			}
			s.copies.under[name] = make(chan struct{})
		}
		s.copies.mu.Unlock()
		if wait != nil {
			select {
			case <-wait:
				continue
			case <-ctx.Done():
				return "", ctx.Err()
			}
		}
		file, err := s.fetchFile(ctx, t, p)
		if err == nil {
			err = file.Keep(name)
			file.Close()
		}
		s.copies.mu.Lock()
		close(s.copies.under[name])
		delete(s.copies.under, name)
		s.copies.mu.Unlock()
		if err != nil {
			return "", err
		}
	}
}
