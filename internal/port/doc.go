// Package port decides who may use a port that a peer opens for the clients of etcd or ZooKeeper.
//
// It owns the TLS handshake, the check of client certificates and addresses, the log lines about refused callers, and
// the reading of certificate files. It does not check the token, since each protocol carries that in its own way.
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
// All methods of a Guard may be called from any goroutine.
package port
