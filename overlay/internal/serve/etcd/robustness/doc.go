// Package robustness puts an ordered namespace to the test by which etcd's developers look for lost writes and broken
// watches: their traffic, their model of what an etcd may answer, and their validators. Peers are processes, of which one
// after the other is killed meanwhile.
//
//	make robustness
//	go test -v . -run 'TestRobustness/EtcdPut$' -kills 20
//
// What the traffic did, and in what order, is read from the log of the namespace when it is over. If a validator finds a
// fault, the history is kept in the folder that the test names.
//
// It is a module of its own, so that no program of the project depends on etcd's tests.
package robustness
