// Package list runs lists: jobs with one task for each line, file or key, whose tasks run a program, a function or a module.
//
// It owns the step from a client's request to a plan of package steps, and the step from a task of that plan to package
// internal/program. Stealing, retries, lost outputs and durable runs are the engine's. What may run at a peer, and how it is confined,
// is decided by internal/program.
//
//	client ──hashes──► its own peer signs ──► the owner makes a plan ──► a thief checks, fetches, runs ──► block ──► client
//
// # Who signs
//
// The peer of the client signs the program, its arguments and the hashes of all files. That peer is a member or a guest. A member
// that owns a guest's list passes the guest's signature on, and never adds its own. The name of the job's function has the submitter in
// it, so only peers that allow this submitter steal the tasks.
//
// A ticket proves one item. A thief could give a task the ticket of another item, or of another list. So each task notes the list and
// the item that it has run, and the owner compares them.
//
// # A task's block
//
// A program's block has its standard output, then its files, then their suffixes and sizes in JSON, and then the length of that JSON in
// 4 bytes. A task without any output writes no block. The block of a function or a module is its output.
//
// # Backups
//
// A second run of a slow task may repeat what a program does to the world. Only the entry knows whether that is harmless, and the owner
// does not see the entry. So a peer with a repeatable entry announces a second function, which has no tasks. The owner allows
// backups if all peers that offer the program announce it.
//
// All methods may be called from any goroutine. A Run belongs to one.
package list
