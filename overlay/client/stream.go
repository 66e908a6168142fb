package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/wire"
)

const (
	// smallValue is the length of the largest value that travels in one piece.
	smallValue = 512 << 10
	// chunkPatience is how long a guest's download goes on asking for a chunk while no member answers, with chunkPause between two tries.
	chunkPatience = 30 * time.Second
	chunkPause    = 200 * time.Millisecond
)

// Stream reads the value of one key at one version, whatever its size. It is an
// io.ReadSeekCloser for one goroutine, and an io.ReaderAt for any. Reading in
// order goes ahead by a few chunks of 256 KiB; reading elsewhere fetches what
// it takes. Each chunk is checked against its hash.
type Stream struct {
	*chunk.Reader
	Record Record // of the value; Value is empty
}

// Kept tells what became of a chunk.
type Kept struct {
	Version string `json:"version"`          // that it is stored as
	Reused  bool   `json:"reused,omitempty"` // it was there
}

// Upload is a large value whose chunks are being stored. A peer and its clients
// use it; PutStream is all that others need. The zero value has none yet.
type Upload struct {
	Key      string
	Level    Level
	Manifest chunk.Manifest

	mu     sync.Mutex
	Oldest string // version of the oldest chunk
	Reused int    // chunks that were there
	kept   map[chunk.Hash]Kept
}

// Begun tells what was there when an upload began.
type Begun struct {
	New bool `json:"new,omitempty"` // there are no chunks of the value, so none needs to be asked for
}

// Store stores a chunk by put, unless this upload has stored the same one already.
func (u *Upload) Store(h chunk.Hash, put func() (Kept, error)) error {
	u.mu.Lock()
	kept, ok := u.kept[h]
	u.mu.Unlock()
	if ok {
		kept.Reused = true
	} else {
		var err error
		if kept, err = put(); err != nil {
			return err
		}
	}
	u.Note(kept)
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.kept == nil {
		u.kept = make(map[chunk.Hash]Kept)
	}
	u.kept[h] = kept
	return nil
}

// Note takes in what became of a chunk.
func (u *Upload) Note(k Kept) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.Oldest == "" || k.Version < u.Oldest { // as text they sort as versions do
		u.Oldest = k.Version
	}
	if k.Reused {
		u.Reused++
	}
}

// PutStream stores what r holds, up to 4,294,705,152 bytes (4 GiB less 256 KiB), under key. A value of more than
// 512 KiB is kept in chunks and becomes visible with the last: until then, and
// if PutStream fails, key holds what it held. Chunks that an earlier attempt
// stored within half a day are not stored again. Where WithSize tells the size, a value that
// does not fit is refused at once.
func (c *Client) PutStream(ctx context.Context, key string, r io.Reader, opts ...PutOption) (Receipt, error) {
	if err := checkKey(key); err != nil {
		return Receipt{}, err
	}
	if o := NewPutOptions(opts...); o.Exact {
		r = chunk.Exactly(r, o.Size)
	}
	head, whole, err := chunk.Head(r, smallValue)
	switch {
	case err != nil:
		return Receipt{}, fmt.Errorf("put %q: %w", key, err)
	case whole:
		return c.Put(ctx, key, head, opts...)
	}
	doc := putDoc(key, opts)
	var begun Begun
	// A peer of an earlier release answers without a document. It is asked for each chunk.
	if _, err := c.call(ctx, wire.MethodCtlBegin, doc, nil, &begun); err != nil && !errors.Is(err, wire.ErrNoDocument) {
		return c.putUnchunked(ctx, key, io.MultiReader(bytes.NewReader(head), r), err, opts)
	}
	part := doc
	part.New = begun.New
	var up Upload
	m, err := chunk.Cut(ctx, io.MultiReader(bytes.NewReader(head), r), chunk.Window, func(ctx context.Context, h chunk.Hash, data []byte) error {
		return up.Store(h, func() (kept Kept, err error) {
			_, err = c.call(ctx, wire.MethodCtlPutChunk, part, data, &kept)
			return kept, err
		})
	})
	if errors.Is(err, chunk.ErrTooLarge) {
		err = &Error{Code: CodeValueTooLarge, Message: fmt.Sprintf("put %q: %v", key, err), Fix: "split the value over several keys"}
	}
	if err != nil {
		return Receipt{}, err
	}
	var receipt Receipt
	commit := wire.ControlCommit{ControlPut: doc, Oldest: up.Oldest, Reused: up.Reused}
	_, err = c.call(ctx, wire.MethodCtlCommit, commit, m.AppendTo(nil), &receipt)
	return receipt, err
}

