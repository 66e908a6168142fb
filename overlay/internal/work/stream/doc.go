// Package stream runs the streams of a ring: continuous queries over the windows of a table that grows.
//
//	catalog.go  the list of streams: starting and listing
//	stop.go     stopping, and what remains for a stream that continues
//	driver.go   which of them this peer runs
//	begin.go    the first state of a stream
//	runner.go   one stream: its steps
//	input.go    reading its table
//	state.go    what another peer needs to go on
//	answer.go   the rows of windows, or why they failed
//	output.go   rows, late events and failed windows, as appends
//	engine.go   answers by the program peer-sql
//	clock.go    the time, when this machine's clock is wrong
//
// # Who runs a stream
//
// Streams are keys of the ordered namespace "streams". Each peer sees by its own fences whether the namespace exists, so a ring
// without streams has no messages about them. Once it exists, the peers that have peer-sql watch it. Whoever gets the lock of a
// stream runs it. The others do nothing until they see that the lock has gone.
//
// # Each window once
//
// The runner works in steps. A step takes the next events at one time, and gives windows that are complete and events that are
// late. If it gives any:
//
//  1. The runner saves the state before the step, the position up to which the step reads, and its time. That is one transaction
//     with the token of the lock. So only the holder of the lock begins a step.
//  2. It asks the query of the windows meanwhile.
//  3. It appends the answers, with numbers that follow from the number of the step. The table counts each number once.
//
// Whoever takes over reads the events of the open windows from the table again, and repeats the last step. The same state, events and
// time give the same windows. If their answers had been appended, the table knows the numbers.
//
// The answers of a step that have more than 1 MiB take several appends. A reader may see some of them earlier than others. If a
// peer dies between them, each row still counts once, provided that the query gives the same rows in the same order again:
// one with random() does not.
//
// # Failed windows
//
// If the query fails by the events of a step, the runner asks for half of its windows at a time, until it has those that fail. It appends them
// to the table of failed windows, with the numbers of the step. Any other error ends the runner, and the step is repeated.
//
// # Continuing
//
// The results say which windows have appeared, so a stream continues whatever has stopped the one before it. It reads its table from
// the start, and gives the windows after the last result and those that failed. Stop keeps the last state under the key "stopped". From that
// the next stream takes the counts, the position up to which late events are listed, and the step that was under way. It finishes that
// step first, by the old query and with the old numbers. It cannot do so for a query that joins files, since Stop deletes them.
package stream
