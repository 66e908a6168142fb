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

// defaultMoveFrom is the default of Question.MoveFrom. A smaller table is cheaper to broadcast than to shuffle.
const defaultMoveFrom = 256 << 20

// A shuffle has one partition for each partitionBytes of its tables, and at least minPartitions. A hash table of that size fits into a task's
// memory. Each further partition costs a start of the engine.
const (
	partitionBytes       = 32 << 20
	minPartitions        = 8
	maxShufflePartitions = 96 // the engine keeps so many files open at once, and would begin new ones else
)

// Move says how a table is shuffled by the hash of a key. A map task reads some of the table's files, and writes a file for each partition. A
// reduce task runs the partial query on one partition of all shuffled tables.
type Move struct {
	Table string `json:"table"`
	// Rows is the query of the map tasks. Its first column is the hash. The others are the columns that the query needs.
	Rows    string   `json:"rows"`
	Key     string   `json:"key"`     // the column that has the key
	Columns []Column `json:"columns"` // the columns of Rows without the hash
	// Spread allows this table's rows of one partition to go to several reduce tasks, each with all rows of the other tables in that
	// partition.
	Spread bool `json:"spread,omitempty"`
}

// Keys describes the skew of a table's key column.
type Keys struct {
	Heaviest string `json:"heaviest"` // the key that has most rows, as text
	Rows     int64  `json:"rows"`     // rows that have this key
	// Sample has the hashes of some keys, with the rows of each. They are the same keys for all files of a table.
	Sample [][2]uint64 `json:"sample"`
}

// Figures say what the engine did for a part of a query.
type Figures struct {
	Rows    int64 // of the answer
	Spilled int64 // peak bytes spilled to disk
	Keys    *Keys // of Split
}

// MovedPlan is a Plan that shuffles several tables by their join key. Table is the largest of them.
type MovedPlan struct {
	Plan
	Moves []Move `json:"moves"`
}

// partitions returns the number of partitions for tables of the given size. most is Plan.Most.
func partitions(bytes int64, most int) int {
	n := int(min(max(bytes/partitionBytes, minPartitions), maxShufflePartitions))
	if most > 0 {
		n = min(n, max(most, 2))
	}
	return n
}

// shareShuffled runs a shuffle plan on peers, and returns their result files. It returns none if q.explain is set.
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

// Split runs a query whose first column is a hash, and partitions its rows by that hash. It returns the Parquet files of each non-empty
// partition, without the hash column, and the number of rows.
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
