// Package query runs SQL on the tables of a ring, for the command line, the HTTP API and the page. It has what these share:
// the codes of errors, `show tables`, and the checks before a stream starts.
//
// A [Runner] answers callers who are not the owner of the machine:
//
//	r := query.NewRunner(cl, query.Config{})
//	a, err := r.Ask(ctx, query.Request{SQL: "select count(*) from clicks", Format: "jsonl"})
//	defer a.Close() // the rows are in a.File until then
//
// Such a query names no file of the host. It is refused before a name is looked up, so its error does not tell which files
// exist. The engine runs in a process of its own, which may use only the query's folder and the copies of its tables. Time,
// memory, disk and the number of queries are bounded, and a query ends with its context. The copies of tables stay for later
// queries, as far as they have room: see copies.go.
//
// The engine writes all rows to a file before the caller gets the first. So a query fails as a whole, its length is known in
// advance, and a slow reader keeps no engine alive.
//
// A Runner may be used from any goroutine.
package query
