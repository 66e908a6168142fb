package sql

import "context"

// Plan says how a query is distributed among tasks. Use a plan only once: it has the time at which it was made in place of now() and the like.
type Plan struct {
	// Table is the split table. Each task gets some of its Parquet files, in order, and all files of the other tables. It holds at least half
	// of the bytes that the query reads.
	Table string `json:"table"`
	// Part is the partial query. Each task runs it, and writes Parquet.
	Part string `json:"part"`
	// Join is the final query. It reads one table, 'parts', whose files are the tasks' results in the order of their inputs. There must be at
	// least one file.
	Join string `json:"join"`
	// Most is how many tasks pay, since each reads the other tables whole. 0 means any number.
	Most int `json:"most"`
}

// Divide returns the distributed plan of a query. If there is none it returns the reason, and Ask has to run the query. It ignores
// Question.Out and Question.Peers.
//
// A task may fail where the whole query would not, for example on a cell that a `limit` would have skipped. Then use Ask.
func Divide(ctx context.Context, q Question) (_ *Plan, why string, err error) {
	var d planSet
	q.planSet = &d
	if err := q.takeZone(); err != nil {
		return nil, "", err
	}
	a, err := Ask(ctx, q)
	if err != nil {
		return nil, "", err
	}
	d.inZone(q.TimeZone, "")
	return d.Plan, d.Why, a.Close()
}

// planSet is the engine's reply to inputs.Divide.
type planSet struct {
	Plan *Plan  `json:"plan"`
	Why  string `json:"why"`
	// Moved is a shuffle plan, for two or more large tables.
	Moved *MovedPlan `json:"moved"`
	// Alike is a plan for co-partitioned tables.
	Alike *copartitionedPlan `json:"alike"`
	// Next says that the engine takes a query afterwards.
	Next bool `json:"next"`
}
