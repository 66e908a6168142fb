package store

// # Registers
//
// A register is a key that changes by compare-and-swap: CASPaxos (Rystsov 2018) on the members of
// the key's shard, under its epoch. A replica keeps of each the ballot promised, the ballot
// accepted and the state accepted with it: a version that counts changes, the dot of the change, a
// value, the dots of up to 32 changes before. A change, [CAS], is
//
//	prepare  a ballot at a quorum; each promises to accept none below, and tells
//	         what it accepted
//	apply    take the state of the highest ballot; if its version is the expected
//	         one, the change makes the next version of it
//	accept   that state at a quorum
//
// and a read, like a change that does not fit, has what it found accepted again, unless a quorum
// never accepted anything: another may have seen more or less of an unfinished change, and the next
// must see the same. Both phases go to all members and take a majority of Voters and one of Next;
// refusals by epoch are those of writes, and a referral begins a new attempt in the new epoch. Both
// phases sync.
//
// A read first only looks, which syncs nothing. What it finds stays if all of a quorum accepted the
// same ballot, of the present epoch, and none promised a higher one: whoever prepares one from then
// on meets one of them, and builds on that state; whoever did before would have left a promise with
// one. A promise given in an earlier epoch may be forgotten, hence the present one. That replicas
// merely agree says nothing: see the end.
//
// What became of a change can be unknown: its coordinator died or gave up. One that repeats an
// attempt knows its earlier one by the dot, which the state tells of for 32 more changes; only if
// others have since gone further, perhaps from there, is its verdict [Unsure]. Nothing is ever made
// twice.
//
// # Registers that are deleted or expire
//
// A deletion is a change like others: it makes the next version, which has no value. That state
// stays for good, some 200 bytes and the key, and so
//
//   - the versions of a register that is set again go on rising, and a change that expects one from
//     before the deletion never fits;
//   - a late replica cannot bring the old value back: it is the older state of a register that goes
//     on, and all of the above holds of it.
//
// To expect version 0 is to expect that there is no value. Such a change may fit again after it was
// made, if others deleted what it set. So it is repeated only where the state tells that no earlier
// attempt of it was made.
//
// A value that expires carries the time, absolute. That the time has come is a change of its own:
// whoever prepares, and finds a state whose time has passed, proposes the deletion that follows
// from it, with a dot that the state determines, so that all who find out propose the same. No
// reader judges alone; a read that finds the time passed while it only looks goes on to have that
// accepted. So a register has expired for all, or for nobody.
//
// Replicas tell what time it is with each answer, and
//
//	a value expires at  the last of a quorum's clocks, and the time it is to stay
//	it has expired if   the first of a quorum's clocks says so
//
// Two quorums of one epoch share a replica. By its clock at least as much time has passed between
// the two as the value was to stay. So no value goes early, however far off the clocks are of
// replicas or callers, as long as that one is not set anew meanwhile; and it goes late by as much
// as the clocks of replicas differ. Where voters were replaced since, the quorums may share none,
// and a value may go early, by no more than that.
//
// That a state is a deletion, or when it expires, lies in its dot, whose two highest bits say so.
// Peers of earlier releases hand a dot on as it is, and thus keep what they do not know: to them a
// register that was deleted is empty at the version of its deletion, and one that expires stays.
// The dots of earlier changes they drop; that makes more verdicts Unsure, and none wrong.
//
// The driver keeps to the rules above, with requests on registers in the place of writes, and to
// these:
//
//  8. Admission and queueing of a CASRequest, prepare or accept, are one step (rule 2),
//     [Register.Step] runs in the order of commits on what the disk then holds (rule 3), and what
//     it changed is synced before the answer.
//  9. A register that accepted something is listed, compared, handed over and counted in
//     fingerprints as the record of [Register.Record], and one that is handed over is merged by
//     [Register.Merge], in a pull and in a repair. One that only promised is not listed; once the
//     replica serves a later epoch it may be forgotten.
//  10. A dot is drawn from the peer's Clock, and names one change.
//
// Why a change that was applied is never lost. Call a state that a quorum accepted at ballot c
// chosen; the claim is that whatever is proposed at a higher ballot b builds on it. By induction
// over the proposals between c and b it is enough that b's promises tell of a ballot of at least c.
//
//   - In one epoch, b's quorum and c's share a member, as both are majorities of the same sets. It
//     accepted c before it promised b, or else it would have refused c, and what is accepted only
//     grows, merging included. Merging adds no ballot that was not proposed, and raises the promise
//     with it, so none at or above b is told.
//   - From an earlier epoch, accepted states are to prepare what records are to read: by (1) and
//     (2) above b's quorum has a member that holds c or newer.
//
// And what begins after c was chosen is not chosen below c: within the epoch promises see to that,
// at earlier ones nothing succeeds any more (1), and a later one has no ballot below c, because the
// epoch orders first. That is why a promise need not move with the shard. It binds its replica
// within one epoch, where it is on disk; the replica leaves the epoch by refusing all of it. Were
// ballots to ignore epochs, a state accepted by a minority and left behind could return from a
// dismissed voter and outrank what the new voters chose without having heard of its ballot; the
// model shows it.
//
// A horizon settles no register: the clock of its record is a ballot, below any horizon unless the
// shard was forced twice, and yet it may change. It is never dead, so none is reclaimed; a member
// that drops what a horizon covers drops the registers below it too, before it synchronises.
//
// What a replica merged it may have promised not to accept. That is harmless to the above, but
// copies say nothing about what is chosen: so nobody may infer that from replicas that merely
// agree, without asking what they have promised.
