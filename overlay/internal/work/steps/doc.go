// Package steps runs plans: lists of steps, on the tasks of package job and the files of package blocks. MapReduce, the parts of SQL queries,
// lists of programs and datasets are all plans. The package knows bytes. What a step computes is its function's matter.
//
// The peer that is asked owns the run. It submits a job for each step, and people see all of them as one job (job.Run). A task is an
// ordinary task, with leases, stealing and backups. It writes one block, which has one or more parts, and its result names that block.
// It reads pieces of inputs, and blocks of earlier steps: its part of each (ByPart), the one with its own number (ByTask), or all (Whole).
//
//	run, err := s.Open(ctx, &steps.Plan{Steps: []steps.Step{
//		{Func: "split/v1", Inputs: inputs, Parts: 8},
//		{Func: "count/v1", Reads: []steps.Read{{Step: 0, How: steps.ByPart}}},
//	}})
//	...
//	defer run.Close()
//	for out, err := range run.Outputs(ctx, true) { ... }
//
// A registered function runs such a task by Steps.Do. One goroutine uses a Run, but Progress may be called from others, one at a time. Any
// may use Steps and a Kept.
//
// # One rule
//
// To have a block, have those that it reads (Run.have). The first run of a step, and its repair after a loss, both follow from that. The steps
// that one step reads run at the same time (abreast.go). The number of tasks and parts follows from the plan and the size of its inputs, and a
// task gets blocks in the order of the tasks that wrote them. So results depend neither on the number of peers nor on which of them were lost.
//
// The scheduler accepts the result of one attempt at each task, and only the block that this result names is read. A block's name is
// derived from the hash of its bytes, and readers check that hash.
//
// # Where blocks are
//
// A small block travels in the result of its task, and then in the inputs of its readers. It has no file, and is never lost. Any other
// block is a file of the peer that wrote it. A task that reads ByTask goes to a peer that has its block. A peer that fetches a whole block
// keeps the copy, so a thief has it from then on, and a broadcast reaches each peer once.
//
// A Kept is a step that outlives its run, and that later plans read. So the steps of all runs of a peer form one graph (stage.go). The blocks
// of a step stay while a run, a Kept or another step that stays refers to it. They do not go as soon as their readers are done: one lost
// block after a shuffle would then cost all tasks before that shuffle, and not only those of the lost peer.
//
// A checkpoint ends that lineage (checkpoint.go). The owner copies the blocks of a step to itself when the steps before have run for ten
// times as long as that takes, and after 32 steps at the latest. These steps then go. One copy is enough, since the run ends with its owner.
//
// # Failures
//
// A task that cannot read a block reports that block instead of failing, and runs again when the block is back. If a task gives other
// bytes the second time, all tasks that were computed from the first ones run again. That is impossible if those were handed out, kept, or
// are behind a checkpoint. The run then fails with ErrNotRepeatable.
//
// # MapReduce and SQL
//
// A sorted step writes records in the format of package shuffle (sorted.go), and Run.Rows merges those of the last step by key. A MapReduce
// is a plan of two such steps (mapreduce.go, functions.go). Peers of the release a2b18ca know only that plan, and older.go translates for them.
//
// Package compute/sql plans a query. QueryFunc runs its partial query in map tasks, without a reduce step. ShuffleFunc has both steps: map
// tasks partition files by the join key, and each reduce task runs the partial query on one partition. A peer that runs as the same user on the
// machine of the files reads them in place (package compute/tabular). Other peers copy them. The caller runs the final query over the tasks'
// rows. A durable run keeps that final query in the input of its job.
//
// # Durable runs
//
// A durable run is a durable job that its owner leads (see package durable). The state that another owner needs is stored in the ring beside
// the job's records, and expires with them:
//
//	_job/ID/run/...                   the plan, and the inputs with their versions
//	_job/ID/file/N/...                copies of files that only the caller can read; the owner serves them to tasks
//	_job/ID/head/EPOCH                the journal's head, as the owner of that epoch saved it; it lists the files below
//	_job/ID/blocks/EPOCH.N/...        journal entries: blocks, and the peers that hold them
//	_job/ID/saved/EPOCH.STEP.TASK/... checkpoints
//	_job/ID/rows/EPOCH/...            the rows or outputs
//
// The owner saves new entries once a second. The next owner starts from the latest saved head, and tells the holders of blocks that it owns the
// run. It then runs the tasks whose blocks are unknown or lost. Each owner writes only under its own epoch, so a replaced owner that does not
// know it yet can do no harm. The job's output names the valid rows. When the job has ended, only these rows stay.
package steps
