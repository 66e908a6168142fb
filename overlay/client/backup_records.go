package client

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/chorus-net/chorus/internal/backupfmt"
	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/internal/wire"
	"github.com/chorus-net/chorus/store"
)

// records writes a page of records, and before it the chunks of its large values.
func (b *backupRun) records(ctx context.Context, page []byte) error {
	shard, items, err := backupfmt.ShardNumber(page)
	if err != nil {
		return err
	}
	var t BackupTotals
	var large []store.View
	small := backupfmt.AppendShardNumber(make([]byte, 0, len(page)), shard)
	for raw, err := range backupfmt.Items(items) {
		var v store.View
		if err == nil {
			v, err = store.OpenRecord(raw)
		}
		switch {
		case err != nil:
			return fmt.Errorf("backup: the peer answered: %w", err)
		case b.has.Needless(v):
		case isValue(v):
			large = append(large, v)
		default:
			t.count(v)
			small = backupfmt.AppendItem(small, raw)
		}
	}
	if len(small) > 2 {
		if err := b.block(backupfmt.KindRecords, small, t); err != nil {
			return err
		}
	}
	for _, v := range large {
		if err := b.large(ctx, shard, v); err != nil {
			return err
		}
	}
	return nil
}

// isValue reports whether a record lists the chunks of a large value.
func isValue(v store.View) bool { return v.Large() && v.Class() == store.ClassEventual }

// largeTries is how often a large value is read that is replaced meanwhile.
const largeTries = 10

// large writes the chunks of a large value, and then the record that lists them.
func (b *backupRun) large(ctx context.Context, shard uint16, v store.View) error {
	full := store.JoinKey(string(v.Namespace()), string(v.Key()))
	for try := 1; ; try++ {
		err := b.chunks(ctx, shard, full, v)
		if err == nil {
			var t BackupTotals
			t.count(v)
			return b.block(backupfmt.KindRecords, backupfmt.AppendItem(backupfmt.AppendShardNumber(nil, shard), v.Raw()), t)
		}
		if e := (*Error)(nil); !errors.As(err, &e) || e.Code != CodeValueDamaged {
			return err
		}
		// Its chunks are forgotten a while after it was replaced or deleted.
		page, err := b.c.call(ctx, wire.MethodCtlBackupPage, wire.ControlBackupPage{Shard: int(shard), Key: []byte(full)}, nil, nil)
		if err != nil || len(page) == 0 {
			return err
		}
		_, items, err := backupfmt.ShardNumber(page)
		if err != nil {
			return err
		}
		for raw, err := range backupfmt.Items(items) {
			if err != nil {
				return err
			}
			now, err := store.OpenRecord(raw)
			switch {
			case err != nil:
				return err
			case !isValue(now):
				return b.records(ctx, page)
			case now.Version() == v.Version() || try == largeTries:
				b.damaged(full)
				return nil
			}
			v = now
		}
	}
}

func (b *backupRun) damaged(key string) {
	defer b.takeTurn()()
	if len(b.sum.Damaged) < maxDamagedValues {
		b.sum.Damaged = append(b.sum.Damaged, key)
	}
}

// chunks writes the chunks of a large value.
func (b *backupRun) chunks(ctx context.Context, shard uint16, full string, v store.View) error {
	m, err := chunk.ParseManifest(v.Value())
	if err != nil {
		return &Error{Code: CodeValueDamaged, Message: fmt.Sprintf("back up %q: %v", full, err)}
	}
	r := chunk.NewReader(ctx, m, chunk.Window, func(ctx context.Context, i int) ([]byte, error) {
		from, to := m.Span(i)
		return b.c.call(ctx, wire.MethodCtlBackupChunk, wire.ControlBackupChunk{Key: []byte(full), Hash: m.Hashes[i][:], Size: int(to - from)}, nil, nil)
	})
	defer r.Close()
	block := backupfmt.Chunk{Shard: shard, Key: []byte(full), Version: []byte(v.Version().String())}
	room := make([]byte, chunk.Size)
	for i := range m.Hashes {
		from, to := m.Span(i)
		block.Data = room[:to-from]
		if _, err := io.ReadFull(r, block.Data); err != nil {
			return err
		}
		if err := m.Check(i, block.Data); err != nil {
			return &Error{Code: CodeValueDamaged, Message: fmt.Sprintf("back up %q: %v", full, err)}
		}
		if err := b.block(backupfmt.KindChunk, backupfmt.AppendChunk(nil, block), BackupTotals{}); err != nil {
			return err
		}
	}
	return nil
}
