// Package durable keeps jobs going when the peer that owns them goes away.
//
// It owns the records of durable jobs, the jobs that this peer works at, and the checks by which
// peers notice that an owner is gone. When a job may be claimed, and what its register says next, is
// decided by compute.Durable. The tasks run in the scheduler of package job.
//
// # Records
//
// All that a durable job consists of is in the store for a week:
//
//	register _job/ID            the ledger: who owns the job, and which batches of results count
//	_job/ID/spec                the code, the limits, the submitter
//	_job/ID/in/0, in/1 ...      the inputs
//	_job/ID/out/EPOCH.NUMBER    a batch of results
//	_job/ID/deaths/EPOCH        which tasks may have ended their peers
//
// The register names the results that count, and does not hold them. The owner first stores a batch
// under a name that only one owner in one epoch uses. Then it commits the batch by a small
// compare-and-swap of the register. If another peer has taken the job over meanwhile, the swap fails.
// The ledger does not list that batch, so nobody reads it, and nothing has to be undone.
//
// # The owner
//
// The peer where a job is submitted is its first owner. It gives the tasks that have no result yet to
// its scheduler, as an ordinary job, which is called the run here. Other peers steal tasks from the
// run as from any job.
//
// A task may end its peer, and so the owner. The scheduler counts such deaths (see package compute),
// and the owner stores them for the next one. It stores a suspect's run at its own peer before that
// begins. The record is not in the register, so owners of earlier releases pass it over. The jobs
// that a Leader submits with its context are on the same record. Each death names the life of its
// peer, so the next owner takes it back if that peer was only deposed.
//
// # Led jobs
//
// The owner of a led job does its work itself, by a [Leader], which may start ordinary jobs for it: MapReduce does. It
// is no task of the scheduler, since that would take the place of a worker while it waits for others. With one worker in
// the ring, nothing would go on. So the owner of the work is that of the register as well, and the epoch tells the
// records of a new owner from those of the one before it.
//
// # The keepers
//
// The voters of the register are the job's keepers. They detect that an owner has failed:
//
//  1. Each keeper asks the owner twice a second whether it works at the job.
//  2. After two misses the first keeper wants to take the job over. Each further keeper waits for
//     two misses more, so that they do not compete.
//  3. Before that, the keeper asks the other keepers whether they hear the owner. If one does, only
//     the connection from here is broken.
//  4. The keeper claims the job by a swap of the register. That begins a new epoch. It then runs the
//     tasks that have no result.
//
// A wrong suspicion costs work, never results. If several owners in a row committed nothing, keepers
// probably disagree about who is there. They then wait longer each time, until one of them gets
// results committed.
//
// A peer that lists a job but is not one of its keepers reads the register every two seconds. So a
// job stays listed where it was submitted, and an owner hears that it was replaced.
//
// All methods may be called from any goroutine. Each job that this peer owns has a goroutine.
package durable
