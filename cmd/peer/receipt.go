package main

import (
	"fmt"
	"io"

	"github.com/chorus-net/chorus/cmd/peer/internal/cli"
	"github.com/chorus-net/chorus/overlay/client"
)

// printReceipt prints how many replicas have stored what a put or a delete wrote. verb is "stored" or
// "deleted".
func printReceipt(c *cli.Console, verb string, r client.Receipt) error {
	if r.Hints == nil { // so that JSON has an empty list and not null
		r.Hints = []string{}
	}
	return c.Print(r, func(out io.Writer) {
		if c.Quiet {
			return
		}
		synced := 0
		ids, names := make([]string, len(r.Acks)), make(cli.PeerNames)
		for i, a := range r.Acks {
			ids[i], names[a.Peer] = a.Peer, a.Name
			if a.Synced {
				synced++
			}
		}
		if len(r.Acks) < r.W { // in an ordered namespace only the leader knows which replicas have the write
			fmt.Fprintf(out, "%s %s at version %s: %d or more of %d replicas synced it, led by %s\n",
				verb, cli.Quoted(r.Key), r.Version, r.W, r.N, cli.Visible(names.List(ids)))
			return
		}
		fmt.Fprintf(out, "%s %s at %d of %d replicas, %d synced (%s), needed %d\n",
			verb, cli.Quoted(r.Key), len(r.Acks), r.N, synced, cli.Visible(names.List(ids)), r.W)
		if len(r.Hints) > 0 {
			fmt.Fprintf(out, "%s stored it as a hint for the other replicas: reads do not find it until it is handed over\n", cli.PeerNames(nil).List(r.Hints))
		}
		if r.Chunks > 0 {
			fmt.Fprintf(out, "%s in %d chunks, %d of them there already\n", cli.ByteCount(r.Bytes), r.Chunks, r.Reused)
		}
	})
}
