// Command benchdata measures Chorus's MapReduce and sorting beside plain Go, DuckDB, GNU sort and Apache Beam's Go SDK.
//
//	make bench-data
//	go run -tags beam . --rounds 5 --only words
//	go run . --scale 0.1
//
// There are three workloads: the words of Go's source tree are counted (words.go), ten million lines are sorted in 256 MB
// (sort.go), and PageRank runs for 20 iterations (pagerank.go). Each system does a workload in a process of its own, with
// GOMAXPROCS or its number of threads set. The systems take turns, and the figures are medians over the rounds. A run fails
// unless all systems give the same answer.
//
// The table has the time by the clock and the processor time, and the ratio of each to Chorus's with all cores. The time to
// start a peer or to open a database does not count. Below it stands the COST, the "configuration that outperforms a single
// thread" (McSherry, Isard and Murray, HotOS 2015): the fewest cores with which Chorus is faster than one thread of Go that
// was written for the workload.
//
// Beam and DuckDB take minutes to compile, so each is built in only with its tag, beam or duckdb. Beam runs on Prism, its
// local runner. It has no total order, so it does not sort. SQL queries are compared with DuckDB in cmd/peer-sql, which
// has the engine.
//
// This is a module of its own, so that the product carries none of these systems.
package main
