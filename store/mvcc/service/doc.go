// Package service is the interface between the front ends of ordered namespaces, such as the server for etcd's clients, and the
// driver of the logs. Commands, reads and errors are those of package mvcc, which documents their semantics. mvcctest.Local
// implements it in one process, without a log. Strangers limits the connections that have not shown a front end's token.
package service
