// Package client talks to a running peer over the Unix socket in its home, and
// holds the vocabulary that such a conversation shares with package overlay:
// receipts, records, jobs, errors.
//
//	c, err := client.Dial(ctx, "/var/lib/app") // the peer's home
//	if err != nil {
//		return err // errors.Is(err, client.ErrNoPeer): none is running there
//	}
//	defer c.Close()
//	receipt, err := c.Put(ctx, "photos/7", jpeg, client.WithW(client.LevelAll))
//	record, err := c.Get(ctx, "photos/7") // errors.Is(err, client.ErrNotFound)
//
// Calls on keys, jobs, namespaces and the ring have the same signatures as those of
// overlay.Node, and return the same types and errors: code that states what it needs as
// an interface takes either. Watch is the exception, as each has a Watch of its own; Close
// ends a Client, and stops a Node. What is of the Node alone, such as Routing and Datastore, takes one.
// The package imports neither libp2p nor a database: a program that only talks to a
// peer stays small.
//
// # What it does not own
//
// The peer does the work; the package neither keeps nor retries anything, except for locks and for
// readers that follow a table. A Client whose peer stopped answers ErrClosed
// for ever: dial again.
//
// # Goroutines
//
// All methods may be called from any goroutine; calls share one connection and
// do not wait for each other. Each call ends with its context.
package client
