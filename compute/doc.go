// Package compute decides where tasks run: any peer submits, idle peers steal from busy ones, and
// what a dead peer took runs again. Nobody conducts.
//
// It owns queues, stealing, the state of jobs at the peer that submitted them, and the protocol
// between peers. It does not run code (packages worker and wasm below it do), knows no network, and
// keeps nothing on disk: a job lives as long as its submitter. What outlives that is a [Ledger],
// and whose it is a [Durable] decides.
//
// # Driving a Scheduler
//
// [Scheduler] is a plain data structure: no goroutine, lock, channel or clock. One goroutine owns
// it and calls it with the current time; every call returns an [Output] that the caller carries out
// before, or concurrently with, the next call:
//
//	s, err := compute.New(compute.Config{Self: id, Slots: 8, Funcs: names}, time.Now(), rng)
//	timer := time.NewTimer(0)
//	for {
//		var out compute.Output
//		select {
//		case m := <-received: // Message.From is who sent it, as the connection says
//			out, err = s.Step(time.Now(), m)
//		case r := <-ran: // a worker is done
//			out = s.Ran(time.Now(), r)
//		case <-timer.C:
//			out = s.Tick(time.Now())
//		}
//		// Send out.Send; start out.Run; stop out.Stop; wake out.Resume; tell who waits for out.Finished.
//		timer.Reset(time.Until(s.Deadline())) // stop it if Deadline is zero
//	}
//
// The driver's duties:
//
//   - Call Tick at Deadline. A Deadline served more than a second late counts as a pause of the
//     whole process: no timer runs in that time.
//   - Set Message.From from the authenticated connection, never from the wire.
//   - Start each task of Output.Run at once and report it by Ran exactly once, also when
//     Output.Stop ended it early. A slot is taken until then. A run is named by task and attempt.
//   - Send messages without waiting for them. They may be lost, repeated and reordered; losing one
//     costs time, never a task.
//   - Call SetPeers when the ring's view changes, and now and then for the round trips; in a ring
//     beyond a few hundred peers, with fingers and successors only.
//   - Call PeerDown when a connection to a peer breaks for good or the ring drops it. Without it a
//     lease runs out after Config.Lease. A wrong PeerDown costs runs, never results.
//   - Read the results of jobs in Output.Finished before the next Submit, which may forget the
//     oldest finished jobs to make room.
//   - Do not change what is handed in or out: inputs and outputs are shared.
//
// Ran takes several results and a driver that has gathered several should pass them together: they
// then share messages.
//
// # Parts that a peer plays
//
//   - Owner: the peer that submitted a job. It keeps the job's state and decides.
//   - Holder: a peer that has tasks in its queue or on its workers.
//   - Victim: a holder that gives tasks away.
//   - Thief: a peer that asks for tasks.
//   - Sleeper: a peer that found nothing, and waits to be woken by its lifelines.
//   - Lifelines: the peers to which an idle peer turns after steals in vain, and which wake it when
//     they have work. They stand at distances of powers of two, like Chord's fingers.
//
// # Messages
//
//	Load     gossip; with Register: wake me; with Busy: you woke me for nothing
//	Wake     victim to sleeper: there is work here
//	Steal    thief to victim: what I can run, and how much room I have
//	Give     victim to thief: tasks, or none. One transfer has one number
//	Taken    thief to victim: forget the transfer (or: Pending, Unknown, refused ones)
//	Hold     holder to owner: I have these attempts
//	Held     owner to holder: noted; drop those
//	Result   holder to owner: outcomes
//	Settled  owner to holder: outcomes noted; the parts of those do not count
//	Cancel   owner to holder: drop a job, or some attempts
//	Return   stopping holder to owner: take these back
//
// A steal is two messages, Steal and Give, until the task runs. A third, Taken, lets the victim
// forget. When the victim is not the owner, Hold and Held come between, so five in all; a task that
// ends within Config.Locate is located by its Result instead.
//
//	thief                victim                owner
//	  | ---- Steal -------> |                    |
//	  | <--- Give --------- |  keeps copies      |
//	  | ---- Hold -------------------------->    |
//	  | <--- Held ---------------------------    |
//	  | ---- Taken -------> |  forgets           |
//	  | ---- Result ------------------------>    |
//	  | <--- Settled ------------------------    |
//
// # Stealing
//
// A worker takes tasks from the top of its peer's queue. A thief is given half of them from the
// bottom, of those whose function it has: half of their number, and no more than half of the work
// that they are thought to be. If a task is divided again and again, its largest part goes, and the
// victim keeps as much.
//
// A peer steals when a worker is free and nothing in its queue is for it, one steal at a time:
//
//  1. It draws two peers that seem to have work, by the gossip of loads, and asks the more loaded
//     one; the nearer one if the loads are about alike. Without news it asks a peer at random.
//  2. After Config.Tries steals in vain, and one more if somebody did not answer, it registers on
//     its lifelines and falls silent.
//  3. A peer with a surplus wakes a few sleepers, nearest first. Each takes half, and wakes others
//     in turn. In a busy ring most sleepers have found work elsewhere by then. One that says so
//     makes room for the next at once.
//
// With zones (Neighbor.SameZone) a thief draws from the peers of its own zone if one of them seems to
// have work, and a victim wakes those of its zone first. So tasks cross to another zone in few large
// steals, and spread there. A steal in vain within the zone does not send the thief to sleep while
// another peer seems to have work: it tries up to three more.
//
// A victim keeps what stealing would not speed up: the tasks that it will start itself within a
// round trip to the thief, or within a millisecond, judged by how long tasks of that function took.
// Of parts it keeps the smaller ones that come to as much. It keeps a join too, if that is over
// sooner than a steal and a worker will soon be free. It neither reports such tasks as load nor
// wakes anybody for them.
//
// Tasks may name peers that have their data (Task.Near). The owner gives them away unasked when the
// job is submitted, each to the least busy of the peers that it names, unless that one has much
// more to do than the least busy peer of all. From then on they may be stolen like others.
//
// Tasks of a higher priority start first, and a thief is given half of each priority, the highest
// first. One start in eight goes to the task of a lower priority that has waited longest, so that
// none waits for ever.
//
// Tasks whose function a peer lacks wait in its queue for thieves that have it. Gossip marks them
// as starved, and a sleeper that hears of such a queue steals from it without being woken.
//
// # Needs
//
// A task takes one core, unless its job (Code.Needs) or the peer's owner (Config.Needs) says more. The
// needs of a job are part of its capability, so the queue has a lane for each kind of need. Load and
// Steal say what the sender has, and what its functions need there. A peer of a release that knows no
// needs says nothing, and so is given no task that has some.
//
// A task is large if it takes more than one core, or memory, or a counted thing. Tasks start in their
// usual order. One that does not fit reserves what it needs, and those behind it start only in what is
// left. It reserves cores last, when it has all the rest. What is reserved can only grow, so the task
// starts in the end.
//
// A thief says what is spare beside its running and reserving tasks. It is given tasks only from lanes
// of which one task fits into that, and then half of them as usual. A victim wakes a sleeper for a new
// lane if the tasks could fit there at all. Once the sleeper has heard of the lane, it comes back by
// itself when it has more room.
//
// A peer that is busy with small tasks never has room for a large one. So a holder that cannot run a
// large task, and has had no thief for it for two seconds, gives it away unasked: one task to each peer
// that could run it and has none of that lane queued. There it joins at the bottom, and may be stolen
// again.
//
// # Ownership
//
// Each try at a task is an attempt with a number. Exactly one attempt of an unfinished task is the
// current one. Only a result of the current attempt counts, and the first one settles the task. So
// a late attempt changes nothing.
//
// An attempt may change hands before it runs, and each time its hop number grows. The owner
// believes the report with the highest hop, and has the other holders drop theirs. It believes no
// hop beyond Config.MaxHops.
//
//	         given                    result
//	queued ---------> away ---------------------> done, failed
//	  |  ^             |  peer down, silent, returned
//	  |  +-------------+  (next attempt)
//	  +---> running ----> done, failed; or queued for the next attempt
//
// Anybody can compute the IDs of a job's tasks. So each attempt has a secret token, which travels
// with the task. The owner ignores claims to an attempt, and results of it, that do not show the
// token (Stats.Unproven). Whoever shows it was handed the attempt, by the owner or by a holder. A
// task that was never given away nobody can have, whatever a peer shows.
//
// If a third peer gives a holder what is said to be a later attempt of a task that it has, the
// holder refuses that, and steals nothing from this peer for half a second. Only the owner may say
// that an attempt is over.
//
// # Leases
//
// A holder renews its lease with every message, and sends a Hold each Config.Renew if it has
// nothing else to say. The owner takes an attempt for lost, and runs the task again, if the holder
//
//   - is down, or silent for Config.Lease;
//   - has a greater Session than before: it was restarted, or has given up on this owner;
//   - does not name the task for Config.Unnamed, although it is heard of;
//   - runs the task for well beyond its time limit, or lets it wait while another peer has nothing
//     to do. The next attempt avoids this holder.
//
// A peer that is the cause of such a loss, or does not acknowledge what it was given, is blamed. It
// gets no more tasks from this owner for as long as the loss has cost. If it was heard of all the
// time, that doubles with each loss, up to 16 times, until it answers for a task again. A peer that
// is slow and answers is not blamed.
//
// # Failures
//
// An error from the code is final after Spec.MaxErrors of them, by default the first. Crashes are
// counted apart, and the task fails after Config.MaxCrashes, or when its function panics in the
// same way at a second attempt. The attempt after an error or a crash avoids the peers where the
// task failed before, until nobody else has taken it for Config.Avoid. The logs of failed attempts
// are kept with the task. All logs of a job take at most an eighth of Config.MaxJobOutput.
// A crash with CodeLacking does not count. Its task waits for as long as a peer is known that has
// not tried it, and fails at once if there is none.
//
// # Tasks that end their peers
//
// A Go function can end the process of its peer: by os.Exit, a panic in another goroutine, or too
// much memory. Its owner cannot see why a peer has ended, and the peer itself has no last word, so
// the owner collects evidence. It notes a [Death] for each task that may have run at a dead peer.
// Modules and other code outside the process (Config.Contained) are never suspects.
//
//	deaths  the next attempt
//	0       runs like any other, at no cost
//	1       WatchTimed: the holder announces it (Hold) and starts it only on the answer (Held).
//	        While it runs, a Hold follows every 100 ms, later every sixteenth of its time.
//	2       WatchAlone: the same, and the holder first lets its other Go functions end.
//
// So a task that ends its peer at once is still known to have run, and a task that only ran beside
// the guilty one finishes on its own. Suspects are left to thieves for a while, to spare the owner.
//
// A death from outside looks like one from inside, but for its time: a task brings its peer down
// at the same point of each run, and an operator or a power cut does not. From the third death on, a
// task that ran alone fails with CodeEndsPeer if its latest watched runs, more than half of all,
// lasted alike. Every second run starts after Task.Pause, so that kills at fixed intervals do not
// look alike. A task whose times differ fails when it has ended four different peers while alone,
// or after Config.MaxLost deaths. Whoever kills the peer of one task three times at the same point
// of its run cannot be told from the task.
//
// A peer that stops in order says so (WatchHarmless), and its end does not count. Any other death is
// in doubt until that peer is heard of again. Its Session then tells whether it was restarted. If not,
// it was only cut off, paused or deposed, and the death is taken back. A task that looks guilty while
// a death is in doubt neither runs nor fails. Its owner asks those peers for twice Config.Orphan, and
// only then takes their silence for their end. A new owner asks at once about the deaths it inherits.
//
// The count outlives the owner if the job has Spec.Past. The driver then stores what the next owner
// must believe if this one ends now ([Scheduler.Suspects]): each watched run at this peer is written
// as a death before it starts, and is struck out when it ends. The first owner writes nothing of
// tasks without a death. In place of that, the next owner counts one death for each open task.
//
// # Tasks that wait
//
// A run that waits for other tasks gives its worker up ([Scheduler.Waits]), and afterwards gets the
// next free one, before any queued task. The tasks of a job that a task submits (Spec.Nested) start
// first, so the waiting runs form a stack as deep as the nesting, and not one as wide as a job.
//
// # Division
//
// A run may divide its task into parts (Result.Fork) instead of ending it. The parts are tasks of
// the same job with the same code, and may be divided in turn. When all parts are done the task
// runs once more, somewhere, to join what they put out (Task.Join).
//
//	running --- divided ---> forked --- last part done ---> queued, to join
//
// A part that fails for good fails the whole task, and the rest of the parts is cancelled. So is
// what is left of a job whose Spec.Deadline passes, wherever it is.
//
// The owner of the job owns the parts too, so no more can be lost than of any other task. The parts
// need not travel for that. The holder that divided the task keeps them in its own queue and starts
// on them, and tells the owner with the Result. Until the owner's Settled says that the division
// counts, the parts are provisional: the holder gives none away, and reports neither them nor their
// results. If the division does not count, because another peer has the task by now, it drops them.
//
// Parts are named after the attempt that made them. Two attempts may divide a task in different
// ways, and their parts never mix. Once the parts are joined, the owner forgets them but for their
// number, and for when up to 8,192 of them ran.
//
// # Copies
//
// A task may run in several copies, each at another peer. A copy is a task with attempts of its
// own. It avoids the peers that have other copies (Task.Avoid, with Task.Apart), and its parent is
// the task that it is a copy of.
//
// A backup is a copy of a straggler: a task that runs for much longer than is usual in its job. It
// goes to a worker that has nothing else to do, once for each task, if all of this holds:
//
//   - no task of the job waits at the owner any more;
//   - the task has run for Config.Straggler;
//   - it has run for twice as long as 95% of those that are done; while fewer than five are done,
//     for four times as long as the longest of them. The task of a job of one has no backup, since
//     nothing tells what is usual.
//
// Whichever ends first settles the task, and the other is stopped.
//
// A job with Spec.Verify has that many copies of each task, and the task waits for them like for
// parts. What more than half of the copies answer, output or error, is the task's result. Without a
// majority the task fails. So the code must depend on its input alone, and a task that is verified
// may not be divided. A copy is made when the ones before it have ended or are known to run, so
// that it can be told which peers to avoid. Should two come from one peer all the same, the later
// answer does not count. While too few peers can run the code, the job waits.
//
// # Durable jobs
//
// A job may keep its state where it outlives its owner: in a register that changes by
// compare-and-swap (package store), and in records beside it. The register holds a [Ledger]: the
// epoch, which counts owners, who the present owner is, and which batches of results are committed.
//
//	            open                claim                   claim
//	(no job) ---------> epoch 1 ------------> epoch 2 ------------> ...
//	                     | commit              | commit
//	                     v                     v
//	                  results of batches 1.1, 1.2 ...  2.1, 2.2 ... until all have one: done
//
// An owner runs the tasks that have no result like those of any job. It stores some results under
// the name of its next batch, and commits the batch by a swap of the version that it knows. If
// another peer has claimed the job since, that version is gone, the swap fails, and the owner
// stops. So several peers may believe that the job is theirs, and run its tasks, and yet each task
// gets one result. Results that a deposed owner stored are listed nowhere, and never seen.
//
// The driver decides who claims a job, and when. A wrong decision costs work, never results.
//
// # Invariants
//
//   - A ledger has each task in at most one batch, and is final when all are. Its epoch, its
//     batches and its state never go back.
//   - An unfinished task is in one state: in this peer's queue, on one of its workers, away at one
//     peer, or forked, with at least one unfinished part or copy.
//   - If the owner thinks that a task is at a peer in its present session, that peer has it in
//     hand, or keeps a copy of it that it gave away, or has its result; or a transfer to that peer
//     is still kept by the victim.
//   - The running tasks take no more than the peer has, and no task waits that fits beside them and
//     the reservations before it.
//   - What a victim gave is kept until the owner knows who has it.
//   - A watched run begins after its owner has noted it, or has not answered for Config.Orphan. No
//     task starts beside one that runs alone. The runs that do not wait have a worker each.
//   - At most one attempt of a task is in a peer's hands.
//   - What the owner thinks of an attempt changes by its own doing, by the end of the peer that has
//     it, or by the word of a peer that it was handed to.
//   - Nothing is sent while all queues are empty and all workers idle, except the slow refresh of
//     registrations.
//   - Every queue and table has a bound in Config or beside its type.
package compute
