// Words counts the words of the files on its command line with a dataset.
package main

import (
	"context"
	"fmt"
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
	data.Main(family, func(ctx context.Context, node *overlay.Node) error {
		counts := split.Of(data.Lines(os.Args[1:]...)).ReduceByKey(add)
		rows, err := counts.Sort().Collect(ctx, node)
		for _, row := range rows {
			fmt.Println(row.Key, row.Value)
		}
		return err
	})
}
