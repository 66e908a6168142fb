// Package live runs an SQL query on each window of a table that grows.
//
// [Parse] reads a query such as
//
//	select page, count(*) from clicks group by page, window(1 minute)
//
// and says which table it follows, which windows it has (package window decides when they are complete), and which files it joins.
// [Question.Answer] then asks the engine of package sql. Each window is asked by itself: `limit 10` gives ten rows for each.
// If the query groups its rows by the window, several are asked in one pass. window(...) stands for the start of the window, which the table has as column window_start.
//
// # Types
//
// The events of windows go to package sql as a file of JSON Lines, so package tabular gives the columns their types, as for the whole table.
// A window has only some values of a column, however. So [Columns] keeps a few examples of each, which are read with every window and
// are in none. Columns that the query does not name are passed over.
//
// One sender with "n/a" for a number must not stop the query. If the first values of a column have a type and the query would fail on a
// word among them, then the column takes only values of that kind, and [Columns.Take] keeps other events apart. Any other doubt fails
// the window: see [Failure].
//
// The package keeps nothing and starts no goroutine. The engine runs as a child process while it answers.
package live
