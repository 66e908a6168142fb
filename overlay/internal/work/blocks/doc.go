// Package blocks keeps what the tasks of one job hand on to those of the next: files of this peer, beside its
// store, that other peers read.
//
// A run is here a set of blocks that go together: as a rule those of one step of a plan. It has an owner,
// the peer that began it, and an ID that nobody can guess. A task writes
// one block for all its readers, and each reads the ranges that are for it. Blocks are not replicated: if a
// peer is lost, the tasks that wrote its blocks run again elsewhere. Which blocks count is decided by package
// steps, not here.
//
// The inputs that only the owner can read, such as files of the user who calls, are sources. They are read
// by the same calls as blocks. So no input is copied to another disk, and a task has a few MiB of it in
// memory, however large its piece is.
//
// # How long blocks stay
//
// The owner tells the peers that took part when the run ends, and they remove its blocks at once. Each holder
// also asks the owner every few seconds whether the run goes on, since a late task may have written a
// block at a peer that the owner did not know of. If the owner is silent for a minute, its runs are taken to
// be over, unless a task of another owner has used them here. When a peer starts it removes whatever an earlier process has left.
//
// The owner can also have single blocks removed, once it has handed them out. Functions that [Blocks.OnGone] was given are told of each
// block that goes, so that those who keep blocks decoded let go of them.
//
// Another peer can take a run over within that minute: it tells the holders that it is the owner. Until it has done so, nobody may say
// that the run is over. So an owner that was replaced says for half a minute that the run goes on, and keeps its own blocks as long. A peer
// that has just started does not say for half a minute that it does not know a run, since it may be about to take over its own.
//
// # Bounds
//
// The files of all runs together have a budget, and leave a part of the disk free. A task that finds no
// room fails with [ErrNoRoom], and another peer may run it.
package blocks
