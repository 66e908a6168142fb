// Pagerank ranks pages in 20 rounds of joins. Each line of the files on its command line has a page, and a page that it links to.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/data"
)

var (
	family = data.NewFamily("pagerank/v1")
	parse  = data.Map(family, "parse", func(_ context.Context, _ data.Place, line string) (from, to string, err error) {
		_, err = fmt.Sscan(line, &from, &to)
		return from, to, err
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
	ctx := context.Background()
	node := must(overlay.Join(ctx, overlay.Config{Create: true, Listen: []string{"/ip4/127.0.0.1/tcp/0"}, Funcs: []overlay.AnyFunc{family}}))
	defer node.Close()
	links := data.Group(parse.Of(data.Lines(os.Args[1:]...)).Distinct()).Keep()
	ranks := one.Of(links)
	for range 20 {
		ranks = damp.Of(spread.Of(data.Join(links, ranks)).ReduceByKey(add))
	}
	for _, row := range must(ranks.Sort().Collect(ctx, node)) {
		fmt.Printf("%s %.3f\n", row.Key, row.Value)
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
