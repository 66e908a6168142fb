package client

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/wire"
)

// errBadPages is the error for an answer whose pages do not fit the request or the body.
var errBadPages = errors.New("backup: the peer answered with pages that were not asked for")

// firstBank returns the shards and groups of bank 0, in a ring of some shards. No other bank has registers of the system.
func firstBank(begin *wire.ControlBackup, shards int) *wire.ControlBackup {
	own := func(ids []int) []int {
		return slices.DeleteFunc(slices.Clone(ids), func(id int) bool { return id >= shards })
	}
	first := &wire.ControlBackup{Shards: own(begin.Shards)}
	for _, group := range begin.Groups {
		first.Groups = append(first.Groups, own(group))
	}
	return first
}

// grouped copies the records of all shards that begin with a prefix. Shards of one group share their calls.
func (b *backupRun) grouped(ctx context.Context, begin *wire.ControlBackup, prefix string) error {
	if len(begin.Groups) == 0 {
		return b.each(ctx, begin.Shards, prefix)
	}
	// There are more batches than are read at a time, so that large shards are read side by side even if all are in one group.
	size := min(max(len(begin.Shards)/(2*backupShards), 1), wire.MaxExports)
	var batches [][]int
	for _, group := range begin.Groups {
		batches = slices.AppendSeq(batches, slices.Chunk(group, size))
	}
	var mu sync.Mutex
	var alone []int
	err := inParallel(ctx, batches, func(ctx context.Context, batch []int) error {
		left, err := b.batch(ctx, batch, prefix)
		mu.Lock()
		defer mu.Unlock()
		alone = append(alone, left...)
		return err
	})
	if err != nil {
		return err
	}
	return b.each(ctx, alone, prefix)
}

// batch copies some shards of one group. It returns those that have to be asked for alone.
func (b *backupRun) batch(ctx context.Context, shards []int, prefix string) (alone []int, err error) {
	for len(shards) > 0 {
		var pages wire.ControlBackupPages
		body, err := b.c.call(ctx, wire.MethodCtlBackupPage, wire.ControlBackupPage{Shards: shards, Prefix: []byte(prefix)}, nil, &pages)
		if err != nil {
			return nil, err
		}
		if len(pages.Parts) == 0 || len(pages.Parts) > len(shards) || len(pages.Sizes) != len(pages.Parts) {
			return nil, errBadPages
		}
		for i, part := range pages.Parts {
			size := pages.Sizes[i]
			if size < 0 || size > len(body) {
				return nil, errBadPages
			}
			if len(part.Config) == 0 {
				alone = append(alone, shards[i])
			} else if err := b.shard(ctx, shards[i], prefix, part, body[:size]); err != nil {
				return nil, err
			}
			body = body[size:]
		}
		shards = shards[len(pages.Parts):]
	}
	return alone, nil
}

// each copies the records of some shards that begin with a prefix, by calls for single shards.
func (b *backupRun) each(ctx context.Context, shards []int, prefix string) error {
	return inParallel(ctx, shards, func(ctx context.Context, shard int) error {
		part, page, err := b.page(ctx, shard, prefix, wire.ControlBackupPart{})
		if err != nil {
			return err
		}
		return b.shard(ctx, shard, prefix, part, page)
	})
}

// page asks for the page of a shard that follows another. The zero part stands for none.
func (b *backupRun) page(ctx context.Context, shard int, prefix string, last wire.ControlBackupPart) (part wire.ControlBackupPart, page []byte, err error) {
	page, err = b.c.call(ctx, wire.MethodCtlBackupPage, wire.ControlBackupPage{Shard: shard, Prefix: []byte(prefix), Part: last}, nil, &part)
	return part, page, err
}

// shard copies what one shard holds: its first page, which the caller has, and those that follow.
func (b *backupRun) shard(ctx context.Context, shard int, prefix string, part wire.ControlBackupPart, page []byte) (err error) {
	if prefix == "" && len(part.Config) > 0 {
		if err := b.block(backupfmt.KindShard, append(backupfmt.AppendShardNumber(nil, uint16(shard)), part.Config...), BackupTotals{}); err != nil {
			return err
		}
	}
	for {
		if len(page) > 0 {
			if err := b.records(ctx, page); err != nil {
				return err
			}
		}
		if !part.More {
			break
		}
		if part, page, err = b.page(ctx, shard, prefix, part); err != nil {
			return err
		}
	}
	if prefix == "" {
		defer b.takeTurn()()
		b.done++
		b.progress()
	}
	return nil
}
