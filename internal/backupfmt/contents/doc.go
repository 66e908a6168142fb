// Package contents knows which keys of a backup belong together: a table with its batches or rows, a stream with its
// tables and files, a tree of ZooKeeper, a large value with its chunks.
//
// It does no I/O, and its types belong to one goroutine at a time. It serves three steps:
//
//   - [Cut] chooses the revisions at which a backup reads streams and their tables, so that they fit together.
//   - [Contents] takes in the blocks of a file, as it is written or read, and names what is not whole.
//   - [Selection] tells a restore which keys belong to what it brings back.
//
// For example:
//
//	var c contents.Contents
//	for each block {
//		err = c.Add(kind, content)
//	}
//	flaws := c.Check()
//	chosen := c.Select("clicks/")
//
// Blocks may come in any order, since files of format 1 have plain keys first. Contents keeps some 200 bytes for each batch of a
// table, and nothing for other keys.
package contents
