// Command peer is a peer of a Chorus ring, and what people do with one.
//
// Each command has a file named after it, or a few that begin with its name. A command parses its flags, calls a package that
// does the work, and prints the result: as a table for people, or with -o json as one document a line. No files depend on each
// other in a circle.
//
//	root.go        the tree of all commands
//	configure.go   what happens before a command runs
//	ignored.go     refuses or warns of flags that would do nothing
//	unknown.go     errors for unknown commands and flags, with suggestions
//	internal/cli   what all commands share: the console, settings, types of flags, printing and advice
//	internal/lab   the commands bench, netsim and demo
//
// Commands that talk to a running peer do so through package overlay/client;
// those that are a peer, or start several, use overlay and netsim.
//
// What a command opens to others has to be asked for. peer run makes no ring by itself: that takes
// peer init, since a mistyped --home would otherwise found a second one. Metrics are served only
// with --metrics, and beyond loopback only to readers that show a token.
package main
