package overlay_test

import (
	"context"
	"fmt"
	"log"

	"github.com/chorus-net/chorus/compute/sql"
	"github.com/chorus-net/chorus/overlay"
)

// An append with a sender and a number counts once, so it is safe to repeat after an error.
func ExampleNode_Append() {
	ctx := context.Background()
	node := startPeer(ctx, nil)
	defer node.Close()
	for range 2 {
		result, err := node.Append(ctx, overlay.AppendSpec{
			Table: "clicks", Sender: "web1", Number: 1,
			Events: [][]byte{[]byte(`{"page":"/"}`), []byte(`{"page":"/shop"}`)},
		})
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(result.First, result.Next, result.Repeated)
	}
	// Output:
	// 1 3 false
	// 1 3 true
}

// A reader begins at any position. With Follow it would wait for further events at the end.
func ExampleNode_ReadTable() {
	ctx := context.Background()
	node := startPeer(ctx, nil)
	defer node.Close()
	events := [][]byte{[]byte(`{"page":"/"}`), []byte(`{"page":"/shop"}`), []byte(`{"page":"/cart"}`)}
	if _, err := node.Append(ctx, overlay.AppendSpec{Table: "clicks", Events: events}); err != nil {
		log.Fatal(err)
	}
	for event, err := range node.ReadTable(ctx, overlay.ReadTableSpec{Table: "clicks", From: 2}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%d %s\n", event.Position, event.Data)
	}
	// Output:
	// 2 {"page":"/shop"}
	// 3 {"page":"/cart"}
}

// A stream counts the clicks of each minute into another table. Some peer of the ring needs the program peer-sql.
func ExampleNode_StartStream() {
	ctx := context.Background()
	node := startPeer(ctx, nil)
	defer node.Close()
	click := []byte(`{"at":"2024-05-01T10:00:07Z","page":"/shop"}`)
	if _, err := node.Append(ctx, overlay.AppendSpec{Table: "clicks", Events: [][]byte{click}}); err != nil {
		log.Fatal(err)
	}
	_, err := node.StartStream(ctx, overlay.StreamSpec{
		Question: "select page, count(*) as n from clicks group by page, window(1 minute)",
		Table:    "clicks",
		Into:     "counts",
	})
	if err != nil {
		log.Fatal(err)
	}
	for row, err := range node.ReadTable(ctx, overlay.ReadTableSpec{Table: "counts", Follow: true}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Printf("%s\n", row.Data)
		break // the stream goes on until StopStream
	}
}

// A query reads tables of the ring, and files whose names stand in single quotes. It needs the program peer-sql.
func ExampleQuery() {
	ctx := context.Background()
	node := startPeer(ctx, nil)
	defer node.Close()
	sales := [][]byte{[]byte(`{"region":"north","amount":2}`), []byte(`{"region":"north","amount":5}`)}
	if _, err := node.Append(ctx, overlay.AppendSpec{Table: "sales", Events: sales}); err != nil {
		log.Fatal(err)
	}
	type total struct {
		Region string
		Total  float64
	}
	query := sql.Question{SQL: "select region, sum(amount) as total from sales group by region"}
	for row, err := range overlay.Query[total](ctx, node, query) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(row.Region, row.Total)
	}
}
