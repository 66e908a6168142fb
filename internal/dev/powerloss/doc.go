// Package powerloss cuts the power of a store's disk, for its tests.
//
// A kill -9 does not test whether what was acknowledged was synced: the system
// keeps what a process wrote, also into files that it maps. So the store runs, in a
// process of its own, on a file system that this package serves over FUSE, and
// that knows of each page, length and name which of them a sync has made
// durable. Cut ends the disk: from then on it takes nothing. Restore writes down
// what a disk holds after that: what was synced, and of what was not either
// nothing, or any part of it, since disks write in the order they like.
//
// A sync of a file covers its pages, its length and the name that it was made
// with, as on ext4, XFS and Btrfs; a sync of a folder covers the names in it,
// those of new folders and renamed and removed files among them. POSIX promises
// less: that the name of a new file takes a sync of its folder, which Badger 4
// leaves out after it has written a table.
//
// There are two workloads. One calls a store directly, with records and plain values of all sizes. The other is a whole peer with an
// ordered namespace, whose segments are small, so that its log is cut and live values move all the time. Package updates writes to it
// and checks it. For each kind of file a test shows that something is lost if the disk ignores the syncs of that kind.
//
// For a long run, and for one in which a third peer catches up by a copy while the power goes at all three:
//
//	CHORUS_E2E=1 go test . -timeout 0 -losses 200
//	CHORUS_E2E=1 go test . -timeout 0 -losses 200 -run OrderedPowerLoss -peers 3
//
// The package is a module of its own, so that the product does not carry its
// dependencies, and needs Linux, /dev/fuse and the right to mount; where those
// are missing its tests are skipped and say so. They are a part of make e2e.
package powerloss
