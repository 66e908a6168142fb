package data_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/chorus-net/chorus/overlay"
	"github.com/chorus-net/chorus/overlay/data"
)

// Count words, on a peer that Main starts.
func Example() {
	words := data.NewFamily("words/v1")
	split := data.FlatMap(words, "split", func(_ context.Context, _ int, line string, emit func(string, int)) error {
		for word := range strings.FieldsSeq(line) {
			emit(word, 1)
		}
		return nil
	})
	add := data.Reduce(words, "add", func(a, b int) int { return a + b })

	data.Main(words, func(ctx context.Context, node *overlay.Node) error {
		lines := data.From(slices.All([]string{"to be or", "not to be"}))
		counts, err := split.Of(lines).ReduceByKey(add).Sort().Collect(ctx, node)
		fmt.Println(counts)
		return err
	})
	// Output: [{be 2} {not 1} {or 1} {to 2}]
}

func ExampleLeftJoin() {
	data.Main(data.NewFamily("none/v1"), func(ctx context.Context, node *overlay.Node) error {
		names := data.From(maps.All(map[int]string{1: "Ada", 2: "Bob"}))
		orders := data.From(maps.All(map[int]string{2: "tea", 3: "jam"}))
		for row, err := range data.LeftJoin(names, orders).Sort().Rows(ctx, node) {
			if err != nil {
				return err
			}
			fmt.Printf("%s %q %t\n", row.Value.Left, row.Value.Right, row.Value.HasRight)
		}
		return nil
	})
	// Output:
	// Ada "" false
	// Bob "tea" true
}

func ExampleGroup() {
	family := data.NewFamily("lengths/v1")
	byLength := data.Map(family, "by length", func(_ context.Context, _ int, word string) (int, string, error) { return len(word), word, nil })

	data.Main(family, func(ctx context.Context, node *overlay.Node) error {
		words := data.From(slices.All([]string{"tea", "milk", "jam"}))
		groups, err := data.Group(byLength.Of(words)).Sort().Collect(ctx, node)
		fmt.Println(groups)
		return err
	})
	// Output: [{3 [tea jam]} {4 [milk]}]
}

// Each round sends a new parameter to a set that stays at the peers.
func ExampleSet_Keep() {
	family := data.NewFamily("prices/v1")
	above := data.FilterWith(family, "above", func(least float64, _ int, price float64) bool { return price > least })

	data.Main(family, func(ctx context.Context, node *overlay.Node) error {
		prices := data.From(slices.All([]float64{3, 12, 40, 7})).Keep()
		defer prices.Drop()
		for _, least := range []float64{5, 10, 20} {
			n, err := above.With(least).Of(prices).Count(ctx, node)
			if err != nil {
				return err
			}
			fmt.Println(n, "above", least)
		}
		return nil
	})
	// Output:
	// 3 above 5
	// 2 above 10
	// 1 above 20
}

func ExampleFunc_Try() {
	family := data.NewFamily("numbers/v1")
	parse := data.MapValues(family, "parse", func(_ context.Context, _ int, text string) (int, error) { return strconv.Atoi(text) })
	add := data.Reduce(family, "add", func(a, b int) int { return a + b })

	data.Main(family, func(ctx context.Context, node *overlay.Node) error {
		good, bad := parse.Try(data.From(slices.All([]string{"4", "five", "6"})))
		sum, err := good.Reduce(ctx, node, add)
		if err != nil {
			return err
		}
		rejected, err := bad.Collect(ctx, node)
		for _, row := range rejected {
			fmt.Printf("row %d: %s\n", row.Key, row.Value.Reason)
		}
		fmt.Println("sum:", sum)
		return err
	})
	// Output:
	// row 1: strconv.Atoi: parsing "five": invalid syntax
	// sum: 10
}

// A saved set is a table. SQL reads this one as: select key, value from stock.
func ExampleSet_Save() {
	data.Main(data.NewFamily("none/v1"), func(ctx context.Context, node *overlay.Node) error {
		if err := data.From(maps.All(map[string]int{"tea": 3, "jam": 5})).Save(ctx, node, "stock"); err != nil {
			return err
		}
		stock, err := data.Load[string, int]("stock").Sort().Collect(ctx, node)
		fmt.Println(stock)
		return err
	})
	// Output: [{jam 5} {tea 3}]
}

// Any node of the ring can ask for the result of a durable run, also after the first one has stopped.
func ExampleSet_Start() {
	data.Main(data.NewFamily("none/v1"), func(ctx context.Context, node *overlay.Node) error {
		job, err := data.From(maps.All(map[int]string{10: "ten", 9: "nine"})).Sort().Start(ctx, node)
		if err != nil {
			return err
		}
		for row, err := range data.Result[int, string](ctx, node, job) {
			if err != nil {
				return err
			}
			fmt.Println(row.Key, row.Value)
		}
		return nil
	})
	// Output:
	// 9 nine
	// 10 ten
}
