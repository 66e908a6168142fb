// Package sockets lets a test replace the Unix sockets below a folder with connections in memory.
//
// A goroutine that waits on a real socket stops the virtual clock of testing/synctest. A peer and its clients find each other by
// the path of the home alone, so the replacement is found by that path too, as a mounted file system is. The product mounts nothing.
// A restore into a new home has no peer yet, and so it looks for the old ring over the network that is mounted there.
//
// All functions may be called from any goroutine.
package sockets
