// Command peer-sql runs one SQL query on DuckDB. `peer sql` starts it.
//
// It is a separate program and module, because DuckDB needs a C++ compiler and peer does not. It may use one folder and read the files that
// peer lists. It has no network, and exits when its standard input is closed.
//
// # Protocol
//
// Each side writes one JSON document per line. peer sends the query first:
//
//	{"sql": "select ...", "folder": "/tmp/x", "memory": 1073741824}
//
// It may add "time_zone", an IANA name. A reply with "zones": true confirms that the engine supports it.
//
// peer-sql replies with what the query needs. "files" are the names in single quotes. "columns" are the columns that the query works with,
// unless "all" is set:
//
//	{"engine": "1.5.6", "files": ["sales/*.csv"], "columns": ["amount"], "all": false}
//
// The field "usage" of that reply is the column lineage (uses.go): how the query uses each column, and which columns reach its result.
//
//	{"uses": [{"table": "sales/*.csv", "column": "amount", "way": "value"}], "result": [{"name": "total"}]}
//
// peer may now send a rewritten query, and gets another such reply. Finally it names the Parquet files of each table, and the output file:
//
//	{"tables": [{"name": "sales/*.csv", "files": ["/home/ada/.cache/chorus/1.parquet"]}], "out": "rows.csv", "threads": 2}
//
// The extension selects the format: .csv, .jsonl, .parquet, .cells or .rows. A .cells file is CSV without a header, with each value quoted and
// an unquoted NULL for a missing one. A .rows file is JSON Lines with RFC 3339 times. save.go converts the values that DuckDB would change in
// these formats.
//
// peer-sql writes the rows into the folder, and replies with their columns and their number. Any reply may instead be an error such as
// {"error": "...", "kind": "refused"}. The kinds are "question" (an invalid query), "refused", "memory", "disk", "function", "zone" and "internal".
//
// # Columns from paths
//
// A table may come with "paths": a Parquet file with one row for each file of the table. The row holds the values of folders such as
// year=2024, and the file's name. Before the last step peer then sends the tables with "bind": true. The reply says which of these columns the
// query gets. It may include a rewritten query whose * excludes the file's name:
//
//	{"folders": true, "filename": true, "sql": "SELECT * EXCLUDE (filename) FROM ..."}
//
// # Schema evolution
//
// A table of events may have files that were written before it gained a column or a wider type. Such a table comes with its "columns" and with
// "runs". A run counts consecutive files of one schema, and lists the columns that have values in them: [{"files": 60, "filled": {"n": true}}, ...].
//
// # User-defined functions
//
// The first document may name functions that peer runs: {"functions": ["words"], ...}. DuckDB calls them like its own. While peer waits for a
// reply it receives calls, several at a time, and may answer them in any order. Each line is followed by "bytes" bytes:
//
//	{"call": 1, "function": "words", "bytes": 4}
//	{"call": 1, "bytes": 12}
//
// These bytes are a module's input and output, in the roles 'M' and 'R' of package compute/wasm/batch. An "error" may replace the output.
// functions.go has the SQL types. The planner treats these functions like the scalar functions of allowed.go, but keeps them out of the final query.
//
// # Threads
//
// The same query over the same files always has the same result, on any number of processors. "threads" is the most threads that it may use. It
// uses several only if all of the following hold (threads.go):
//
//   - The query uses only the functions and syntax of allowed.go, and none of them depends on the order of rows.
//   - No sum or average is over DOUBLE. No group key, min or max has a type whose equal values may print differently.
//   - Only the outermost query has a limit.
//   - The query scans one table, whose order DuckDB keeps, or it has groups, distinct rows or `order by`. In the second case all result
//     columns are appended to its sort keys.
//
// # Distributed plans
//
// With "divide": true and no "out", the reply is a plan by which several tasks run the query together, or the reason why there is none:
//
//	{"plan": {"table": "sales/*.csv", "part": "select ...", "join": "select ... from 'parts'", "most": 0}, "why": "", "next": true}
//	{"plan": null, "why": "a window needs all rows", "next": true}
//
// "table" is the split table: each task gets some of its files. The other tables are broadcast: each task gets them whole. Each task runs the
// partial query, "part", and writes Parquet. The final query, "join", reads these files as the table 'parts', in the order of the tasks' inputs.
// More than "most" tasks would spend longer on the broadcast tables than they save.
//
// "next" means that peer may continue. It sends either the final query, whose files must be in the folder, or "tables" and "out" for the
// original query.
//
// With "whole": true, a query that cannot be distributed gets a plan in which a single task runs all of it.
//
// The final query has the same result as the original: the same columns, and the same rows in the same order. Without `order by`, the rows of
// one table keep their order. Groups, distinct rows and ties of `order by` are sorted by all their columns, with or without a plan (ties.go). A
// request without "threads" is a partial query, and runs as it is written.
//
// A plan follows these rules:
//
//   - The split table holds at least half of all bytes, and the query reads it once. It may be in an inner join, or on the preserved side
//     of a left or right join. It may not be in a subquery within an expression.
//   - count, count_if, sum, min, max, avg, bool_and and bool_or are computed from partial aggregates. So are `distinct` aggregates of one
//     expression. Sums and averages of DOUBLE are not, because their last digits depend on the order of rows. any_value, first and last are
//     distributed only if the query reads a single table.
//   - Window functions may run over groups, but not over rows. Those that depend on position need a total order.
//   - A derived table or common table expression with groups, a limit or distinct rows is computed first. The enclosing query then runs once,
//     and may read no other table.
//   - now(), current_date and the like are replaced by the time at which the plan was made.
//   - The query uses only the functions and syntax of allowed.go.
//
// Before peer-sql returns a plan, it checks that both queries parse back to the intended trees, and that the result has the original's schema.
//
// # Shuffles
//
// With "move": N, a table of N bytes or more is too large to broadcast. If there are two such tables, the reply may also have a shuffle plan:
//
//	{"plan": ..., "moved": {"table": "sales.csv", "part": "select ...", "join": "select ... from 'parts'", "most": 0, "moves": [
//		{"table": "sales.csv", "rows": "select hash(id), id, price from 'sales.csv'", "columns": [{"name": "id", "type": "BIGINT"}, ...]},
//		{"table": "items.csv", "rows": "select hash(sale), sale, name from 'items.csv'", "columns": ...}]}}
//
// Each map task runs "rows" on some files of a table, with "split": P and a folder as "out". The folder receives the rows of P partitions, without
// the hash. Each reduce task runs the partial query on one partition of these tables and on the broadcast tables. A table without rows in a
// partition comes with its columns and no files. "spread": true allows a skewed partition to go to several tasks. Each of them gets some of that
// table's rows, and all of the other tables' rows in the partition.
//
// A shuffle plan also follows these rules:
//
//   - Each shuffled table has one key column. Its hash is taken after a cast to a type that all keys share: an integer, a decimal of one
//     scale, or their own type. So 1 and 1.0, whose hashes differ, cannot be keys of one plan.
//   - An inner join must equate the keys, in its condition or in `where`. An outer join must do so in its condition. Rows with a null key
//     share one partition, and are kept if their side is preserved.
//   - A subquery in `where` may read a shuffled table if it is correlated on the key, or if it is `key in (select key ...)` and must be true.
//     Equalities inside a subquery imply nothing for the enclosing query.
//   - A derived table may have groups if the key is among its group keys. So may the query itself. Its groups then need no final
//     aggregation, which allows median and quantiles.
//
// # Partitioned tables
//
// A table may come with "key", the column by which it is partitioned (partitioned.go). If the query joins on such columns or groups by one, the
// reply may also have a plan in "alike". That plan needs no shuffle: each task gets the same partitions of the co-partitioned tables, which the
// plan lists in its own field "alike". To write a partitioned table, peer sends "split": P and the column in "by".
package main
