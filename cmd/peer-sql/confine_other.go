//go:build !linux

package main

// confine does nothing on this system. Only DuckDB's settings restrict the query.
func confine(int64) error { return nil }
