// Package tabular reads files as people save them, and proves what their columns are.
//
// [Open] takes one file, or several with the same columns: CSV, JSON Lines, lines of text or Parquet, plain or
// compressed by gzip or zstd. It finds the encoding, the separator, the line of the header and a type for each column.
// [Table.Write] then makes typed Parquet of it, for an engine that answers queries.
//
// Nothing is guessed. A type counts if every cell of the column has it, over all rows of all files. A file that reads in
// two ways, or has a row that does not fit, is an [Error] that names line, cell and the option that settles it. A column
// that is nearly all numbers or dates, or whose numbers or dates read both ways, has a doubt ([Column.Doubt]): others may be used.
// A column that only looks like numbers, dates or times is text, and must not be used by value ([Column.Unread]).
//
// Each file settles its own decimal sign and order of dates. Where cells may be text or values, such as "1.10" in JSON, the query's
// use of the column decides ([Options.Use]). [Options.Types] overrule all this.
//
// A text is cut into blocks that end with a row, so that several processors work on it and memory stays bounded whatever
// the size of the file. A file is read up to the size that it had when it was opened, so a program may go on appending to it.
//
// If a CSV file may have rows of totals, one more pass adds up its columns to find them: see [Options.Totals].
//
// Parquet files of one table may differ in their columns. [Table.Write] replaces those that do by copies with the columns of the table,
// or refuses a column whose values would change.
//
// The package reads files and starts goroutines that end before its functions return. It opens no connection.
package tabular
