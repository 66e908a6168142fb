package wire

import "github.com/chorus-net/chorus/internal/rpc"

// The numbers of all methods. Below 100 are the calls between peers. From 100 on are those of the control
// socket. A member also answers some of these for guests of its ring. The numbers are part of the protocol,
// so a number must never be used for another method.
const (
	MethodPing    rpc.Method = 1 // echoes its payload; round trips and benchmarks
	MethodRing    rpc.Method = 2 // cast: one ring message
	MethodPeers   rpc.Method = 3 // the peer records of the ring's view
	MethodChord   rpc.Method = 5 // cast: one message of a ring of textbook Chord, for comparison; number 4 was used before
	MethodDecrees rpc.Method = 6 // revocations and key changes of a closed ring
	MethodClock   rpc.Method = 7 // the time by a peer's clock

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

	MethodTimes    rpc.Method = 38 // how long the stages of a peer's work take, for people
	MethodFindings rpc.Method = 39 // what a peer finds wrong with itself, for the doctor of another
	MethodRunLog   rpc.Method = 51 // which tasks a peer ran lately, for people

	MethodSample rpc.Method = 48 // how long the voters of some keys take to answer a peer

	MethodBlocks   rpc.Method = 35 // ranges of blocks that tasks hand on
	MethodRuns     rpc.Method = 36 // which of some runs a peer goes on with, so that others keep their blocks
	MethodRunEnded rpc.Method = 37 // cast: remove the blocks of a run
	MethodRunTaken rpc.Method = 47 // the caller owns some runs from now on; the answer has those of which the peer has blocks

	MethodFences   rpc.Method = 50 // like MethodFence, for several shards and namespaces
	MethodScanBank rpc.Method = 52 // like MethodScan, for all shards of a bank that the peer keeps
	MethodReads    rpc.Method = 53 // like MethodRead, for keys of any shards

	MethodExport rpc.Method = 49 // a page of a shard's live records, for a backup

	MethodRaft   rpc.Method = 42 // cast: one message of a shard's Raft group
	MethodLog    rpc.Method = 43 // ask a member of the group
	MethodFollow rpc.Method = 44 // changes of an ordered namespace from a revision on
	MethodCopy   rpc.Method = 46 // a part of a copy of all ordered namespaces of a shard

	MethodForward rpc.Method = 54 // pass MethodLog, MethodFollow or MethodPing on to a peer that the caller cannot reach
	MethodMember  rpc.Method = 55 // whether a peer is a member of the ring yet
	MethodAppend  rpc.Method = 58 // append events to a table, at the leader of its log
	MethodLogRoom rpc.Method = 64 // how much room a member of logs has on its disk and in its quota

	// Guests call members by the methods of the control socket. The messages are split into parcels.
	MethodParcel rpc.Method = 40 // a part of a request that a guest sends
	MethodRest   rpc.Method = 41 // a further part of the answer

	MethodReport rpc.Method = 45 // the state of a peer and of the shards that it keeps

	MethodCtlPut    rpc.Method = 100
	MethodCtlGet    rpc.Method = 101
	MethodCtlDel    rpc.Method = 102
	MethodCtlList   rpc.Method = 103
	MethodCtlSubmit rpc.Method = 104
	MethodCtlJob    rpc.Method = 105
	MethodCtlJobs   rpc.Method = 106
	MethodCtlWait   rpc.Method = 107
	MethodCtlCancel rpc.Method = 108
	MethodCtlStatus rpc.Method = 110
	MethodCtlRing   rpc.Method = 111
	MethodCtlLeave  rpc.Method = 112
	MethodCtlPing   rpc.Method = 113
	MethodCtlTrace  rpc.Method = 115
	MethodCtlLookup rpc.Method = 116
	MethodCtlForget rpc.Method = 117
	MethodCtlInvite rpc.Method = 118

	MethodCtlBegin    rpc.Method = 120 // begin a large value
	MethodCtlPutChunk rpc.Method = 121
	MethodCtlCommit   rpc.Method = 122
	MethodCtlOpen     rpc.Method = 123 // begin to read a value of any size
	MethodCtlGetChunk rpc.Method = 124

	MethodCtlNamespace    rpc.Method = 125 // settings of a namespace
	MethodCtlNamespaces   rpc.Method = 126
	MethodCtlSetNamespace rpc.Method = 127

	MethodCtlWatch     rpc.Method = 128
	MethodCtlWatchNext rpc.Method = 129 // more events of a watch
	MethodCtlWatchEnd  rpc.Method = 130

	MethodCtlSwap     rpc.Method = 131 // change a register
	MethodCtlRegister rpc.Method = 132 // read one
	MethodCtlTop      rpc.Method = 133 // tasks of all peers
	MethodCtlTimes    rpc.Method = 134 // how long the stages of all peers' work take
	MethodCtlSample   rpc.Method = 135 // how long the voters of some keys take to answer a peer
	MethodCtlRuns     rpc.Method = 136 // which tasks all peers ran lately
	MethodCtlOverview rpc.Method = 137 // the ring at a glance
	MethodCtlRevoke   rpc.Method = 140 // exclude a peer from a closed ring
	MethodCtlRotate   rpc.Method = 141 // replace the key of a closed ring
	MethodCtlDoctor   rpc.Method = 142 // problems of this peer
	MethodCtlGrant    rpc.Method = 143 // let a peer write in the namespace that this one owns

	MethodCtlPeers      rpc.Method = 150 // the state of all peers
	MethodCtlHealth     rpc.Method = 151 // problems in the ring
	MethodCtlForgetPlan rpc.Method = 152 // what it would mean to retire some peers
	MethodCtlForgetAll  rpc.Method = 153 // retire several peers at once

	MethodCtlSetRegister    rpc.Method = 155 // change or delete a register, or let it expire
	MethodCtlCount          rpc.Method = 156 // add to the number in a register
	MethodCtlRegisters      rpc.Method = 157 // a page of registers
	MethodCtlWatchRegisters rpc.Method = 158 // begin a watch of registers

	MethodCtlBackup       rpc.Method = 160 // begin a backup
	MethodCtlBackupPage   rpc.Method = 161 // records of a shard
	MethodCtlBackupChunk  rpc.Method = 162 // of a large value
	MethodCtlRestore      rpc.Method = 163 // ask whether the ring accepts a backup
	MethodCtlRestoreBlock rpc.Method = 164 // bring a block of a backup

	MethodCtlInputs       rpc.Method = 165 // bring inputs for a later job, in parts
	MethodCtlSubmitInputs rpc.Method = 166 // submit a job with such inputs
	MethodCtlResults      rpc.Method = 167 // results of a job, as they come

	MethodCtlChangeNamespace rpc.Method = 170 // change only the settings that are named
	MethodCtlTxn             rpc.Method = 171 // read and change keys of an ordered namespace at once
	MethodCtlLock            rpc.Method = 172 // one step of taking, keeping or leaving a lock
	MethodCtlLeader          rpc.Method = 173 // who leads an election
	MethodCtlGuard           rpc.Method = 174 // have a lock protect keys
	MethodCtlBackupOrdered   rpc.Method = 175 // keys and guards of an ordered namespace
	MethodCtlRestoreOrdered  rpc.Method = 176 // bring a block of an ordered namespace
	MethodCtlGuards          rpc.Method = 177 // which locks protect keys

	MethodCtlMapReduce     rpc.Method = 180 // begin a MapReduce
	MethodCtlMapReduceNext rpc.Method = 181 // bring parts of files that it reads, and get rows
	MethodCtlMapReduceEnd  rpc.Method = 182

	MethodCtlRun            rpc.Method = 183 // begin, renew or end a backup or a restore
	MethodCtlRestoreBegin   rpc.Method = 184 // prepare an ordered namespace
	MethodCtlRestoreKeys    rpc.Method = 185 // bring a block of its keys
	MethodCtlRestorePublish rpc.Method = 186 // make them visible
	MethodCtlBackedUp       rpc.Method = 187 // whether a backup holds what an ordered namespace refers to

	MethodCtlAppend        rpc.Method = 190 // append events to a table
	MethodCtlReadTable     rpc.Method = 191 // a page of its events
	MethodCtlTableInfo     rpc.Method = 192
	MethodCtlTables        rpc.Method = 193
	MethodCtlMakeTable     rpc.Method = 194
	MethodCtlKeepTable     rpc.Method = 195 // change what a table keeps
	MethodCtlDropTable     rpc.Method = 196
	MethodCtlMadeTable     rpc.Method = 197 // the state of a table that a query has made
	MethodCtlMakeRows      rpc.Method = 198 // begin a version of such a table
	MethodCtlPublish       rpc.Method = 199 // make that version visible
	MethodCtlDropMadeTable rpc.Method = 200
	MethodCtlStartStream   rpc.Method = 201
	MethodCtlStreams       rpc.Method = 202
	MethodCtlStopStream    rpc.Method = 203
)
