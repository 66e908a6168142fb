// Package csvtext prepares CSV for the programs that read it. It quotes cells that a reader would misread, and finds those
// that a spreadsheet would run as formulas. All CSV that the command line and the HTTP API give out passes through it.
//
// It does not read users' files: package tabular does. Its types are for one goroutine.
package csvtext
