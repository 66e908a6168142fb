package sql

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// defaultMoveFrom is Question.MoveFrom. A table of fewer bytes costs less where each task reads it whole than where its rows move.
const defaultMoveFrom = 256 << 20

// There is a partition for partitionBytes of the tables whose rows move, but at least minPartitions. A hash table of so many bytes fits
// into the memory that a task has, and each further partition costs a start of the engine.
const (
	partitionBytes       = 32 << 20
	minPartitions        = 8
	maxShufflePartitions = 96 // the engine keeps so many files open at once, and would begin new ones else
)

// Move says how the rows of a table move to the tasks: by the hash of a key. A first task reads some of its files, and writes a file
// for each partition. A second one gets the partition of all tables that move, and answers the part of the query.
type Move struct {
	Table string `json:"table"`
	// Rows is what first tasks answer. The first column is the hash, and the others are those that the query needs.
	Rows    string   `json:"rows"`
	Key     string   `json:"key"`     // the column that has the key
	Columns []Column `json:"columns"` // the others
	// Spread says that several second tasks may get some of its rows of a partition each, and all those of the other tables.
	Spread bool `json:"spread,omitempty"`
}

// Keys say how many rows of a table there are of one key.
type Keys struct {
	Heaviest string `json:"heaviest"` // the key that has most rows, as text
	Rows     int64  `json:"rows"`     // that it has
	// Sample has the hashes of some keys, with the rows of each. They are the same keys for all files of a table.
	Sample [][2]uint64 `json:"sample"`
}

// Figures say what the engine did for a part of a query.
type Figures struct {
	Rows    int64 // of the answer
	Spilled int64 // bytes that were on disk at a time, since they did not fit into memory
	Keys    *Keys // of Split
}

// MovedPlan is a Plan that cuts several tables by the key that joins them. Table is the largest of them.
type MovedPlan struct {
	Plan
	Moves []Move `json:"moves"`
}

// partitions returns into how many partitions tables of so many bytes are divided. most is that of the plan.
func partitions(bytes int64, most int) int {
	n := int(min(max(bytes/partitionBytes, minPartitions), maxShufflePartitions))
	if most > 0 {
		n = min(n, max(most, 2))
	}
	return n
}

// shareShuffled has peers answer a query by a plan whose rows move. It returns no files if q.explain is set.
func (q Question) shareShuffled(ctx context.Context, engine, folder string, s *Shared, given inputs, plan *MovedPlan) ([]string, error) {
	parts := Parts{
		Engine: engine, SQL: plan.Part, Table: plan.Table, Folder: folder,
		Moved: make(map[string][]*io.SectionReader), Whole: make(map[string][]*io.SectionReader),
		Heavy: min(cmp.Or(q.MoveFrom, defaultMoveFrom), partitionBytes), Durable: q.Durable, Join: plan.Join,
	}
	var moved int64
	for _, t := range given.Tables {
		moves := slices.ContainsFunc(plan.Moves, func(m Move) bool { return m.Table == t.Name })
		for file := range t.Files {
			size := int64(1) << 62
			to := parts.Whole
			if moves {
				size, to = pieceBytes(s.Bytes), parts.Moved
			}
			pieces, err := q.slices(t, file, size)
			if err != nil {
				return nil, err
			}
			to[t.Name] = append(to[t.Name], pieces...)
			for _, p := range pieces {
				if moves {
					moved += p.Size()
				}
			}
		}
	}
	parts.Partitions = partitions(moved, plan.Most)
	s.Table, s.Part, s.Join, s.Moved, s.Parts = plan.Table, plan.Part, plan.Join, plan, parts.Partitions
	if q.explain {
		return nil, nil
	}
	var err error
	if parts.Moves, err = json.Marshal(plan.Moves); err != nil {
		return nil, err
	}
	return q.Peers(ctx, parts)
}

// Split answers a query whose first column is a hash, and returns the Parquet files that have its rows without the hash, for each of
// so many partitions that has any. rows is how many there are.
func (p Part) Split(ctx context.Context, partitions int) (files map[int][]string, rows int64, err error) {
	given := inputs{Out: "split", Split: partitions, Key: p.Key, By: p.By}
	a, err := p.run(ctx, given)
	if err != nil {
		return nil, 0, err
	}
	dir := filepath.Join(p.Folder, given.Out)
	folders, err := os.ReadDir(dir)
	if err != nil && !os.IsNotExist(err) {
		return nil, 0, err
	}
	files = make(map[int][]string)
	for _, f := range folders {
		_, number, _ := strings.Cut(f.Name(), "=")
		n, err := strconv.Atoi(number)
		if err != nil || n < 0 || n >= partitions {
			return nil, 0, fmt.Errorf("the engine wrote %q where a partition was expected", f.Name())
		}
		written, err := os.ReadDir(filepath.Join(dir, f.Name())) // not by a pattern: the folder's own name may look like one
		if err != nil {
			return nil, 0, err
		}
		for _, file := range written {
			files[n] = append(files[n], filepath.Join(dir, f.Name(), file.Name()))
		}
	}
	return files, a.Rows, nil
}
