package steps

import (
	"context"
	"sync"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
)

// LocalFile is an input of a task as a file of this peer. It may be the original, so nobody may write to it.
type LocalFile struct {
	Table  string // see Input
	Path   string
	Name   string // of the input
	Shared bool
}

// localFiles returns whole inputs as files. The caller closes the copies that were made for this task, also after an error.
func (s *Steps) localFiles(ctx context.Context, t *task, pieces []piece) (files []LocalFile, copies []*blocks.File, err error) {
	for i := range pieces {
		p := &pieces[i]
		path := inPlace(p)
		switch {
		case path != "":
		case p.Shared:
			name := sourceName(p.Input)
			name[0] = 1 // at the owner the copy lies beside the source
			path, err = s.copyOnce(ctx, blocks.Key{Run: t.run(), Name: name}, t.owner(), func() (*blocks.File, error) { return s.fetchFile(ctx, t, p) })
		default:
			var file *blocks.File
			if file, err = s.fetchFile(ctx, t, p); err == nil {
				path, copies = file.Path(), append(copies, file)
			}
		}
		if err != nil {
			return nil, copies, err
		}
		files = append(files, LocalFile{Table: p.Table, Path: path, Name: p.Name, Shared: p.Shared})
	}
	return files, copies, nil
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

// copies tracks the shared inputs and blocks that are being fetched, so that only one task fetches each.
type copies struct {
	mu    sync.Mutex
	under map[blocks.Key]chan struct{} // closed when the copy is there, or failed
}

// copyOnce returns the path of a block that this peer keeps until its run ends. The first task that needs it calls fetch.
func (s *Steps) copyOnce(ctx context.Context, name blocks.Key, owner chord.PeerID, fetch func() (*blocks.File, error)) (string, error) {
	for {
		s.copies.mu.Lock()
		if path, ok := s.blocks.Local(name.Run, owner, name.Name); ok {
			s.copies.mu.Unlock()
			return path, nil
		}
		wait := s.copies.under[name]
		if wait == nil {
			if s.copies.under == nil {
				s.copies.under = make(map[blocks.Key]chan struct{})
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
		file, err := fetch()
		if err == nil {
			err = file.Keep(name.Name)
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
