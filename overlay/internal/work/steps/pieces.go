package steps

import (
	"context"
	"fmt"
	"iter"

	"github.com/chorus-net/chorus/compute/shuffle"
	"github.com/chorus-net/chorus/compute/tabular"
)

// eachPiece calls read with the records of each piece, and the name of its input.
func (s *Steps) eachPiece(ctx context.Context, t *task, pieces []piece, read func(name string, records iter.Seq2[shuffle.Record, error]) error) (err error) {
	var next input // opened already, or nil
	defer func() {
		if next != nil {
			next.Close()
		}
	}()
	for i := range pieces {
		p := &pieces[i]
		in := next
		if in == nil {
			if in, err = s.openInput(ctx, t, p); err != nil {
				return err
			}
		}
		next = nil
		if i+1 < len(pieces) && !pieces[i+1].Key { // prefetch the next input from the owner while this one is read
			source := s.openSource(ctx, t, &pieces[i+1])
			source.readAhead(pieces[i+1].Offset)
			next = source
		}
		err = read(p.Name, shuffle.Records(shuffle.Input{Name: p.Name, Reader: in, Size: p.Size}, p.Piece, p.Format))
		in.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

// input is an input of a task.
type input interface {
	ReadAt(p []byte, at int64) (int, error)
	Close() error
}

// openInput opens an input of a task. That is a file on this machine, a key's value from its replicas, or a file that the owner serves.
func (s *Steps) openInput(ctx context.Context, t *task, p *piece) (input, error) {
	if file, ok := tabular.Offered(p.Offer, p.Size); ok {
		return file, nil
	}
	if !p.Key {
		return s.openSource(ctx, t, p), nil
	}
	value, err := s.openValue(ctx, p.Name)
	if err != nil {
		return nil, err
	}
	if value.Record.Version != p.Version {
		value.Close()
		return nil, changed(p.Name)
	}
	return value, nil
}

// openSource opens an input that only the owner has.
func (s *Steps) openSource(ctx context.Context, t *task, p *piece) *remote {
	r := newRemote(ctx, s.mesh, p.Size, func(ctx context.Context, buf []byte, at int64) error {
		return s.blocks.ReadSource(ctx, t.owner(), t.run(), sourceName(p.Input), buf, at)
	})
	r.end = p.Offset + p.Length
	return r
}

// changed returns the error for an input that has changed since the run began.
func changed(name string) error {
	return fmt.Errorf("%s has changed since the run began; start it again", name)
}

// inputError says in which input a function failed.
func inputError(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", name, err)
}
