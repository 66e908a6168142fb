package durable

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/chorus-net/chorus/compute"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/store"
)

const (
	// PieceBytes is how many bytes of a file one record has. Whoever reads multiples of it reads each record once.
	PieceBytes = 256 << 10
	// piecesAbreast is how many records of a file are written or read at once.
	piecesAbreast = 8
)

// Files are what a led job keeps in the ring beside its records: values of any size, in records of PieceBytes each. They
// expire with the job. A file is written once, by one peer. Whoever reads it has to know its size.

// WriteFile writes a file of a job, and returns its size.
func (js *Jobs) WriteFile(ctx context.Context, id compute.ID, name string, r io.Reader, expires time.Time) (size int64, err error) {
	for first, last := int64(0), false; !last; {
		var pieces [][]byte
		for len(pieces) < piecesAbreast && !last {
			piece := make([]byte, PieceBytes)
			got, err := io.ReadFull(r, piece)
			if last = errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF); err != nil && !last {
				return size, err
			}
			if got > 0 {
				pieces = append(pieces, piece[:got])
			}
			size += int64(got)
		}
		err := js.mesh.EachAbreast(ctx, len(pieces), piecesAbreast, func(ctx context.Context, i int) error {
			return js.write(ctx, id, store.Record{Key: pieceName(name, first+int64(i)), Value: pieces[i], Expires: expires.UnixMilli()})
		})
		if err != nil {
			return size, err
		}
		first += int64(len(pieces))
	}
	return size, nil
}

// pieceName returns the name of a record of a file, behind the ID of its job.
func pieceName(file string, i int64) string { return fmt.Sprintf("%s/%d", file, i) }

// ReadFile fills p with the bytes of a file from an offset on.
func (js *Jobs) ReadFile(ctx context.Context, id compute.ID, name string, p []byte, at int64) error {
	if len(p) == 0 {
		return nil
	}
	first, last := at/PieceBytes, (at+int64(len(p))-1)/PieceBytes
	return js.mesh.EachAbreast(ctx, int(last-first+1), piecesAbreast, func(ctx context.Context, i int) error {
		begins := (first + int64(i)) * PieceBytes // of the piece, in the file
		from, to := max(at, begins), min(at+int64(len(p)), begins+PieceBytes)
		piece, err := js.Get(ctx, id, pieceName(name, first+int64(i)))
		if errors.Is(err, client.ErrNotFound) || err == nil && int64(len(piece)) < to-begins {
			return &client.Error{Code: client.CodeNotFound, Message: fmt.Sprintf("job %s: a part of what it kept in the ring is gone", id), Fix: "start it again"}
		}
		copy(p[from-at:to-at], piece[min(from-begins, int64(len(piece))):])
		return err
	})
}
