// Package backupfmt is the format of a backup file: a header, blocks that each have a
// checksum, and a closing block with the totals. It knows nothing of rings and records; package
// overlay/client fills the blocks, and overlay reads them.
//
// A [Writer] and a [Reader] belong to one goroutine each. They hold one block in memory.
//
//	w, err := backup.NewWriter(file, nil)
//	err = w.Block(backup.KindInfo, info)
//	err = w.Block(backup.KindRecords, records)
//	err = w.Close(totals) // the file is whole only with this
//
// # File
//
// Integers are big-endian.
//
//	 0  magic, 8 bytes: 89 'C' 'H' 'O' 'R' 'U' 'S' 0a
//	 8  format, 2 bytes: 2        10  flags: bit 0 encrypted    11  zero
//	12  Argon2id: passes, 4 bytes; KiB of memory, 4 bytes; lanes, 1 byte; 3 zero
//	24  salt, 32 bytes            56  zero, 4 bytes
//	60  CRC-32C of all before
//
// Blocks follow, numbered from 0:
//
//	 0  kind     1  zero, 3 bytes     4  length of the content in the file, 4 bytes
//	 8  CRC-32C of the block's number (8 bytes), its first 8 bytes and its content
//	12  the content
//
// The number in the checksum tells a block that is missing, repeated or in another place. The last
// block has kind [KindEnd], and nothing comes after it.
//
// A reader passes over blocks of a [Kind] that it does not know. Format 2 has added [KindKeys] and [KindDeleted], which no
// reader may pass over. Files of format 1 are still read.
//
// # Encryption
//
// The key is Argon2id of the passphrase and the salt. The content of each block is sealed with
// AES-256-GCM: the nonce is the block's number in 12 bytes, which no other block under the key
// has, since each file has a salt of its own; the header and the kind are authenticated with it.
package backupfmt
