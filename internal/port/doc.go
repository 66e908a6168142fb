// Package port decides who may use a port that a peer opens for the clients of etcd or ZooKeeper, and how much memory they get.
//
// It owns the TLS handshake, the check of client certificates and addresses, the log lines about refused callers, and
// the reading of certificate files. It also reserves an address until the peer can serve it (Reserved),
// and reads the addresses that a port advertises. It does not check the token, since each protocol carries that in its own way.
//
//	guard, err := port.NewGuard(listener.Addr(), port.Config{Protocol: "etcd", TLS: config, ClientCAs: pool, Log: log})
//	caller, err := guard.Admit(ctx, tls.Server(conn, guard.TLS()))
//	switch {
//	case caller.Trusted: // serve it
//	case caller.Refusal != nil: // tell it why not
//	default: // ask for the token
//	}
//
// # Who is served
//
//	the port has           it serves
//	neither                callers that come over loopback
//	a token                callers that send it
//	client authorities     callers with a certificate of one of them
//	both                   callers that show either
//
// Callers from a trusted network are served in each of these cases.
//
// The server's own certificate encrypts the connection and lets nobody in.
//
// The guard checks a client's certificate after the handshake. So a refused client can be told why in its own
// protocol, and one whose certificate has expired can still use the token.
//
// # Memory
//
// All ports of a peer share a Budget. Each call, stream or connection has a Claim on it, which grows before its server takes the
// memory for a large request or answer. Three rules keep that from holding others up:
//
//   - A claim of up to Small bytes is not counted, and never waits.
//   - One claim at a time may exceed the budget, and does not count against the others. It never waits, so it ends, and then the
//     oldest waiter takes its place. So an answer that is larger than the budget is served, and claims that each hold a part
//     cannot wait for each other for ever.
//   - A server notes when it waits for its client. A waiter ends the claims in its way whose clients have made no progress for
//     Limits.Patience, and these clients are disconnected.
//
// So the claims have Limits.Size bytes and one answer at most, and what Claim.Add has counted after the fact.
//
// All methods of a Guard and a Budget may be called from any goroutine.
package port
