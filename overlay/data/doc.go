// Package data computes with typed datasets on all peers of a ring, as Spark does with RDDs.
//
// Go cannot send a function to another machine. So each function has a name in a [Family], and each peer has the family:
//
//	var (
//		words = data.NewFamily("words/v1")
//		split = data.FlatMap(words, "split", func(_ context.Context, _ data.Place, line string, emit func(string, int)) error {
//			for word := range strings.FieldsSeq(line) {
//				emit(word, 1)
//			}
//			return nil
//		})
//		add = data.Reduce(words, "add", func(a, b int) int { return a + b })
//	)
//
//	data.Main(words, func(ctx context.Context, node *overlay.Node) error {
//		counts, err := split.Of(data.Lines("books/*.txt")).ReduceByKey(add).Sort().Collect(ctx, node)
//		fmt.Println(counts)
//		return err
//	})
//
// [Main] starts the peer. A program that starts its own puts the family into Config.Funcs.
//
// A [Set] is a plan, and nothing runs until a method asks for its result. Iteration is a loop in Go. [Set.Keep] holds a set in the memory of
// the peers for later runs.
//
// # Rules for functions
//
// A function may run at any peer, on several goroutines at once, and again where a peer was lost. So its result must depend on its
// arguments alone. What else it needs is a parameter: see [ParamFunc]. It may change a value that it gets, but not its key or its parameter.
// It may use the memory of a row again once emit has returned.
//
// # Types
//
// Keys, values and parameters are numbers, strings, times, and structs, arrays, slices, maps and pointers of these. Private fields
// travel, too. A type that cannot travel is refused when the node joins. Keys cannot hold maps.
//
// docs/datasets.md is the manual, and docs/spark.md has Spark's words for the same things.
package data
