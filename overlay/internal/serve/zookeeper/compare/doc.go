// Package compare tests package zookeeper with the programs that people have: ZooKeeper's own command line, the
// recipes of Curator and of kazoo, which are unmodified, and a real server of ZooKeeper, whose answers ours must equal.
// It starts peers as processes, and kills them.
//
// The programs are Debian's packages. `make zookeeper` says which are missing, and tests with those that are there. The
// folder clients has what runs in their languages.
package compare
