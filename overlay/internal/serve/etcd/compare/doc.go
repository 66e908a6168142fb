// Package compare tests package etcd against a real server of etcd: the same calls to both must have the
// same answers and the same errors. It also has etcd's Go client and etcdctl work at peers while others are killed
// and join. It is a module of its own, so that no program of the project depends on the server.
package compare
