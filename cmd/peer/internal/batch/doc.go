// Package batch delivers the results of a list for `peer submit` and `peer job get`: to standard output, or as files into a folder.
//
// It owns the reading of list files, the names of output files, the progress bar, and the record by which a later run leaves out
// finished tasks. The tasks and their files travel by package client.
//
// # Each output whole, and once
//
// A result arrives complete before any of it is written. A file is written under a temporary name, synced and renamed, so it replaces
// a link instead of following it. All paths are opened through an os.Root, so nothing is written outside the folder, whatever suffix a
// peer reports. Two tasks never write the same file, and no task replaces an input: the later one fails instead.
//
// # The record
//
// Each finished task adds a line to a file in the user's cache, after its outputs were delivered. The line has the task's digest, which
// covers the command and the input, and the size and time of each output file. With --resume a task is left out if the record has its
// digest and its files are unchanged. The output folder holds nothing but outputs, and a lost record only costs work.
//
// Run and Fetch start a few goroutines, which have ended when they return.
package batch
