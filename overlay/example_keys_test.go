package overlay_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"strings"

	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/client"
)

func ExampleNode_Delete() {
	ctx := context.Background()
	node := startPeer(ctx, nil)
	defer node.Close()
	if _, err := node.Put(ctx, "greeting", []byte("hello")); err != nil {
		log.Fatal(err)
	}
	if _, err := node.Delete(ctx, "greeting"); err != nil {
		log.Fatal(err)
	}
	_, err := node.Get(ctx, "greeting")
	fmt.Println(errors.Is(err, overlay.ErrNotFound))
	// Output: true
}

// DeletePrefix returns how many keys it has deleted.
func ExampleNode_DeletePrefix() {
	ctx := context.Background()
	node := startPeer(ctx, nil)
	defer node.Close()
	for _, key := range []string{"cache/a", "cache/b", "photos/7"} {
		if _, err := node.Put(ctx, key, nil); err != nil {
			log.Fatal(err)
		}
	}
	fmt.Println(node.DeletePrefix(ctx, client.DeletePrefixSpec{Prefix: "cache/"}))
	fmt.Println(node.List(ctx, "", "", 10))
	// Output:
	// 2 <nil>
	// [photos/7] <nil>
}

// A large value is written and read in chunks, and is never in memory as a whole.
func ExampleNode_PutStream() {
	ctx := context.Background()
	node := startPeer(ctx, nil)
	defer node.Close()
	film := strings.NewReader(strings.Repeat("frame", 200_000)) // or an *os.File
	if _, err := node.PutStream(ctx, "films/one", film); err != nil {
		log.Fatal(err)
	}
	value, err := node.GetStream(ctx, "films/one")
	if err != nil {
		log.Fatal(err)
	}
	defer value.Close()
	fmt.Println(io.Copy(io.Discard, value))
	// Output: 1000000 <nil>
}

// A watch reports the changes under a prefix that are made after it began.
func ExampleNode_Watch() {
	ctx := context.Background()
	node := startPeer(ctx, nil)
	defer node.Close()
	watch, err := node.Watch(ctx, client.WatchSpec{Prefix: "config/"})
	if err != nil {
		log.Fatal(err)
	}
	defer watch.Close()
	if _, err := node.Put(ctx, "config/colour", []byte("blue")); err != nil {
		log.Fatal(err)
	}
	event, err := watch.Next(ctx)
	fmt.Println(event.Kind, event.Key, err)
	// Output: put config/colour <nil>
}

// A backup is made while the ring is in use. Here it fills another ring.
func ExampleNode_Backup() {
	ctx := context.Background()
	node := startPeer(ctx, nil)
	defer node.Close()
	if _, err := node.Put(ctx, "greeting", []byte("hello")); err != nil {
		log.Fatal(err)
	}
	var file bytes.Buffer // or an *os.File
	if _, err := node.Backup(ctx, &file, client.BackupOptions{}); err != nil {
		log.Fatal(err)
	}

	other := startPeer(ctx, nil)
	defer other.Close()
	if _, _, err := other.Restore(ctx, bytes.NewReader(file.Bytes()), client.RestoreOptions{}); err != nil {
		log.Fatal(err)
	}
	record, err := other.Get(ctx, "greeting")
	fmt.Printf("%s %v\n", record.Value, err)
	// Output: hello <nil>
}
