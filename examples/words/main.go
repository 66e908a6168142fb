// Words counts the words of the files on its command line with a dataset.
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
	family = data.NewFamily("words/v1")
	split  = data.FlatMap(family, "split", func(_ context.Context, _ data.Place, line string, emit func(string, int)) error {
		for word := range strings.FieldsSeq(line) {
			emit(word, 1)
		}
		return nil
	})
	add = data.Reduce(family, "add", func(a, b int) int { return a + b })
)

func main() {
	ctx := context.Background()
	node := must(overlay.Join(ctx, overlay.Config{Create: true, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Funcs: []overlay.AnyFunc{family}}))
	defer node.Close()
	for _, row := range must(split.Of(data.Lines(os.Args[1:]...)).ReduceByKey(add).Sort().Collect(ctx, node)) {
		fmt.Println(row.Key, row.Value)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
