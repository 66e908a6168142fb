package sql

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/chorus-net/chorus/compute/tabular"
)

// maxTablePartitions is the most partitions of a stored table: see maxShufflePartitions. The default number is a power of two, so that two
// tables always have a common divisor.
const maxTablePartitions = 64

// partition rewrites the file of an answer, partitioned by q.PartitionBy.
func (q Question) partition(ctx context.Context, a *Answer) error {
	if q.PartitionBy == "" {
		return nil
	}
	info, err := os.Stat(a.File)
	if err != nil || a.Rows == 0 { // an empty result is not partitioned
		return err
	}
	n := q.Partitions
	if n == 0 {
		for n = minPartitions; n < maxTablePartitions && info.Size() > int64(n)*partitionBytes; n *= 2 {
		}
	}
	const rows = "rows"
	part := Part{SQL: "from '" + rows + "'", Engine: q.Engine, Folder: a.folder, Memory: cmp.Or(q.Memory, defaultMemory), Tables: map[string][]string{rows: {a.File}}, By: q.PartitionBy}
	written, _, err := part.Split(ctx, n)
	if err != nil {
		return err
	}
	_ = os.Remove(a.File) // its rows are in the parts
	files := make([][]string, n)
	for i := range files {
		files[i] = written[i]
	}
	partitioned := filepath.Join(a.folder, "divided.parquet")
	if err := tabular.WriteDivided(partitioned, q.PartitionBy, files); err != nil {
		return err
	}
	a.File, a.Partitions = partitioned, n
	return nil
}

// copartitionedPlan is a Plan for tables that are partitioned by the query's join keys, or by a group key.
type copartitionedPlan struct {
	Plan
	Alike []string `json:"alike"` // the co-partitioned tables; Table is the largest
}

// findPartitioned sets the Key of each partitioned table, and returns the files of these tables by name.
func (in *inputs) findPartitioned() map[string]*tabular.Divided {
	in.Tables = slices.Clone(in.Tables)
	all := make(map[string]*tabular.Divided)
	for i := range in.Tables {
		t := &in.Tables[i]
		if len(t.Files) != 1 || t.Paths != nil {
			continue
		}
		if d := tabular.OpenDivided(t.Files[0]); d != nil {
			all[t.Name], t.Key = d, d.Column
		}
	}
	return all
}

// shareCopartitioned runs a co-partitioned plan on peers. It leaves Shared.Parts at 0 if the tables' partition counts have no common divisor
// above 1.
func (q Question) shareCopartitioned(ctx context.Context, engine, folder string, s *Shared, given inputs, plan *copartitionedPlan, partitioned map[string]*tabular.Divided) ([]string, error) {
	var files []*tabular.Divided
	var size int64
	for _, name := range plan.Alike {
		files = append(files, partitioned[name])
		size += partitioned[name].Size
	}
	common := tabular.Common(files...)
	tasks := min(common, partitions(size, plan.Most))
	if q.Known != nil { // a task's rows must not depend on changes to other partitions
		for common%2 == 0 && size/int64(common) < minCachedPart {
			common /= 2
		}
		tasks = common
	}
	if common < 2 {
		return nil, nil
	}
	parts := Parts{
		Engine: engine, SQL: plan.Part, Table: plan.Table, Folder: folder,
		Whole: make(map[string][]*io.SectionReader), Durable: q.Durable, Join: plan.Join,
	}
	parts.Functions, _ = modules(q.Functions)
	cut := make(map[string][][]*io.SectionReader)
	var others []string // content IDs of the functions and the broadcast tables
	for _, name := range slices.Sorted(maps.Keys(parts.Functions)) {
		others = append(others, fmt.Sprintf("%s %x", name, sha256.Sum256(parts.Functions[name])))
	}
	for _, t := range given.Tables {
		if slices.Contains(plan.Alike, t.Name) {
			all, err := partitioned[t.Name].Cut(common)
			if err != nil {
				return nil, err
			}
			cut[t.Name] = all
			continue
		}
		for file := range t.Files {
			pieces, err := q.slices(t, file, 1<<62)
			if err != nil {
				return nil, err
			}
			parts.Whole[t.Name] = append(parts.Whole[t.Name], pieces...)
			if q.Known == nil {
				continue
			}
			id, err := q.identify(ctx, t, file)
			if err != nil {
				return nil, err
			}
			others = append(others, t.Name, id)
		}
	}
	s.Table, s.Part, s.Join, s.Alike = plan.Table, plan.Part, plan.Join, plan.Alike
	if q.explain {
		s.Parts = tasks
		return nil, nil
	}
	for i := range tasks {
		reads := make(map[string][]*io.SectionReader)
		for name, all := range cut {
			reads[name] = slices.Concat(all[common*i/tasks : common*(i+1)/tasks]...)
		}
		parts.Alike = append(parts.Alike, reads)
	}
	rows, err := q.askCopartitioned(ctx, parts, others)
	if err == nil && len(rows) != tasks {
		err = fmt.Errorf("%d parts of a query have %d answers", tasks, len(rows))
	}
	if err == nil {
		s.Parts = tasks
	}
	return rows, err
}

// askCopartitioned returns the result of each task of a co-partitioned plan. Peers run only the tasks whose results are not cached.
func (q Question) askCopartitioned(ctx context.Context, parts Parts, others []string) ([]string, error) {
	if q.Known == nil {
		return q.Peers(ctx, parts)
	}
	all, names := parts.Alike, make([]string, len(parts.Alike))
	for i, reads := range all {
		h := sha256.New()
		fmt.Fprintf(h, "alike 1 %s %q %q", parts.Engine, parts.SQL, others)
		for _, name := range slices.Sorted(maps.Keys(reads)) {
			fmt.Fprintf(h, " %q", name)
			for _, f := range reads[name] {
				fmt.Fprintf(h, " %d ", f.Size())
				if _, err := io.Copy(h, io.NewSectionReader(f, 0, f.Size())); err != nil {
					return nil, err
				}
			}
		}
		names[i] = hex.EncodeToString(h.Sum(nil)[:16])
	}
	return q.askMissing(ctx, parts.Folder, names, func(missing []int) ([]string, error) {
		parts.Alike = nil
		for _, i := range missing {
			parts.Alike = append(parts.Alike, all[i])
		}
		return q.Peers(ctx, parts)
	})
}