// GetStream opens the value of key, whatever its size. The context bounds the
// stream, which the caller closes.
func (c *Client) GetStream(ctx context.Context, key string, opts ...GetOption) (*Stream, error) {
	if err := checkKey(key); err != nil {
		return nil, err
	}
	o := NewGetOptions(opts...)
	var r Record
	value, err := c.call(ctx, wire.MethodCtlOpen, wire.ControlGet{Key: key, R: string(o.R)}, nil, &r)
	if err != nil {
		return nil, err
	}
	if !r.Large {
		return &Stream{Reader: chunk.NewBytesReader(ctx, value), Record: r}, nil
	}
	m, err := chunk.ParseManifest(value)
	if err != nil {
		return nil, &Error{Code: CodeValueDamaged, Message: fmt.Sprintf("get %q: %v", key, err)}
	}
	fetch := func(ctx context.Context, i int) ([]byte, error) {
		from, to := m.Span(i)
		data, err := c.getChunk(ctx, wire.ControlChunk{Key: key, Hash: m.Hashes[i][:], Size: int(to - from)})
		if err != nil {
			return nil, err
		}
		return data, m.Check(i, data)
	}
	return &Stream{Reader: chunk.NewReader(ctx, m, chunk.Window, fetch), Record: r}, nil
}

// getChunk reads a chunk. At a guest it outlasts a stall of the line to the members, since a download may take hours.
func (c *Client) getChunk(ctx context.Context, which wire.ControlChunk) ([]byte, error) {
	for end := (time.Time{}); ; {
		data, err := c.call(ctx, wire.MethodCtlGetChunk, which, nil, nil)
		if err == nil || !errors.Is(err, &Error{Code: CodeNoAnswer}) {
			return data, err
		}
		if end = cmp.Or(end, time.Now().Add(chunkPatience)); time.Now().After(end) {
			return nil, err
		}
		select {
		case <-time.After(chunkPause):
		case <-ctx.Done():
			return nil, err
		}
	}
}

// NewStream returns a stream of a record's value, which is in it.
func NewStream(ctx context.Context, r Record) *Stream {
	value := r.Value
	r.Value = nil
	return &Stream{Reader: chunk.NewBytesReader(ctx, value), Record: r}
}

// orderedValue is the most bytes of a value in an ordered namespace.
const orderedValue = 3 << 19

// putUnchunked stores a value in one piece after the peer has refused its chunks, as it does for an ordered namespace. It returns
// that refusal if the value is too large for this too.
func (c *Client) putUnchunked(ctx context.Context, key string, r io.Reader, refusal error, opts []PutOption) (Receipt, error) {
	if !errors.Is(refusal, ErrTooLarge) || NewPutOptions(opts...).Size > orderedValue {
		return Receipt{}, refusal
	}
	value, whole, err := chunk.Head(r, orderedValue)
	if err != nil {
		return Receipt{}, fmt.Errorf("put %q: %w", key, err)
	}
	if !whole {
		return Receipt{}, refusal
	}
	receipt, err := c.Put(ctx, key, value, opts...)
	if errors.Is(err, ErrTooLarge) {
		err = refusal
	}
	return receipt, err
}
