package overlay_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

// startOrdered starts a peer whose ring has an ordered namespace. Transactions, locks and elections need one.
func startOrdered(ctx context.Context, namespace string) *overlay.Node {
	node := startPeer(ctx, nil)
	if _, err := node.SetNamespace(ctx, overlay.Namespace{Name: namespace, Class: client.ClassOrdered}); err != nil {
		log.Fatal(err)
	}
	return node
}

// The first claim of a seat writes two keys at once. The second changes nothing, and learns who has the seat.
func ExampleNode_Txn() {
	ctx := context.Background()
	node := startOrdered(ctx, "hall")
	defer node.Close()
	for _, name := range []string{"anna", "bert"} {
		result, err := node.Txn(ctx, overlay.Txn{
			If: []overlay.Condition{{Key: "hall/seats/7", Missing: true}},
			Then: []overlay.Step{
				{Do: "put", Key: "hall/seats/7", Value: []byte(name)},
				{Do: "put", Key: "hall/guests/" + name, Value: []byte("7")},
			},
			Else: []overlay.Step{{Do: "get", Key: "hall/seats/7"}},
		})
		if err != nil {
			log.Fatal(err)
		}
		if result.Succeeded {
			fmt.Println(name, "has the seat")
		} else {
			fmt.Printf("%s is too late: %s has it\n", name, result.Records[0].Value)
		}
	}
	// Output:
	// anna has the seat
	// bert is too late: anna has it
}

// A write that shows the token of a lock takes effect only while the lock is held.
func ExampleNode_Lock() {
	ctx := context.Background()
	node := startOrdered(ctx, "jobs")
	defer node.Close()
	lock, err := node.Lock(ctx, "jobs/nightly")
	if err != nil {
		log.Fatal(err)
	}
	_, err = node.Put(ctx, "jobs/report", []byte("in time"), overlay.WithToken(lock.Token()))
	fmt.Println(err)

	if err := lock.Unlock(ctx); err != nil {
		log.Fatal(err)
	}
	_, err = node.Put(ctx, "jobs/report", []byte("too late"), overlay.WithToken(lock.Token()))
	fmt.Println(errors.Is(err, client.ErrTokenLost))
	// Output:
	// <nil>
	// true
}

// Elect returns once the candidate leads. Others ask for the leader's value, such as its address.
func ExampleNode_Elect() {
	ctx := context.Background()
	node := startOrdered(ctx, "app")
	defer node.Close()
	leadership, err := node.Elect(ctx, "app/scheduler", []byte("anna:8080"))
	if err != nil {
		log.Fatal(err)
	}
	defer leadership.Unlock(ctx)

	leading := leadership.Context(ctx) // ends before another candidate can lead
	leader, err := node.Leader(leading, "app/scheduler")
	fmt.Printf("%s %v\n", leader.Value, err)
	// Output: anna:8080 <nil>
}
