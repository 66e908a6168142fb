// Package sql asks queries of files in SQL.
//
// [Ask] reads the files that a query names by package tabular, and has the program peer-sql answer it, which contains
// DuckDB. That runs as a child process: it may read what the query names, write to one folder, has no network, and
// a bound on its memory. It ends with the context, and with the process that started it. [Find] says where the program is.
//
// cmd/peer-sql/doc.go has the documents that the two processes exchange.
package sql
