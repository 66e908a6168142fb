// Package tasklog keeps the beginning and the end of what a task writes to its log.
//
// The beginning tells how a run was set up, and the end why it failed. In place of what lies between stands one line:
//
//	[... 81920 bytes left out ...]
//
// So a log that was cut is still plain text, which peers of all releases pass on and show. [Shorten] and [From] read that line,
// and so know where in the whole log each byte stood.
//
// The package is pure, since the scheduler's core uses it. A [Log] must not be used by several goroutines at once.
package tasklog
