package sql

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
)

// defaultShareFrom is the default of Question.ShareFrom. Below that size, one process is faster than sending the files to peers.
const defaultShareFrom = 1 << 30

// The split table is cut into pieces of minPartBytes to maxPartBytes of Parquet, aiming at targetParts pieces. The pieces depend on the files,
// never on the number of peers.
const (
	targetParts  = 16
	minPartBytes = 32 << 20
	maxPartBytes = 128 << 20
)

// Parts describes the tasks of a distributed query: the partial query, and the files that they read.
type Parts struct {
	Engine string                         // version of the engine: others may have other rows
	SQL    string                         // the partial query
	Table  string                         // the split table
	Cut    []*io.SectionReader            // its rows, as Parquet files in their order
	Whole  map[string][]*io.SectionReader // the Parquet files of the broadcast tables, which all tasks read
	Groups []int                          // how many of Cut each task gets; nil: by their size
	Folder string                         // where the rows go

	// For a shuffle, Cut is empty and these fields are set.
	Moves      []byte                         // a list of Move, as JSON
	Moved      map[string][]*io.SectionReader // the Parquet files of the shuffled tables
	Partitions int                            // number of partitions
	Heavy      int64                          // a partition of more bytes may go to several tasks

	// For co-partitioned tables, Cut is empty and Alike has the Parquet files of each task, by table.
	Alike []map[string][]*io.SectionReader

	Durable bool   // see Question
	Join    string // the final query: see Resume

	Functions map[string][]byte // WebAssembly modules that SQL calls: see Function
}

// Shared says whether and how a query was distributed.
type Shared struct {
	Bytes int64      // of the files as Parquet
	Parts int        // tasks that took part; 0: it was answered in one piece
	Table string     // the split table
	Moved *MovedPlan // the shuffle plan; nil if there was no shuffle
	Alike []string   // the co-partitioned tables, of which each task read the same partitions
	Part  string     // the partial query
	Join  string     // the final query
	Alone string     // why it was answered in one piece

	Unmoved string // why the shuffle plan failed, if there was one

	planned bool // the engine was asked for plans
	used    bool // it takes no further query
}

// share runs the tasks of a query on peers, and returns their results as the inputs of the final query. If the query has to run in one
// process, it returns given, and Shared.Parts is 0.
func (q Question) share(ctx context.Context, c *child, engine, folder string, given inputs) (s Shared, _ inputs, err error) {
	of, size, err := sizes(given.Tables)
	if err != nil {
		return s, given, err
	}
	s.Bytes = size
	if q.Durable && len(given.Tables) == 0 {
		return s, given, &Error{KindQuestion, "it reads no file and no table, so there is nothing that peers could go on with"}
	}
	if size < cmp.Or(q.ShareFrom, defaultShareFrom) && !q.Durable {
		s.Alone = "the files are small"
		return s, given, nil
	}
	functions, own := modules(q.Functions)
	if own != "" && q.Durable {
		return s, given, &Error{KindQuestion, "other peers cannot go on with it, since only this program has the function " + own}
	}
	if own != "" {
		s.Alone = "only this program has the function " + own
		return s, given, nil
	}
	if err := q.makeUniform(ctx, given.Tables); err != nil {
		return s, given, err
	}
	ask := given
	ask.Divide, ask.Whole = true, q.Durable
	if q.Known == nil && len(functions) == 0 { // no shuffle with a cache: a cached result must depend only on its own files
		ask.Move = cmp.Or(q.MoveFrom, defaultMoveFrom)
	}
	partitioned := ask.findPartitioned()
	var d planSet
	err = c.call(ctx, ask, &d)
	s.planned, s.used = true, !d.Next
	if err == nil && q.Durable && d.Plan == nil && d.Moved == nil && d.Alike == nil {
		err = &Error{KindQuestion, "peers cannot keep its answer: " + d.Why}
	}
	if err != nil && q.Durable {
		return s, given, err
	}
	if err != nil {
		s.Alone = "the engine found no plan: " + err.Error() // the query itself may still have an answer
		return s, given, context.Cause(ctx)
	}
	engine = d.inZone(q.TimeZone, engine)
	if d.Alike != nil {
		rows, err := q.shareCopartitioned(ctx, engine, folder, &s, given, d.Alike, partitioned)
		if err == nil && s.Parts > 0 {
			return s, inputs{Tables: []input{{Name: "parts", Files: rows}}, Out: given.Out}, nil
		}
		if ctx.Err() != nil {
			return s, given, context.Cause(ctx)
		}
		if err != nil && q.Durable {
			return s, given, err
		}
		s = Shared{Bytes: s.Bytes, planned: true, used: s.used} // another plan may do
	}
	if d.Moved != nil {
		rows, err := q.shareShuffled(ctx, engine, folder, &s, given, d.Moved)
		if err == nil && (q.explain || len(rows) > 0) {
			return s, inputs{Tables: []input{{Name: "parts", Files: rows}}, Out: given.Out}, nil
		}
		if ctx.Err() != nil {
			return s, given, context.Cause(ctx)
		}
		if q.Durable {
			return s, given, cmp.Or(err, errors.New("no partition of the query has an answer"))
		}
		s = Shared{Bytes: s.Bytes, planned: true, used: s.used, Unmoved: fmt.Sprint(err)} // the peers may be able to follow the other plan
	}
	switch {
	case d.Plan == nil:
		s.Alone = d.Why
	case q.Durable:
	case of[d.Plan.Table] < size/2:
		s.Alone = "no table has most of the bytes, and each task would read all others whole"
	case d.Plan.Most == 1:
		s.Alone = "each task would read much of the other tables"
	}
	if s.Alone != "" {
		return s, given, nil
	}
	return q.shareCut(ctx, engine, folder, s, given, d.Plan)
}

