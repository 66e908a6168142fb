// Join prints the lines of two files that begin with the same word, side by side.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"

	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/data"
)

var (
	family = data.NewFamily("join/v1")
	parse  = data.Map(family, "parse", func(_ context.Context, _ data.Place, line string) (string, string, error) {
		word, rest, _ := strings.Cut(line, " ")
		return word, rest, nil
	})
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: join FILE FILE")
	}
	ctx := context.Background()
	node := must(overlay.Join(ctx, overlay.Config{Create: true, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Funcs: []overlay.AnyFunc{family}}))
	defer node.Close()
	joined := data.Join(parse.Of(data.Lines(os.Args[1])), parse.Of(data.Lines(os.Args[2])))
	for _, row := range must(joined.Sort().Collect(ctx, node)) {
		fmt.Println(row.Key, row.Value.Left, row.Value.Right)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
