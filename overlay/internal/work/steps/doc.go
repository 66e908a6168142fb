// Package steps runs jobs of two steps, as MapReduce has them, over the tasks of package job and the files of
// package blocks.
//
//	inputs ──► map tasks ──► one block each, sorted, in parts ──► reduce tasks ──► one block each ──► rows
//
// The peer that is asked owns the run: it cuts the inputs, submits a job for each step, and reads the rows. A
// map task is an ordinary task, with leases, stealing and backups. Its output names the block that it wrote and says
// what is in it. All map tasks end before the first reduce task begins, which then reads its part of each block.
//
// # The same answer everywhere
//
// How inputs are cut, and how many parts there are, follows from the size of the inputs alone. A key is in one part
// by a fixed hash, its values come in the order of the inputs, and the rows of all parts are merged by key. So the
// rows and their order are those of one machine.
//
// # SQL queries
//
// Package compute/sql divides a query, and peers run its parts as map tasks without a second step, by QueryFunc. If rows have to
// move by the key that joins them, ShuffleFunc has both steps: map tasks split files, and reduce tasks answer the query for
// a partition. A peer of the same user on the machine of the files reads them in place, by package compute/tabular, and others copy them.
// Whoever asked brings the rows of the parts together. For that a durable run keeps the last query, in the input of its job.
//
// # Which blocks count
//
// The scheduler takes the result of one attempt at each task. Only the block that this result names is read, at the
// peer that ran this attempt. A block's name is made of the hash of its records, so a block with other records has
// another name.
//
// # Peers die
//
// A reduce task that cannot read a block says whose block that is, instead of failing. The owner has those map tasks
// run again, and then the reduce tasks that are missing. If a map task gives other records the second time,
// reduce tasks that read the first ones run again as well. If rows were handed out already that would now be others,
// the run fails, and says that a function is not the same each time.
//
// If the owner dies, the run ends with it, unless it is durable.
//
// # Durable runs
//
// A durable run is a durable job that its owner leads (see package durable): the owner starts the steps and reads the
// rows as above. What another owner needs lies in the ring, beside the records of the job, and expires with them:
//
//	_job/ID/run/...            the functions and the inputs with their versions
//	_job/ID/file/N/...         copies of the files, which only the caller can read; the owner serves them to tasks
//	_job/ID/head/EPOCH         which blocks count, as the owner of an epoch has saved it: the names of the next
//	_job/ID/blocks/EPOCH.N/... some blocks, and the peers that have them
//	_job/ID/rows/EPOCH/...     the rows
//
// The owner saves new blocks each second. The next owner begins with the latest head before its epoch, tells the holders
// of blocks that the run is its own, and runs the tasks whose blocks it does not know or find. Each owner writes under its
// own epoch alone, so one that was replaced and does not know it yet changes nothing. The output of the job names the
// rows that count. When the job has ended, only these stay.
package steps
