package sql

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"

	"github.com/chorus-net/chorus/compute/tabular"
)

// Known caches the results of a distributed query's tasks, so that the next run repeats only the tasks whose files have changed.
type Known interface {
	// Recall writes the answer that was kept under a name to a file. ok is false if there is none.
	Recall(ctx context.Context, name, file string) (ok bool, err error)
	// Keep keeps an answer.
	Keep(ctx context.Context, name, file string) error
}

// A cached part has at least minCachedPart bytes. Its end is chosen by the hash of a file, as in content-defined chunking. So adding or
// changing a file changes its own part, and at most the next one.
const (
	minCachedPart  = 2 << 20
	boundaryEvery  = 8   // one in so many files may end a part
	maxCachedFiles = 500 // files of one part
)

// piece is an element of Parts.Cut, with an ID of its content.
type piece struct {
	*io.SectionReader
	id string
}

// inCache reports whether a Parquet file is in the cache.
func (q Question) inCache(file string) bool { return filepath.Dir(file) == filepath.Clean(q.Cache) }

// slices cuts a Parquet file of a table into smaller ones, which also have the columns that follow from its path.
func (q Question) slices(t input, file int, size int64) ([]*io.SectionReader, error) {
	return t.Paths.of(file).Slices(t.Files[file], size, q.inCache(t.Files[file]))
}

// identify returns an ID of the content of a table's Parquet file. The name of a file in the cache already is such an ID.
func (q Question) identify(ctx context.Context, t input, file int) (id string, err error) {
	if id = filepath.Base(t.Files[file]); !q.inCache(t.Files[file]) {
		id, err = tabular.Hash(ctx, t.Files[file])
	}
	return id + t.Paths.of(file).String(), err
}

// askCached groups pieces into parts, and returns the result of each. Peers run only the parts whose results are not cached.
func (q Question) askCached(ctx context.Context, parts Parts, pieces []piece, others []string) ([]string, error) {
	var groups [][]piece
	for size, from, i := int64(0), 0, 0; i < len(pieces); i++ {
		size += pieces[i].Size()
		sum := sha256.Sum256([]byte(pieces[i].id))
		if i == len(pieces)-1 || size >= minCachedPart && sum[0]%boundaryEvery == 0 || size >= minPartBytes || i-from == maxCachedFiles-1 {
			groups, size, from = append(groups, pieces[from:i+1]), 0, i+1
		}
	}
	names := make([]string, len(groups))
	for i, group := range groups {
		h := sha256.New()
		fmt.Fprintf(h, "1 %s %q %q", parts.Engine, parts.SQL, others)
		for _, name := range slices.Sorted(maps.Keys(parts.Functions)) {
			fmt.Fprintf(h, " %s %x", name, sha256.Sum256(parts.Functions[name]))
		}
		for _, p := range group {
			fmt.Fprintf(h, " %q", p.id)
		}
		names[i] = hex.EncodeToString(h.Sum(nil)[:16])
	}
	return q.askMissing(ctx, parts.Folder, names, func(missing []int) ([]string, error) {
		parts.Cut = nil
		for _, i := range missing {
			parts.Groups = append(parts.Groups, len(groups[i]))
			for _, p := range groups[i] {
				parts.Cut = append(parts.Cut, p.SectionReader)
			}
		}
		return q.Peers(ctx, parts)
	})
}

// askMissing returns the result files of the named parts. It calls ask with the indexes of those that are not cached, and caches the results.
func (q Question) askMissing(ctx context.Context, folder string, names []string, ask func(missing []int) ([]string, error)) ([]string, error) {
	files := make([]string, len(names))
	var missing []int
	for i, name := range names {
		files[i] = filepath.Join(folder, fmt.Sprintf("known-%06d.parquet", i))
		ok, err := q.Known.Recall(ctx, name, files[i])
		if err != nil {
			return nil, err
		}
		if !ok {
			missing = append(missing, i)
		}
	}
	if len(missing) == 0 {
		return files, nil
	}
	answers, err := ask(missing)
	if err != nil {
		return nil, err
	}
	if len(answers) != len(missing) {
		return nil, fmt.Errorf("%d parts of a query have %d answers", len(missing), len(answers))
	}
	for n, i := range missing {
		files[i] = answers[n]
		if err := q.Known.Keep(ctx, names[i], files[i]); err != nil {
			return nil, err
		}
	}
	return files, nil
}
