// Package program runs programs as tasks: it knows what the owner of a peer allows, checks what a submitter has signed, and runs
// one task in a folder.
//
// It knows no ring. Its caller brings the files, and takes the outputs. Processes belong to package launch. All methods of a
// Runner may be called from any goroutine.
//
//	request, tickets, err := program.Sign(req, tasks, sign) // at the submitter
//
//	runner, err := program.New(config) // at each peer
//	order, err := runner.Open(request, tickets[i])
//	err = runner.Run(ctx, order, program.IO{Stdout: out, Log: log})
//
// # What runs
//
// An [Entry] allows one command line, not a binary: whoever chooses the arguments of python or ffmpeg can do all that these can.
// Values fill placeholders within single arguments, must match the entry's patterns, and cannot make an option. Input files get
// names that the peer chooses. Only the entry [Any] takes the command line from the submitter.
//
// A peer offers one capability for each entry and each submitter that the entry names. So a peer never steals a task that it
// would refuse for its submitter. That is also why an entry cannot allow "all members".
//
// # Signatures
//
// A task reaches its runner through thieves, which could change it. So the submitter signs the [Request], which is the same for
// all tasks of a run, and each [Task], with the hashes of all files. A signature for each task would cost more than a warm task
// does. So 64 tasks are the leaves of a hash tree, and one signature covers the request and the tree's root. A task's ticket has
// the task, its path to the root, and the signature. A runner remembers which signatures it has checked.
//
// A ticket names its ring and its run, and expires. Until then, a peer that has seen it can have the same task run again. Tasks
// must bear that anyway, since a task whose peer is lost runs again too.
//
// # Folders
//
//	DIR/RANDOM/          of one Runner; a launcher removes it if the peer dies, and New removes what is still left
//	    shared-N/        the shared files of a request; they stay for some minutes after their last task
//	    N/               the working folder of a task, or of a warm worker
//	        in.EXT       {in}
//	        out/result   {out}
//	        NAME         a link to each shared file
//
// # Warm workers
//
// A warm worker is a program that stays, and takes tasks as lines of JSON; docs/allowing.md has the protocol. It serves one
// submitter, one command line and one set of shared files, since its memory is not reset. It keeps one folder for all its tasks,
// so a task without files costs no file. While it waits it holds its memory and GPUs (package resource), until another task needs
// them.
package program
