// Pagerank ranks pages in 20 rounds of joins. Each line of the files on its command line has a page, and a page that it links to.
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
	family = data.NewFamily("pagerank/v1")
	parse  = data.FlatMap(family, "parse", func(_ context.Context, _ data.Place, line string, emit func(string, string)) error {
		if pages := strings.Fields(line); len(pages) == 2 {
			emit(pages[0], pages[1])
		} else if len(pages) > 0 {
			return errors.New("a line has two pages")
		}
		return nil
	})
	one    = data.MapValues(family, "one", func(context.Context, string, []string) (float64, error) { return 1, nil })
	spread = data.FlatMap(family, "spread", func(_ context.Context, _ string, page data.Joined[[]string, float64], emit func(string, float64)) error {
		for _, to := range page.Left {
			emit(to, page.Right/float64(len(page.Left)))
		}
		return nil
	})
	add  = data.Reduce(family, "add", func(a, b float64) float64 { return a + b })
	damp = data.MapValues(family, "damp", func(_ context.Context, _ string, sum float64) (float64, error) { return 0.15 + 0.85*sum, nil })
)

func main() {
	data.Main(family, func(ctx context.Context, node *overlay.Node) error {
		links := data.Group(parse.Of(data.Lines(os.Args[1:]...)).Distinct()).Keep()
		ranks := one.Of(links)
		for range 20 {
			shares := spread.Of(data.Join(links, ranks))
			ranks = damp.Of(shares.ReduceByKey(add))
		}
		rows, err := ranks.Sort().Collect(ctx, node)
		for _, row := range rows {
			fmt.Printf("%s %.3f\n", row.Key, row.Value)
		}
		return err
	})
}
