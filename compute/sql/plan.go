package sql

import "context"

// Plan is how a query is divided among several tasks. Its texts are queries of their own. It serves once, since it has the
// date and time at which it was made in the place of now() and its kin.
type Plan struct {
	// Table is the name in the query whose Parquet files are shared out. Each task gets some of them, in their order,
	// and all files of the other tables. It has at least half of the bytes that the query reads.
	Table string `json:"table"`
	// Part is what each task answers, as Parquet.
	Part string `json:"part"`
	// Join has the answer to the query. It reads one table, 'parts', whose files are the answers of the tasks in the order of
	// the files that these got. There has to be at least one.
	Join string `json:"join"`
	// Most is how many tasks pay, since each reads the other tables whole. 0 means any number.
	Most int `json:"most"`
}

// Divide returns how a query is divided, or why it cannot be, so that Ask has to answer it. Question.Out and
// Question.Peers have no meaning here.
//
// A part may fail where the query would not, for example at a cell that the query does not come to because of its
// `limit`. Then Ask knows the answer.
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

// planSet is the engine's answer to a query that shall be divided.
type planSet struct {
	Plan *Plan  `json:"plan"`
	Why  string `json:"why"`
	// Moved is a plan for two large tables or more.
	Moved *MovedPlan `json:"moved"`
	// Alike is a plan for tables whose rows are divided already.
	Alike *copartitionedPlan `json:"alike"`
	// Next says that the engine takes a query afterwards.
	Next bool `json:"next"`
}
