package blob

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/chorus-net/chorus/internal/chunk"
	"github.com/chorus-net/chorus/overlay/client"
	"github.com/chorus-net/chorus/overlay/internal/data/kv"
	"github.com/chorus-net/chorus/overlay/internal/data/repair"
	"github.com/chorus-net/chorus/overlay/internal/data/replica"
	"github.com/chorus-net/chorus/store"
)

// UsesOf returns the large values to which chunks of a bank belong, by the chunks' full keys. The name of a chunk has only a hash
// of the value's key, so it goes through the notes of all large values. It leaves out the chunks that it cannot find.
func (bl *Blobs) UsesOf(ctx context.Context, bank int, chunks []string) map[string]repair.ChunkUse {
	uses := make(map[string]repair.ChunkUse)
	for notes := bl.kv.NewKeyIterator(replica.LargeNamespace+"/", "", kv.DefaultPage).InBank(bank); len(uses) < len(chunks); {
		note, ok, err := notes.Next(ctx)
		if err != nil || !ok {
			break
		}
		_, key := store.SplitKey(note.Key)
		scope := store.JoinKey(replica.ChunkNamespace, chunkScope(key))
		own := slices.DeleteFunc(slices.Clone(chunks), func(full string) bool { return !strings.HasPrefix(full, scope) })
		if len(own) == 0 {
			continue
		}
		needed, err := bl.chunksOf(ctx, key)
		for _, full := range own {
			uses[full] = repair.ChunkUse{Key: key, Replaced: err == nil && !needed[full]}
		}
	}
	return uses
}

// chunksOf returns the full keys of the chunks that the present value of a key has.
func (bl *Blobs) chunksOf(ctx context.Context, key string) (map[string]bool, error) {
	chunks := make(map[string]bool)
	ns, name := store.SplitKey(key)
	rec, err := bl.kv.LookUp(ctx, ns, name, store.LevelQuorum)
	if errors.Is(err, client.ErrNotFound) || err == nil && !rec.Large {
		return chunks, nil
	}
	if err != nil {
		return nil, err
	}
	m, err := chunk.ParseManifest(rec.Value)
	if err != nil {
		return nil, err
	}
	for _, h := range m.Hashes {
		chunks[store.JoinKey(replica.ChunkNamespace, ChunkName(key, h))] = true
	}
	return chunks, nil
}
