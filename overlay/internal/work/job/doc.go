// Package job runs jobs: it connects the scheduler core (package compute) to the network, the store
// and the workers.
//
// It owns the goroutine of the scheduler, the inputs of jobs that were submitted here, the copies of
// WebAssembly modules, and what a module may do with the store. Which peer steals from which, and
// which attempt at a task counts, is decided by package compute. Code runs in compute/worker and
// compute/wasm. Package durable keeps jobs going whose owner is gone; what people see of them is
// here.
//
// # A job
//
// The peer that is asked owns the job: it keeps the state, and the job ends with it, unless the job is
// durable. Idle peers steal tasks from the owner. If no peer has the job's function, the job waits
// until one does.
//
// The inputs of a job stay with its owner. If they have more than 8 MiB, they are in a file, each
// distinct input once. The file has no name, so nothing is left of it when the process ends. An input
// is read when its task is given away or starts here. So a thief gets an ordinary task, and peers of
// all releases can take part.
//
// # Runs
//
// A plan of package steps runs as a job for each step. People see one job in their place, a [Run]: lists
// leave the steps out, and its tasks are theirs, one job after another.
//
// # Logs
//
// The log of a task that has ended is part of its result. That of a task that runs is at the peer that runs it, and travels only when
// somebody reads it: the job's owner then asks the peers that have its tasks. The reader's cursor says how many ended tasks it has seen,
// and how much of each log that was still growing. So no peer keeps anything for a reader, and following a durable job goes on at its
// next owner.
//
// # Modules
//
// A WebAssembly module is kept in the ring under its SHA-256, as the records "_code/HASH/0",
// "_code/HASH/1" and so on. Anybody can check the bytes against the name, so it does not matter who
// stored them. A peer fetches a module once, and keeps up to 256 MiB of modules in its home.
//
// A module may read and write keys of the one namespace that was granted to its job. The peer that
// runs it checks each key. Namespaces of the system and owned namespaces cannot be granted: this
// peer would sign what a stranger's code writes there.
//
// All methods may be called from any goroutine.
package job
