//go:build !linux

package disk

import "os"

// journaled is whether commits of Badger 4 go to a journal first. Here Badger syncs its own logs, and
// logSyncer completes that, because syncing a file need not write what was changed through a memory map of
// it.
const journaled = false

// syncLogs is needed with a journal only.
func syncLogs(string) error { return nil }

// datasync returns when the content and the length of f are on disk. On macOS, os.File.Sync also empties
// the disk's cache (F_FULLFSYNC).
func datasync(f *os.File) error { return f.Sync() }

// datasyncAsync is the same here as datasync.
func datasyncAsync(f *os.File) error { return f.Sync() }

// reserve is an optimisation for Linux.
func reserve(*os.File, int64) error { return nil }

// reserveAfter is an optimisation for Linux.
func reserveAfter(*os.File, int64, int64) bool { return false }

// writesInPlace is known on Linux only.
func writesInPlace(string) bool { return false }

// uncache is an optimisation for Linux.
func uncache(*os.File) {}
