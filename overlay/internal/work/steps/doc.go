// Package steps runs two-step jobs (MapReduce and distributed SQL) on the tasks of package job and the files of package blocks.
//
//	inputs ──► map tasks ──► one block each, sorted, in parts ──► reduce tasks ──► one block each ──► rows
//
// The peer that receives the request owns the run: it splits the inputs, submits a job for each step, and reads the rows. A map task is an
// ordinary task, with leases, stealing and backups. Its output names the block that it wrote, and has the block's index. A part is one hash
// partition of the keys. All map tasks end before the first reduce task begins, which then reads its part of each block.
//
// # Deterministic results
//
// The splitting of the inputs and the number of parts depend only on the size of the inputs. A fixed hash assigns each key to a part. A key's
// values arrive in the order of the inputs, and the rows of all parts are merged by key. So the rows and their order are the same as on
// one machine.
//
// # SQL queries
//
// Package compute/sql plans a query. QueryFunc runs its partial query in map tasks, without a reduce step. ShuffleFunc has both steps: map
// tasks partition files by the join key, and each reduce task runs the partial query on one partition. A peer that runs as the same user on the
// machine of the files reads them in place (package compute/tabular). Other peers copy them. The caller runs the final query over the tasks'
// rows. A durable run keeps that final query in the input of its job.
//
// # Which blocks count
//
// The scheduler accepts the result of one attempt at each task. Only the block that this result names is read, from the peer that ran the
// attempt. A block's name is derived from the hash of its records, so different records have a different name.
//
// # Failures
//
// A reduce task that cannot read a block reports the block's map task instead of failing. The owner reruns those map tasks, and then the missing
// reduce tasks. If a map task produces different records the second time, the reduce tasks that read the first ones are rerun too. If that
// changes rows after some were returned, the run fails and reports that a function is not deterministic.
//
// If the owner dies, the run ends with it, unless it is durable.
//
// # Durable runs
//
// A durable run is a durable job that its owner leads (see package durable). The state that another owner needs is stored in the ring beside
// the job's records, and expires with them:
//
//	_job/ID/run/...            the functions, and the inputs with their versions
//	_job/ID/file/N/...         copies of files that only the caller can read; the owner serves them to tasks
//	_job/ID/head/EPOCH         the journal's head, as the owner of that epoch saved it; it lists the files below
//	_job/ID/blocks/EPOCH.N/... journal entries: blocks, and the peers that hold them
//	_job/ID/rows/EPOCH/...     the rows
//
// The owner saves new entries once a second. The next owner starts from the latest saved head, and tells the holders of blocks that it owns the
// run. It then runs the tasks whose blocks are unknown or lost. Each owner writes only under its own epoch, so a replaced owner that does not
// know it yet can do no harm. The job's output names the valid rows. When the job has ended, only these rows stay.
package steps
