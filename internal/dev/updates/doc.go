// Package updates writes to an ordered namespace as Kubernetes does, and checks afterwards that nothing is lost. It is for tests.
//
// Most writes compare a revision and replace a value of 2 to 8 KiB. The others are small puts, keys that never change again, large
// values, transactions of several keys, deletes, leases and compactions. All go through the port for etcd's clients, so the package
// knows no layout on disk, and works with earlier releases too.
//
// An [Account] has each confirmed write with its revision, and the writes that got no answer. From these it derives the keys and the
// history that the namespace must have. It expects to be the only writer of a namespace that was empty.
//
//	a := updates.New(512 << 10)
//	a.Fill(t, conn, 10<<20)
//	// the peer crashes, and starts again
//	a.Verify(t, conn)
//
// Only one method of an account may run at a time.
package updates
