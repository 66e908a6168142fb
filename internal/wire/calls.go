package wire

import "github.com/chorus-net/chorus/internal/rpc"

// The calls of the control socket, which are also those that guests make at members. Each has one row, whose
// columns are the fields of [Call]. The client, the handlers and the guest all read that row.
//
// Numbers begin at 100. They are part of the protocol, so a number must never be used for another call.
var (
	// Keys. A large value travels in chunks, and the peer keeps nothing between these calls.
	MethodCtlPut       = row(100, "put", rpc.RoleMember, large, keyLimit, once, GuestForwards)
	MethodCtlGet       = row(101, "get", rpc.RoleRead, small, keyLimit, repeatable, GuestForwards)
	MethodCtlDel       = row(102, "del", rpc.RoleMember, small, keyLimit, once, GuestForwards)
	MethodCtlDelPrefix = row(204, "delprefix", rpc.RoleMember, small, slowLimit, once, GuestForwards) // delete a page of the keys with a prefix
	MethodCtlList      = row(103, "list", rpc.RoleRead, small, keyLimit, repeatable, GuestForwards)
	MethodCtlTxn       = row(171, "txn", rpc.RoleMember, oneTxn, keyLimit, once, GuestForwards)    // read and change keys of an ordered namespace at once
	MethodCtlBegin     = row(120, "begin", rpc.RoleMember, small, plainLimit, once, GuestForwards) // begin a large value
	MethodCtlPutChunk  = row(121, "putchunk", rpc.RoleMember, oneChunk, plainLimit, once, GuestForwards)
	MethodCtlCommit    = row(122, "commit", rpc.RoleMember, large, plainLimit, once, GuestForwards)
	MethodCtlOpen      = row(123, "open", rpc.RoleRead, small, plainLimit, repeatable, GuestForwards) // begin to read a value of any size
	MethodCtlGetChunk  = row(124, "getchunk", rpc.RoleRead, small, plainLimit, repeatable, GuestForwards)

	// Registers.
	MethodCtlSwap        = row(131, "swap", rpc.RoleMember, large, keyLimit, once, GuestForwards)          // change a register
	MethodCtlRegister    = row(132, "register", rpc.RoleRead, small, keyLimit, repeatable, GuestForwards)  // read one
	MethodCtlSetRegister = row(155, "setregister", rpc.RoleMember, large, keyLimit, once, GuestForwards)   // change or delete a register, or let it expire
	MethodCtlCount       = row(156, "count", rpc.RoleMember, small, keyLimit, once, GuestForwards)         // add to the number in a register
	MethodCtlRegisters   = row(157, "registers", rpc.RoleRead, small, keyLimit, repeatable, GuestForwards) // a page of registers

	// Namespaces.
	MethodCtlNamespace       = row(125, "namespace", rpc.RoleRead, small, plainLimit, repeatable, GuestForwards) // settings of a namespace
	MethodCtlNamespaces      = row(126, "namespaces", rpc.RoleRead, small, plainLimit, repeatable, GuestForwards)
	MethodCtlNamespaceSize   = row(247, "namespacesize", rpc.RoleRead, small, keyLimit, repeatable, GuestForwards)
	MethodCtlSetNamespace    = row(127, "setnamespace", rpc.RoleMember, small, plainLimit, once, GuestForwards)
	MethodCtlChangeNamespace = row(170, "changenamespace", rpc.RoleMember, small, plainLimit, once, GuestForwards) // change only the settings that are named
	MethodCtlGrant           = row(143, "grant", rpc.RoleControl, small, plainLimit, once, GuestRefuses)           // let a peer write in the namespace that this one owns

	// Locks and elections.
	MethodCtlLock     = row(172, "lock", rpc.RoleMember, small, plainLimit, once, GuestForwards)       // one step of taking, keeping or leaving a lock
	MethodCtlLeader   = row(173, "leader", rpc.RoleRead, small, watchLimit, repeatable, GuestForwards) // who leads an election
	MethodCtlGuard    = row(174, "guard", rpc.RoleMember, small, keyLimit, once, GuestForwards)        // have a lock protect keys
	MethodCtlGuards   = row(177, "guards", rpc.RoleRead, small, keyLimit, repeatable, GuestForwards)   // which locks protect keys
	MethodCtlLocks    = row(248, "locks", rpc.RoleRead, small, keyLimit, repeatable, GuestForwards)    // a page of the locks that are held
	MethodCtlBackedUp = row(187, "backedup", rpc.RoleMember, small, plainLimit, once, GuestForwards)   // whether a backup holds what an ordered namespace refers to

	// Watches. A guest keeps a watch of its own, which continues at another member if one is lost.
	MethodCtlWatch          = row(128, "watch", rpc.RoleRead, large, plainLimit, once, GuestAnswers)
	MethodCtlWatchRegisters = row(158, "watchregisters", rpc.RoleRead, large, plainLimit, once, GuestAnswers) // begin a watch of registers
	MethodCtlWatchNext      = row(129, "watchnext", rpc.RoleRead, small, watchLimit, once, GuestAnswers)      // more events of a watch
	MethodCtlWatchEnd       = row(130, "watchend", rpc.RoleRead, small, plainLimit, once, GuestAnswers)

	// Jobs and MapReduce. A guest remembers which member has a job, and asks that one. To "inputs" it answers
	// that the call is not available, which makes clients of all releases send the job in one request.
	MethodCtlSubmit       = row(104, "submit", rpc.RoleSubmit, MaxControl, slowLimit, once, GuestAnswers)
	MethodCtlInputs       = row(165, "inputs", rpc.RoleControl, MaxControl, plainLimit, once, GuestAnswers)       // bring inputs for a later job, in parts
	MethodCtlSubmitInputs = row(166, "submitinputs", rpc.RoleControl, MaxControl, plainLimit, once, GuestRefuses) // submit a job with such inputs

	// A job with needs or labels has calls of its own. An earlier release would drop them in silence.
	MethodCtlSubmitNeeds       = row(217, "submitneeds", rpc.RoleSubmit, MaxControl, slowLimit, once, GuestAnswers)
	MethodCtlSubmitInputsNeeds = row(218, "submitinputsneeds", rpc.RoleControl, MaxControl, plainLimit, once, GuestRefuses)

	MethodCtlJob           = row(105, "job", rpc.RoleSubmit, small, slowLimit, once, GuestAnswers)
	MethodCtlJobs          = row(106, "jobs", rpc.RoleSubmit, small, plainLimit, once, GuestAnswers)
	MethodCtlWait          = row(107, "wait", rpc.RoleSubmit, small, jobLimit, once, GuestAnswers)
	MethodCtlLogs          = row(213, "logs", rpc.RoleSubmit, large, jobLimit, repeatable, GuestAnswers)    // logs of a job's tasks, as they come
	MethodCtlResults       = row(167, "results", rpc.RoleSubmit, small, jobLimit, repeatable, GuestAnswers) // results of a job, as they come
	MethodCtlCancel        = row(108, "cancel", rpc.RoleSubmit, small, plainLimit, once, GuestAnswers)
	MethodCtlMapReduce     = row(180, "mapreduce", rpc.RoleSubmit, MaxControl, plainLimit, once, GuestAnswers)    // begin a MapReduce
	MethodCtlMapReduceNext = row(181, "mapreduce.next", rpc.RoleSubmit, fileParts, rowsLimit, once, GuestAnswers) // bring parts of files that it reads, and get rows
	MethodCtlMapReduceEnd  = row(182, "mapreduce.end", rpc.RoleSubmit, small, plainLimit, once, GuestAnswers)

	// Lists. They continue with "mapreduce.next" and "mapreduce.end". A guest signs a list itself, and then hands it to a member.
	MethodCtlStartList = row(221, "startlist", rpc.RoleSubmit, MaxControl, plainLimit, once, GuestAnswers)  // begin a task for each item, or follow such a job
	MethodCtlKindOf    = row(222, "kindof", rpc.RoleSubmit, small, plainLimit, repeatable, GuestForwards)   // whether a name is that of a function or a program
	MethodCtlPrograms  = row(219, "programs", rpc.RoleSubmit, small, plainLimit, repeatable, GuestForwards) // which programs peers offer, and to whom

	// Tables and streams. A guest carries these out with calls on keys, for which the member checks the role.
	MethodCtlAppend        = row(190, "append", rpc.RoleControl, MaxControl, plainLimit, once, GuestAnswers)    // append events to a table
	MethodCtlReadTable     = row(191, "readtable", rpc.RoleControl, MaxControl, plainLimit, once, GuestAnswers) // a page of its events
	MethodCtlTableInfo     = row(192, "tableinfo", rpc.RoleControl, MaxControl, plainLimit, once, GuestAnswers)
	MethodCtlTables        = row(193, "tables", rpc.RoleControl, MaxControl, plainLimit, once, GuestAnswers)
	MethodCtlMakeTable     = row(194, "maketable", rpc.RoleControl, MaxControl, plainLimit, once, GuestAnswers)
	MethodCtlKeepTable     = row(195, "keeptable", rpc.RoleControl, MaxControl, plainLimit, once, GuestAnswers) // change what a table keeps
	MethodCtlDropTable     = row(196, "droptable", rpc.RoleControl, MaxControl, plainLimit, once, GuestAnswers)
	MethodCtlMadeTable     = row(197, "madetable", rpc.RoleControl, MaxControl, plainLimit, once, GuestAnswers) // the state of a table that a query has made
	MethodCtlMakeRows      = row(198, "makerows", rpc.RoleControl, MaxControl, plainLimit, once, GuestAnswers)  // begin a version of such a table
	MethodCtlPublish       = row(199, "publish", rpc.RoleControl, MaxControl, plainLimit, once, GuestAnswers)   // make that version visible
	MethodCtlDropMadeTable = row(200, "dropmadetable", rpc.RoleControl, MaxControl, plainLimit, once, GuestAnswers)
	MethodCtlStartStream   = row(201, "startstream", rpc.RoleControl, MaxControl, plainLimit, once, GuestAnswers)
	MethodCtlStreams       = row(202, "streams", rpc.RoleControl, MaxControl, plainLimit, once, GuestAnswers)
	MethodCtlStopStream    = row(203, "stopstream", rpc.RoleControl, MaxControl, plainLimit, once, GuestAnswers)

	// Reports.
	MethodCtlStatus   = row(110, "status", rpc.RoleControl, small, plainLimit, once, GuestAnswers)
	MethodCtlDoctor   = row(142, "doctor", rpc.RoleControl, small, plainLimit, once, GuestAnswers) // problems of this peer
	MethodCtlReady    = row(243, "ready", rpc.RoleControl, small, plainLimit, once, GuestAnswers)  // what this peer waits for after its start
	MethodCtlPing     = row(113, "ping", rpc.RoleControl, small, plainLimit, once, GuestAnswers)
	MethodCtlRing     = row(111, "ring", rpc.RoleRead, small, plainLimit, repeatable, GuestForwards)
	MethodCtlTrace    = row(115, "trace", rpc.RoleRead, small, plainLimit, repeatable, GuestForwards)
	MethodCtlLookup   = row(116, "lookup", rpc.RoleMember, small, slowLimit, once, GuestForwards)
	MethodCtlTop      = row(133, "top", rpc.RoleSubmit, small, slowLimit, repeatable, GuestForwards) // tasks of all peers
	MethodCtlTimes    = row(134, "times", rpc.RoleControl, small, plainLimit, once, GuestRefuses)    // how long the stages of all peers' work take
	MethodCtlSample   = row(135, "sample", rpc.RoleControl, small, plainLimit, once, GuestRefuses)   // how long the voters of some keys take to answer a peer
	MethodCtlRuns     = row(136, "runs", rpc.RoleControl, small, plainLimit, once, GuestRefuses)     // which tasks all peers ran lately
	MethodCtlOverview = row(137, "overview", rpc.RoleControl, small, plainLimit, once, GuestRefuses) // the ring at a glance
	MethodCtlPeers    = row(150, "peers", rpc.RoleControl, small, plainLimit, once, GuestRefuses)    // the state of all peers
	MethodCtlHealth   = row(151, "health", rpc.RoleControl, small, plainLimit, once, GuestRefuses)   // problems in the ring

	// Membership. At a guest the first four fail, and the part that is asked says why.
	MethodCtlInvite     = row(118, "invite", rpc.RoleControl, small, plainLimit, once, GuestAnswers)
	MethodCtlRevoke     = row(140, "revoke", rpc.RoleControl, small, plainLimit, once, GuestAnswers) // exclude a peer from a closed ring
	MethodCtlRotate     = row(141, "rotate", rpc.RoleControl, small, plainLimit, once, GuestAnswers) // replace the key of a closed ring
	MethodCtlLeave      = row(112, "leave", rpc.RoleControl, small, plainLimit, once, GuestAnswers)
	MethodCtlForget     = row(117, "forget", rpc.RoleControl, small, plainLimit, once, GuestRefuses)
	MethodCtlForgetPlan = row(152, "forget.plan", rpc.RoleControl, small, plainLimit, once, GuestRefuses) // what it would mean to retire some peers
	MethodCtlForgetAll  = row(153, "forget.all", rpc.RoleControl, small, plainLimit, once, GuestRefuses)  // retire several peers at once

	// Servers.
	MethodCtlPromote = row(205, "promote", rpc.RoleControl, small, plainLimit, once, GuestRefuses)
	MethodCtlDemote  = row(206, "demote", rpc.RoleControl, small, plainLimit, once, GuestRefuses)
	MethodCtlRisks   = row(207, "risks", rpc.RoleControl, small, plainLimit, once, GuestRefuses) // how the ring depends on single peers

	// The share of the keys that this peer takes.
	MethodCtlWeight    = row(210, "weight", rpc.RoleControl, small, plainLimit, repeatable, GuestRefuses)
	MethodCtlSetWeight = row(211, "setweight", rpc.RoleControl, small, plainLimit, once, GuestRefuses)

	// Damage on disks.
	MethodCtlVerify  = row(235, "verify", rpc.RoleControl, large, plainLimit, once, GuestRefuses)     // have peers read all their data, and tell how far they are
	MethodCtlSalvage = row(236, "salvage", rpc.RoleControl, oneBlock, plainLimit, once, GuestRefuses) // offer records of a data folder that was set aside

	// What damaged disks have lost.
	MethodCtlLost       = row(270, "lost", rpc.RoleControl, small, plainLimit, repeatable, GuestRefuses)
	MethodCtlAcceptLoss = row(271, "acceptloss", rpc.RoleControl, small, slowLimit, once, GuestRefuses)

	// Backups.
	MethodCtlBackup         = row(160, "backup", rpc.RoleControl, small, plainLimit, once, GuestRefuses)            // begin a backup
	MethodCtlBackupPage     = row(161, "backuppage", rpc.RoleControl, small, plainLimit, once, GuestRefuses)        // records of a shard
	MethodCtlBackupChunk    = row(162, "backupchunk", rpc.RoleControl, small, plainLimit, once, GuestRefuses)       // of a large value
	MethodCtlBackupOrdered  = row(175, "backupordered", rpc.RoleControl, small, plainLimit, once, GuestRefuses)     // keys and guards of an ordered namespace
	MethodCtlRun            = row(183, "run", rpc.RoleControl, large, plainLimit, once, GuestRefuses)               // begin, renew or end a backup or a restore
	MethodCtlRestore        = row(163, "restore", rpc.RoleControl, small, plainLimit, once, GuestRefuses)           // ask whether the ring accepts a backup
	MethodCtlRestoreBlock   = row(164, "restoreblock", rpc.RoleControl, oneBlock, plainLimit, once, GuestRefuses)   // bring a block of a backup
	MethodCtlRestoreOrdered = row(176, "restoreordered", rpc.RoleControl, oneBlock, plainLimit, once, GuestRefuses) // bring a block of an ordered namespace
	MethodCtlRestoreBegin   = row(184, "restorebegin", rpc.RoleControl, small, plainLimit, once, GuestRefuses)      // prepare an ordered namespace
	MethodCtlRestoreKeys    = row(185, "restorekeys", rpc.RoleControl, oneBlock, plainLimit, once, GuestRefuses)    // bring a block of its keys
	MethodCtlRestorePublish = row(186, "restorepublish", rpc.RoleControl, small, plainLimit, once, GuestRefuses)    // make them visible
	MethodCtlImport         = row(212, "import", rpc.RoleControl, oneBlock, plainLimit, once, GuestRefuses)         // one step of bringing in keys with their revisions
)
