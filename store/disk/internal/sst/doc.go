// Package sst checks and mends the table files of Badger 4. It is the only code that knows their format.
//
// A table is a series of blocks of about 4 KiB, and then an index with the first key of each block and a Bloom filter. Each block and
// the index have a CRC-32C. Badger's own checks cannot be used, because of what Badger 4.9 does with their errors:
//
//   - A lookup takes a block that fails for one without the key, and answers from older tables.
//   - An iterator takes it for the end of the table, and so does a compaction, which then removes the table.
//   - Without the check, a compaction copies the damaged bytes under a new checksum.
//   - The index and the filter are checked once, when the table is opened, and then read from the mapped file.
//
// So this package verifies Badger's checksums itself, and adds none to the files.
//
// # While Badger is open
//
// A [Guard] checks the parts of the filters, indexes and blocks on which an answer rests. It finds the tables through unexported
// fields of Badger, which has no other way to them.
//
// Badger has no way to abort a compaction either. But it writes to its log when it has read the tables, and before it replaces
// them. The Guard is that log, and checks the tables then. If one is damaged, it keeps all files from being removed, notes how long the
// manifest is, and fails all reads. Mend then takes back the compactions that came after that place.
//
// Badger's compactors may still panic at a damaged block, or at a file that was cut short. That ends the process before anything is
// replaced, and the next start mends the table.
//
// # While Badger is closed
//
// [Mend] writes each damaged table anew, and says which ranges of keys have lost entries:
//
//	one wrong byte in a block     is corrected, since the checksum tells which it is; nothing is lost
//	more wrong bytes in a block   the keys between the blocks on both sides are in doubt; entries that prove themselves stay
//	a damaged index               is made again from the blocks; nothing is lost
//	a table that is cut or gone   the keys up to the next table of its level are in doubt, or all keys in level 0
//	a damaged manifest            the tables are merged into one level; nothing is lost
//
// One in 4,000 blocks with worse damage has the checksum of a block with one wrong byte. So a correction counts only if the keys are in
// order afterwards, and each value passes its own check.
package sst
