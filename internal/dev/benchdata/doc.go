// Command benchdata measures Chorus's datasets, MapReduce, SQL and sorting beside Spark, Dask, Ray, DuckDB, GNU sort and plain Go.
//
//	make bench-data DATAFLAGS='--python /opt/conda/bin/python'
//	go run . --rounds 5 --only pagerank,kmeans --systems chorus,spark
//	go run . --scale 0.1
//
// The workloads are:
//
//	cold        from the start of a system to the answer of one task (peers.go)
//	words       the words of Go's source tree are counted (words.go)
//	sql         12 million rows of Parquet are filtered, grouped and added (sales.go); it needs peer-sql
//	pagerank    20 rounds of PageRank, by joins (pagerank.go)
//	broadcast   the same, with the ranks sent to all tasks
//	kmeans      10 rounds over 500,000 points (kmeans.go)
//	sort        ten million lines are sorted in 256 MB (sort.go)
//
// Each system does a workload in a process of its own. The systems take turns, and the figures are medians over the rounds. A run fails
// unless all systems give the same answer. The system chorus-2 is two peers in two processes, each with half of the cores.
//
// The table has the time by the clock, and the processor time and peak memory of all processes of the system, which need Linux. Except in
// cold, the time to start a system does not count, nor that to load what the rounds of PageRank and k-means keep in memory. Below the table
// stands the COST, the "configuration that outperforms a single thread" (McSherry, Isard and Murray, HotOS 2015): the fewest cores with
// which Chorus is faster than one thread of Go that was written for the workload.
//
// Spark, Dask and Ray take part if the Python of --python has them; conda-forge has all three. Their programs are in the folder python.
// They listen on ports, so they run only where the programs unshare and ip can give each run a network of its own, with loopback alone.
// DuckDB takes minutes to compile, so it is built in only with the tag duckdb.
//
// This is a module of its own, so that the product carries none of these systems.
package main
