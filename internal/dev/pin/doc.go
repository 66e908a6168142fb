// Package pin keeps what programs and scripts rely on: names, flags, codes, numbers of messages.
// A golden file lists them, a line each. What stands in it must be offered for ever; what is new is
// added to it.
//
// It is for tests alone:
//
//	var rewrite = flag.Bool("rewrite", false, "add what is new to the golden files")
//
//	pin.Lines(t, "testdata/commands.txt", commands(), *rewrite)
package pin
