package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/chorus-net/chorus/overlay/client"
)

func Example() {
	ctx := context.Background()
	c, err := client.Dial(ctx, "/var/lib/app")
	if errors.Is(err, client.ErrNoPeer) {
		log.Fatal("start one first: peer run --home /var/lib/app")
	} else if err != nil {
		log.Fatal(err)
	}
	defer c.Close()

	receipt, err := c.Put(ctx, "photos/7", []byte("jpeg"), client.WithW(client.LevelAll))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(len(receipt.Acks), "replicas have it")

	id, err := c.Submit(ctx, client.JobSpec{
		Code:   client.Code{Func: "sha256"},
		Inputs: [][]byte{[]byte("a"), []byte("b")},
	})
	if err != nil {
		log.Fatal(err)
	}
	job, err := c.Wait(ctx, id)
	if err != nil {
		log.Fatal(err)
	}
	for _, r := range job.Results {
		fmt.Printf("%s, by %s\n", r.Output, r.Peer)
	}
}

// dial connects to the peer that runs in a home.
func dial(ctx context.Context) *client.Client {
	c, err := client.Dial(ctx, "/var/lib/app")
	if err != nil {
		log.Fatal(err)
	}
	return c
}

// A program keeps its copy of some settings up to date.
func ExampleClient_Watch() {
	ctx := context.Background()
	c := dial(ctx)
	defer c.Close()
	watch, err := c.Watch(ctx, client.WatchSpec{Prefix: "config/", Existing: true})
	if err != nil {
		log.Fatal(err)
	}
	defer watch.Close(ctx)
	for {
		event, err := watch.Next(ctx)
		if err != nil {
			log.Print(err) // another watch can go on at watch.Cursor()
			return
		}
		fmt.Println(event.Kind, event.Key)
	}
}

// The holder of a lock changes two keys at once. The namespace is ordered: peer ns set jobs --class ordered.
func ExampleClient_Lock() {
	ctx := context.Background()
	c := dial(ctx)
	defer c.Close()
	lock, err := c.Lock(ctx, "jobs/nightly")
	if err != nil {
		log.Fatal(err)
	}
	defer lock.Unlock(ctx)
	token := lock.Token()
	result, err := c.Txn(lock.Context(ctx), client.Txn{
		Token: &token,
		If:    []client.Condition{{Key: "jobs/open/7", Exists: true}},
		Then:  []client.Step{{Do: "delete", Key: "jobs/open/7"}, {Do: "put", Key: "jobs/done/7"}},
	})
	fmt.Println(result.Succeeded, err)
}

// A program appends an event, and reads the table from that event on.
func ExampleClient_Append() {
	ctx := context.Background()
	c := dial(ctx)
	defer c.Close()
	result, err := c.Append(ctx, client.AppendSpec{Table: "clicks", Events: [][]byte{[]byte(`{"page":"/shop"}`)}})
	if err != nil {
		log.Fatal(err)
	}
	for event, err := range c.ReadTable(ctx, client.ReadTableSpec{Table: "clicks", From: result.First}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%d %s\n", event.Position, event.Data)
	}
}
