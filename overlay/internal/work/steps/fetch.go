package steps

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"

	"github.com/chorus-net/chorus/chord"
	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/overlay/internal/work/blocks"
)

// fetched has some ranges of blocks, one after another.
type fetched struct {
	io.ReaderAt
	file *blocks.File // nil: they are in memory
	lost []int        // places of the ranges that could not be read
}

// Close removes the file.
func (p *fetched) Close() error {
	if p.file == nil {
		return nil
	}
	return p.file.Close()
}

// memory is bytes of blocks in memory.
type memory []byte

func (m memory) ReadAt(p []byte, at int64) (int, error) {
	n := copy(p, m[at:])
	if n < len(p) {
		return n, io.EOF
	}
	return n, nil
}

func (m memory) WriteAt(p []byte, at int64) (int, error) { return copy(m[at:], p), nil }

// carried reports whether the bytes of a range have come with the task.
func (x *blockRange) carried() bool { return int64(len(x.Data)) == x.Size }

// fetchRanges fetches ranges of the blocks of a run, from several peers at a time. The caller closes the result unless some are lost.
func (s *Steps) fetchRanges(ctx context.Context, run wire.RunID, owner chord.PeerID, peers [][]byte, ranges []blockRange) (*fetched, error) {
	var size int64
	starts := make([]int64, len(ranges)) // where each range goes
	from := make([][]int, len(peers))    // the ranges of each peer
	for i := range ranges {
		starts[i] = size
		size += ranges[i].Size
		from[ranges[i].Peer] = append(from[ranges[i].Peer], i)
	}
	part := new(fetched)
	var to io.WriterAt
	if size <= s.Bounds.Part {
		m := make(memory, size)
		part.ReaderAt, to = m, m
	} else {
		file, err := s.createFile(run, owner, size)
		if err != nil {
			return part, err
		}
		part.ReaderAt, part.file, to = file, file, file
	}
	var mu sync.Mutex
	err := s.mesh.Each(ctx, len(from), func(ctx context.Context, peer int) error {
		var asked []wire.BlockRange
		var which []int
		for _, i := range from[peer] {
			if x := &ranges[i]; !x.carried() {
				asked, which = append(asked, wire.BlockRange{Name: wire.BlockName(x.Name), At: x.At, Size: x.Size}), append(which, i)
			} else if _, err := to.WriteAt(x.Data, starts[i]); err != nil {
				return err
			}
		}
		last, done := -1, int64(0) // the present range, and how much of it there is
		err := s.blocks.Read(ctx, chord.PeerID(peers[peer]), run, asked, func(i int, p []byte) error {
			if i != last {
				last, done = i, 0
			}
			_, err := to.WriteAt(p, starts[which[i]]+done)
			done += int64(len(p))
			return err
		})
		if !errors.Is(err, blocks.ErrGone) {
			return err
		}
		mu.Lock()
		defer mu.Unlock()
		part.lost = append(part.lost, which...)
		return nil
	})
	if err != nil || len(part.lost) > 0 {
		part.Close()
	}
	slices.Sort(part.lost)
	return part, err
}

// createFile makes a file of a run that has room for so many bytes.
func (s *Steps) createFile(run wire.RunID, owner chord.PeerID, size int64) (*blocks.File, error) {
	file, err := s.blocks.Create(run, owner)
	if err != nil {
		return nil, err
	}
	if err := file.Grow(size); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

// copyBlock returns the path of a block at this peer, and fetches it from another one unless it is here. The error wraps
// blocks.ErrGone if that peer does not give the bytes that the index describes.
func (s *Steps) copyBlock(ctx context.Context, key blocks.Key, owner, from chord.PeerID, index shuffle.Index) (string, error) {
	return s.copyOnce(ctx, key, owner, func() (*blocks.File, error) {
		size := index[len(index)-1].Offset + index[len(index)-1].Length
		file, err := s.createFile(key.Run, owner, size)
		if err != nil {
			return nil, err
		}
		err = s.blocks.Read(ctx, from, key.Run, []wire.BlockRange{{Name: key.Name, Size: size}}, func(_ int, p []byte) error {
			_, err := file.Write(p)
			return err
		})
		if err == nil {
			err = verifyAll(file, index)
		}
		if err != nil {
			file.Close()
			return nil, err
		}
		return file, nil
	})
}

// verifyAll checks all parts of a block that is not sorted.
func verifyAll(block io.ReaderAt, index shuffle.Index) error {
	for i := range index {
		if err := verify(io.NewSectionReader(block, index[i].Offset, index[i].Length), index[i].Sum); err != nil {
			return err
		}
	}
	return nil
}

// verify returns an error that wraps blocks.ErrGone unless a part that is not sorted has a SHA-256.
func verify(part *io.SectionReader, sum [sha256.Size]byte) error {
	h := sha256.New()
	if _, err := io.CopyBuffer(h, io.NewSectionReader(part, 0, part.Size()), make([]byte, min(part.Size()+1, 64<<10))); err != nil {
		return fmt.Errorf("%w: %w", blocks.ErrGone, err)
	}
	if [sha256.Size]byte(h.Sum(nil)) != sum {
		return fmt.Errorf("%w: it is damaged", blocks.ErrGone)
	}
	return nil
}
