// Command peer-sql answers one query in SQL, for `peer sql`, which starts it. DuckDB is the engine.
//
// It is a program and a module of its own, since DuckDB needs a C++ compiler, and peer does not. It gets one folder and a
// list of files that it may read. It has no network, and ends when its standard input does.
//
// Both sides write one JSON document a line. peer begins:
//
//	{"sql": "select ...", "folder": "/tmp/x", "memory": 1073741824}
//
// It may add "time_zone", an IANA name. An answer with "zones": true says that the engine follows it.
//
// The answer tells what the query needs. Files are names in single quotes. The columns that it works with are listed,
// or all is set:
//
//	{"engine": "1.5.6", "files": ["sales/*.csv"], "columns": ["amount"], "all": false}
//
// The field "usage" of that answer tells how the query uses each column, and which columns of files pass into its result. uses.go finds
// that in the syntax tree:
//
//	{"uses": [{"table": "sales/*.csv", "column": "amount", "way": "value"}], "result": [{"name": "total"}]}
//
// peer may send another text of the query then, and gets what that needs. At last it says where the files are, as Parquet, and
// where the rows shall go:
//
//	{"tables": [{"name": "sales/*.csv", "files": ["/home/ada/.cache/chorus/1.parquet"]}], "out": "rows.csv", "threads": 2}
//
// The ending of that name says how the rows are written: .csv, .jsonl, .parquet, .cells for CSV without a header in which each
// value stands in quotes and a missing one is NULL without them, or .rows for .jsonl with times as in RFC 3339. save.go
// converts the values that DuckDB would change in these formats.
//
// The answer has the columns and the number of rows, which are in the folder then. Instead of either answer there may
// be {"error": "...", "kind": "refused"}, where kind is "question", "refused", "memory", "disk", "function", "zone" or "internal".
//
// # Columns from paths
//
// A table may come with "paths": a Parquet file that has a row for each of its files, with the values of folders such as year=2024, and
// with the name of the file. Before the last step peer then sends the tables with "bind": true. The answer says which of these columns the query
// gets, and may have a text of the query in which * leaves out the name of the file:
//
//	{"folders": true, "filename": true, "sql": "SELECT * EXCLUDE (filename) FROM ..."}
//
// # Files of earlier types
//
// A table of events may have files that were written before it got a column or a wider type. Then it comes with its "columns", and with "runs"
// that say how many files in a row are alike, and which columns have values there: [{"files": 60, "filled": {"n": true}}, ...].
//
// # Functions
//
// The first document may have the names of functions that peer runs: {"functions": ["words"], ...}. DuckDB calls them like its own. While peer
// waits for an answer, it then gets calls, several at a time, and answers them in any order. So many bytes follow each line:
//
//	{"call": 1, "function": "words", "bytes": 4}
//	{"call": 1, "bytes": 12}
//
// These are the input and the output of a module, with the roles 'M' and 'R' of package compute/wasm/batch. In place of the output there may be an
// "error". functions.go has their types in SQL. For threads and division they are as the functions of allowed.go, except that a plan has none in
// join.
//
// # Threads
//
// The same query to the same files has the same answer each time, however many processors there are. "threads" is how many
// threads may answer it. They do if these things hold, which threads.go checks, and else one does:
//
//   - The query has only functions and forms of the lists in allowed.go, and none of them takes rows in their order.
//   - No sum or average is one of DOUBLE, and no group, min or max is of a type whose equal values may look different.
//   - A limit stands at the end of the query, and not in a subquery.
//   - The query reads one table row by row, whose order DuckDB keeps, or it has groups, distinct rows or `order by`. These are
//     ordered by all columns of the answer, after what the query is ordered by.
//
// # Division
//
// With "divide": true and no "out" the last answer says how several tasks can answer the query together, or why not:
//
//	{"plan": {"table": "sales/*.csv", "part": "select ...", "join": "select ... from 'parts'", "most": 0}, "why": "", "next": true}
//	{"plan": null, "why": "a window needs all rows", "next": true}
//
// "next" says that peer may go on: with the text of join, to get what that needs, or at once with "tables" and "out" for the query
// itself. The files of join are in the folder.
//
// Each task gets some files of the one table, and the other tables whole. It answers part, as Parquet. join is a query
// to the table 'parts', whose files are the answers of the tasks, in the order of what they read. If there are other tables,
// then more than "most" tasks take longer to read these again than they save.
//
// With "whole": true beside "divide" a query that cannot be divided has a plan with one part, which answers all of it.
//
// With "move": N beside "divide" a table of N bytes is too large to go to all tasks. If there are two of them, the answer may also
// have a plan whose rows move:
//
//	{"plan": ..., "moved": {"table": "sales.csv", "part": "select ...", "join": "select ... from 'parts'", "most": 0, "moves": [
//		{"table": "sales.csv", "rows": "select hash(id), id, price from 'sales.csv'", "columns": [{"name": "id", "type": "BIGINT"}, ...]},
//		{"table": "items.csv", "rows": "select hash(sale), sale, name from 'items.csv'", "columns": ...}]}}
//
// First tasks ask rows of some files of a table each, with "split": P and a folder for "out", which then has the rows of each
// partition without the hash. Second tasks get a partition of these tables and the others whole, and answer part. A table that has no rows
// in a partition comes without files, and with its columns. If a move has "spread": true, then several tasks may get some of that
// table's rows of a partition each, together with all rows that the other tables have there.
//
// A table may come with "key", the column by which its rows are divided into parts: see partitioned.go. If such columns join the tables of the
// query, or it groups by one, then the answer may also have a plan in "alike" that needs no first step. Each task gets the same parts of the
// tables in its list "alike". With "split": P and "by", a column, peer-sql divides the rows of a query into such parts.
//
// The answer of join is that of the query: the same columns, and the same rows in the same order. Without `order by` the rows
// of one table keep their order. Groups, distinct rows and rows that `order by` leaves equal are ordered by all their columns, both in a
// plan and in the whole query: see ties.go. A request without "threads" is a part, and runs as it is written.
//
// These are the rules:
//
//   - The table that is cut has half of all bytes or more. The query reads it once, and its rows can be cut where it stands.
//     That is so in inner joins, and at the side of a left or right join whose rows all stay. It is not so in a subquery that is
//     part of an expression.
//   - count, count_if, sum, min, max, avg, bool_and and bool_or are combined, and `distinct` ones of one expression. Sums and
//     averages of DOUBLE are not, since their last digits depend on the order of the rows. any_value, first and last are combined
//     where only one table is read.
//   - Window functions run over groups, not over rows. Their order has to leave nothing open where that matters.
//   - A derived table or common table expression with groups, limits or distinct rows is combined first. What is around it then
//     runs once, and may read no other table.
//   - now(), current_date and their kin are one moment in all parts, when the plan was made.
//   - allowed.go lists all functions and forms that a query may have. All else has no plan.
//
// If rows move, these are added:
//
//   - Each table that moves has one column as its key. Its rows go by the hash of that, cast to a type that all keys have in
//     common: whole numbers, decimals of one scale, or the same type. So 1 and 1.0, whose hashes differ, are no keys of one plan.
//   - An inner join demands that the keys are equal, in its own condition or in `where`. An outer join does so in its own
//     condition. Rows without a key are in one partition, and stay there if their side stays.
//   - A subquery in `where` may read such a table if it compares its key with that of the row around it, or if it is `key in
//     (select key ...)` and has to be true. Equalities within it say nothing about the tables around it.
//   - A derived table may have groups if the key is among what they are made by. So may the query, and then its groups are not combined,
//     which median and quantiles need.
//
// Before a plan is given, DuckDB has read both of its texts as what they were meant to say, and has bound them to the
// same columns as the query.
package main
