// Package members says what the servers for the clients of etcd and ZooKeeper know about the other peers that serve their
// namespace, and about its leader.
//
// It has only the vocabulary, so that the servers and their tests need no ring. Package directory implements Cluster for a
// peer. Alone implements it for a server without one.
//
//	ctx, done, err := cluster.RequireLeader(ctx)
//	if err != nil {
//		return err // the client should try another of cluster.Members(conn.LocalAddr())
//	}
//	defer done()
package members
