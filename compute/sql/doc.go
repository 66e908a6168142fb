// Package sql runs SQL queries over files.
//
// [Ask] reads the files that a query names with package tabular, and passes the query to the engine: the program peer-sql, which contains
// DuckDB. The engine is a child process with a memory limit and no network. It can read only the query's files, and write only to one folder.
// It exits when the context ends, or with the process that started it. [Find] locates the program.
//
// cmd/peer-sql/doc.go describes the protocol between the two processes, and how a query is distributed among peers.
package sql
