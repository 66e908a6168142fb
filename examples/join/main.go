// Join prints the lines of two files that begin with the same word, side by side.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/data"
)

var (
	family = data.NewFamily("join/v1")
	parse  = data.FlatMap(family, "parse", func(_ context.Context, _ data.Place, line string, emit func(string, string)) error {
		if word, rest, _ := strings.Cut(strings.TrimSpace(line), " "); word != "" {
			emit(word, rest)
		}
		return nil
	})
)

func main() {
	data.Main(family, func(ctx context.Context, node *overlay.Node) error {
		if len(os.Args) != 3 {
			return errors.New("usage: join FILE FILE")
		}
		left, right := parse.Of(data.Lines(os.Args[1])), parse.Of(data.Lines(os.Args[2]))
		rows, err := data.Join(left, right).Sort().Collect(ctx, node)
		for _, row := range rows {
			fmt.Println(row.Key, row.Value.Left, row.Value.Right)
		}
		return err
	})
}