// sizes returns how many bytes the files of each table have, and all together.
func sizes(tables []input) (of map[string]int64, all int64, err error) {
	of = make(map[string]int64)
	for _, t := range tables {
		for _, name := range t.Files {
			info, err := os.Stat(name)
			if err != nil {
				return nil, 0, err
			}
			of[t.Name] += info.Size()
			all += info.Size()
		}
	}
	return of, all, nil
}

// shareCut is share for a plan that splits one table.
func (q Question) shareCut(ctx context.Context, engine, folder string, s Shared, given inputs, plan *Plan) (Shared, inputs, error) {
	s.Table, s.Part, s.Join = plan.Table, plan.Part, plan.Join
	parts, known, others, err := q.cut(ctx, engine, folder, &s, given)
	if err != nil {
		return s, given, err
	}
	parts.Groups = gather(parts.Cut, s.Bytes)
	if plan.Most > 0 && len(parts.Groups) > plan.Most {
		parts.Groups = groups(len(parts.Cut), plan.Most)
	}
	if len(parts.Cut) < 2 && q.Known == nil && !q.Durable {
		s.Alone = "its largest table has one part"
		return s, given, nil
	}
	if q.explain {
		s.Parts = len(parts.Groups)
		return s, given, nil
	}
	var rows []string
	if q.Known != nil {
		parts.Groups = nil
		rows, err = q.askCached(ctx, parts, known, others)
	} else {
		rows, err = q.Peers(ctx, parts)
	}
	if ctx.Err() != nil {
		return s, given, context.Cause(ctx)
	}
	if err != nil && q.Durable {
		return s, given, err
	}
	if err != nil {
		// A part may fail where the query would not, for instance at a row that a limit leaves out.
		s.Alone = "a part failed: " + err.Error()
		return s, given, nil
	}
	s.Parts = len(rows)
	return s, inputs{Tables: []input{{Name: "parts", Files: rows}}, Out: given.Out}, nil
}

// pieceBytes returns the size of a piece for a query that reads all bytes.
func pieceBytes(all int64) int64 { return min(max(all/targetParts, minPartBytes), maxPartBytes) }

// A task gets taskBytes at least, unless there would be only one. It starts an engine, and reads the other tables anew.
const taskBytes = 64 << 20

// maxTaskPieces is how many pieces a task gets at most: its input names them all.
const maxTaskPieces = 256

// gather returns how many pieces each task gets. all is how many bytes the query reads.
func gather(pieces []*io.SectionReader, all int64) (groups []int) {
	cut := int64(0)
	for _, p := range pieces {
		cut += p.Size()
	}
	size := min(max(pieceBytes(all), taskBytes), cut/2)
	for i, held, from := 0, int64(0), 0; i < len(pieces); i++ {
		held += pieces[i].Size()
		if held+pieces[i].Size()/2 >= size || i+1-from == maxTaskPieces || i == len(pieces)-1 {
			groups, held, from = append(groups, i+1-from), 0, i+1
		}
	}
	return groups
}

// groups spreads pieces evenly over tasks, and returns how many each gets.
func groups(pieces, tasks int) []int {
	sizes := make([]int, tasks)
	for i := range sizes {
		sizes[i] = pieces*(i+1)/tasks - pieces*i/tasks
	}
	return sizes
}

// cut slices the split table into pieces. With q.Known it also returns content IDs of each piece, and of the broadcast tables.
func (q Question) cut(ctx context.Context, engine, folder string, s *Shared, given inputs) (parts Parts, known []piece, others []string, err error) {
	parts = Parts{Engine: engine, SQL: s.Part, Table: s.Table, Whole: make(map[string][]*io.SectionReader), Folder: folder, Durable: q.Durable, Join: s.Join}
	parts.Functions, _ = modules(q.Functions)
	for _, t := range given.Tables {
		cut := int64(math.MaxInt64)
		if t.Name == s.Table {
			cut = pieceBytes(s.Bytes)
		}
		if q.Known != nil {
			cut = minPartBytes // pieces must not change because another file does
		}
		for file := range t.Files {
			pieces, err := q.slices(t, file, cut)
			if err != nil {
				return parts, nil, nil, err
			}
			if q.Known != nil {
				id, err := q.identify(ctx, t, file)
				if err != nil {
					return parts, nil, nil, err
				}
				for i, p := range pieces {
					if t.Name == s.Table {
						known = append(known, piece{p, fmt.Sprint(id, " ", i)})
					} else {
						others = append(others, t.Name, id)
					}
				}
			}
			if t.Name == s.Table {
				parts.Cut = append(parts.Cut, pieces...)
			} else {
				parts.Whole[t.Name] = append(parts.Whole[t.Name], pieces...)
			}
		}
	}
	return parts, known, others, nil
}
