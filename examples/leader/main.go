// Leader starts three peers that take turns as the leader of an election. Each leader takes the next
// number of a sequence by a transaction, which the ring refuses once that peer no longer leads.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"strconv"
	"sync"

	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

func main() {
	ctx := context.Background()
	listen := []string{"/ip4/127.0.0.1/tcp/0"}
	first, err := overlay.Join(ctx, overlay.Config{Create: true, Open: true, Shards: 16, Listen: listen})
	check(err)
	defer first.Close()
	_, err = first.SetNamespace(ctx, overlay.Namespace{Name: "app", Class: client.ClassOrdered})
	check(err)
	_, err = first.Put(ctx, "app/turns", []byte("0"))
	check(err)

	nodes := []*overlay.Node{first}
	for range 2 {
		node, err := overlay.Join(ctx, overlay.Config{Peers: first.Addrs(), Listen: listen})
		check(err)
		defer node.Close()
		nodes = append(nodes, node)
	}
	var candidates sync.WaitGroup
	for _, node := range nodes {
		candidates.Go(func() { lead(ctx, node) })
	}
	candidates.Wait()
}

// lead waits until the node leads, counts one turn, and resigns.
func lead(ctx context.Context, node *overlay.Node) {
	leadership, err := node.Elect(ctx, "app/leader", []byte(node.Name()))
	check(err)
	record, err := node.Get(ctx, "app/turns")
	check(err)
	turn, err := strconv.Atoi(string(record.Value))
	check(err)

	token := leadership.Token()
	txn := overlay.Txn{Token: &token, Then: []overlay.Step{
		{Do: "put", Key: "app/turns", Value: []byte(strconv.Itoa(turn + 1))},
		{Do: "put", Key: "app/last", Value: []byte(node.Name())},
	}}
	_, err = node.Txn(ctx, txn)
	check(err)
	fmt.Printf("turn %d: %s leads\n", turn+1, node.Name())
	check(leadership.Unlock(ctx))

	// A former leader may not know that its turn is over. Its token no longer works, so it does no harm.
	if _, err := node.Txn(ctx, txn); !errors.Is(err, client.ErrTokenLost) {
		log.Fatalf("a former leader was not refused: %v", err)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
