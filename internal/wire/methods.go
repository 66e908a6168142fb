package wire

import "github.com/chorus-net/chorus/internal/rpc"

// The numbers of the calls between peers, all below 100. Those of the control socket are in calls.go. The
// numbers are part of the protocol, so a number must never be used for another method.
const (
	MethodPing    rpc.Method = 1 // echoes its payload; round trips and benchmarks
	MethodRing    rpc.Method = 2 // cast: one ring message
	MethodPeers   rpc.Method = 3 // the peer records of the ring's view
	MethodChord   rpc.Method = 5 // cast: one message of a ring of textbook Chord, for comparison; number 4 was used before
	MethodDecrees rpc.Method = 6 // revocations and key changes of a closed ring
	MethodClock   rpc.Method = 7 // the time by a peer's clock

	MethodServers  rpc.Method = 66 // statements about who is a server, in the messages of MethodDecrees
	MethodReliance rpc.Method = 67 // how the ring depends on a peer, for people

	MethodWrite       rpc.Method = 10 // store one record at a replica
	MethodRead        rpc.Method = 11 // read one record from a replica
	MethodScan        rpc.Method = 12 // a page of a shard's keys
	MethodConfig      rpc.Method = 13 // the newest configuration of a shard
	MethodPrepare     rpc.Method = 14 // Paxos phase 1 of a configuration change
	MethodAccept      rpc.Method = 15 // Paxos phase 2
	MethodLearn       rpc.Method = 16 // a decided configuration
	MethodFingerprint rpc.Method = 17 // fingerprints of shards
	MethodSync        rpc.Method = 18 // a page of a shard's records or versions
	MethodFetch       rpc.Method = 19 // named records of a shard
	MethodWrites      rpc.Method = 20 // store records of any shards at a replica
	MethodNodes       rpc.Method = 21 // nodes of a shard's tree of fingerprints
	MethodWatch       rpc.Method = 22 // changes of shards
	MethodHorizon     rpc.Method = 23 // a step towards a shard's next horizon, up to which deletes are settled
	MethodForget      rpc.Method = 24 // voters that the operator has retired
	MethodCAS         rpc.Method = 25 // both phases of a change of a register
	MethodHint        rpc.Method = 26 // keep a record for voters that cannot be reached
	MethodFence       rpc.Method = 27 // make a shard refuse a namespace that is stored in other shards
	MethodRoom        rpc.Method = 28 // how many more bytes a peer may store
	MethodMark        rpc.Method = 29 // how far the disk of the one who asks had come

	MethodTask rpc.Method = 30 // cast: one scheduler message
	MethodOwns rpc.Method = 31 // which of some durable jobs a peer owns
	MethodLoad rpc.Method = 32 // how many tasks a peer has, for people
	MethodHear rpc.Method = 33 // of which durable jobs a peer knows that their owners work on them
	MethodLive rpc.Method = 34 // the state of a durable job at its owner, for people
	MethodLogs rpc.Method = 79 // the logs of a job's tasks that have not ended

	MethodRunLogs rpc.Method = 91 // the logs of a durable run of steps, from its owner

	MethodTimes    rpc.Method = 38 // how long the stages of a peer's work take, for people
	MethodFindings rpc.Method = 39 // what a peer finds wrong with itself, for the doctor of another
	MethodRunLog   rpc.Method = 51 // which tasks a peer ran lately, for people

	MethodVerify rpc.Method = 98 // read all data now, and tell how far that is

	MethodSample rpc.Method = 48 // how long the voters of some keys take to answer a peer

	MethodBlocks     rpc.Method = 35 // ranges of blocks that tasks hand on
	MethodRuns       rpc.Method = 36 // which of some runs a peer goes on with, so that others keep their blocks
	MethodRunEnded   rpc.Method = 37 // cast: remove the blocks of a run
	MethodRunTaken   rpc.Method = 47 // the caller owns some runs from now on; the answer has those of which the peer has blocks
	MethodBlocksDone rpc.Method = 85 // cast: remove some blocks of a run, which a request for blocks names

	MethodFences   rpc.Method = 50 // like MethodFence, for several shards and namespaces
	MethodScanBank rpc.Method = 52 // like MethodScan, for all shards of a bank that the peer keeps
	MethodReads    rpc.Method = 53 // like MethodRead, for keys of any shards

	MethodScanShards rpc.Method = 77 // the first keys of many shards, merged, for a list

	MethodDoubts rpc.Method = 88 // for which keys of a shard a voter's disk may have lost changes
	MethodLosses rpc.Method = 89 // what has no good copy in a peer's shards

	MethodExport  rpc.Method = 49 // a page of a shard's live records, for a backup
	MethodExports rpc.Method = 78 // like MethodExport, for the first pages of several shards

	MethodRaft   rpc.Method = 42 // cast: one message of a shard's Raft group
	MethodLog    rpc.Method = 43 // ask a member of the group
	MethodFollow rpc.Method = 44 // changes of an ordered namespace from a revision on
	MethodCopy   rpc.Method = 46 // a part of a copy of all ordered namespaces of a shard
	MethodMend   rpc.Method = 95 // what a damaged replica of a log needs from another one

	MethodForward rpc.Method = 54 // pass MethodLog, MethodFollow or MethodPing on to a peer that the caller cannot reach
	MethodMember  rpc.Method = 55 // whether a peer is a member of the ring yet
	MethodAppend  rpc.Method = 58 // append events to a table, at the leader of its log
	MethodLogRoom rpc.Method = 64 // how much room a member of logs has on its disk and in its quota
	MethodHash    rpc.Method = 97 // the hash of a log's state at a member, and what follows from comparing it

	MethodPositions rpc.Method = 68 // the positions that a new peer with a zone should take
	MethodFit       rpc.Method = 75 // whether a peer has room for some shards, and how much of them it holds

	// Guests call members by the methods of the control socket. The messages are split into parcels.
	MethodParcel rpc.Method = 40 // a part of a request that a guest sends
	MethodRest   rpc.Method = 41 // a further part of the answer

	MethodReport rpc.Method = 45 // the state of a peer and of the shards that it keeps
)
