// Package drills tests all of Chorus at once: real processes with every listener and option on, a workload that uses every kind of
// state, and things that go wrong meanwhile. The package has only tests, and they need Linux.
//
// # The workload
//
// Each kind of state is a series of items, numbered from 1. One writer for each kind writes its next item, at one peer after the other,
// until a peer acknowledges it. So the account of what was acknowledged is one number for each kind, and the account at the time when a
// backup began is a copy of these numbers. A new kind of state is one more entry in the list of kinds_linux_test.go.
// Kinds that an earlier release lacks are written only while no peer is of that release.
//
// # What a drill has to show
//
//   - Nothing that was acknowledged is lost or there twice, and nothing is there that nobody wrote. Package acked judges that, at each peer.
//   - The ring heals without help, and then status, wait and doctor say that it is well.
//   - While calls fail at a peer, none of these three commands says there that all is well.
//   - No call fails with the code internal, no peer ends by itself, and no log has a panic.
//
// The drill site-lost has nine peers on three sites, 100 ms apart. It also demands that no call fails at the remaining sites if it
// begins 3 s after the loss or later. It reads all items at two peers only, since far peers take long for that.
//
// # Running them
//
//	CHORUS_E2E=1 go test ./internal/dev/drills                       # the short form
//	CHORUS_E2E=1 go test ./internal/dev/drills -drills . -rounds 10 -timeout 0
//	CHORUS_E2E=1 go test ./internal/dev/drills -run Lines -lines -v  # measures large puts and gets over slow lines
//
// The flag -drills takes a pattern of names. All drills need the program peer-sql (see package programs). Those that fill disks or cut
// networks need root, and are skipped without it.
package drills
