package client

import (
	"bufio"
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/klauspost/compress/zstd"
)

// eventPiece is a file of the cache with some events of a table.
type eventPiece struct {
	First int64  `json:"first"`
	Next  int64  `json:"next"`
	Bytes int64  `json:"bytes"` // of the lines
	File  string `json:"file"`  // follows from the content, so events that are fetched again take no more room
	Size  int64  `json:"size"`  // of the file
}

// fetch writes the events from one position up to another into pieces, and shows each to see.
func (c *eventCache) fetch(ctx context.Context, first, end int64, see func(TableEvent)) (pieces []eventPiece, err error) {
	z, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		return nil, err
	}
	defer z.Close()
	var lines []byte
	for e, err := range c.from.ReadTable(ctx, ReadTableSpec{Table: c.table, From: first}) {
		if err != nil {
			return nil, err
		}
		see(e)
		if lines = append(append(lines, e.Data...), '\n'); len(lines) < pieceBytes && e.Position+1 < end {
			continue
		}
		packed := z.EncodeAll(lines, nil)
		hash := sha256.Sum256(packed)
		p := eventPiece{First: first, Next: e.Position + 1, Bytes: int64(len(lines)), File: fmt.Sprintf("events-%x.jsonl.zst", hash[:16]), Size: int64(len(packed))}
		if err := replaceFile(c.folder, func(w *bufio.Writer) (string, error) {
			_, err := w.Write(packed)
			return p.File, err
		}); err != nil {
			return nil, err
		}
		if pieces, lines, first = append(pieces, p), lines[:0], p.Next; first >= end {
			return pieces, nil
		}
	}
	return nil, errOtherEvents
}
