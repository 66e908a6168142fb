package lab

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"unicode"

	"github.com/chorus-net/chorus/overlay"
)

// demoWords returns a MapReduce that counts words. Its tasks write logs.
func demoWords() *overlay.MapReducer[string, int, int] {
	return overlay.MapReduce("words/v1",
		func(ctx context.Context, line overlay.Line, emit func(string, int)) error {
			words := strings.FieldsFunc(line.Text(), func(r rune) bool { return !unicode.IsLetter(r) })
			fmt.Fprintf(overlay.Log(ctx), "%s has %d words\n", line.Input, len(words))
			for _, word := range words {
				emit(word, 1)
			}
			return nil
		},
		func(ctx context.Context, word string, counts iter.Seq[int], emit func(int)) error {
			sum := 0
			for n := range counts {
				sum += n
			}
			fmt.Fprintf(overlay.Log(ctx), "%s: %d\n", word, sum)
			emit(sum)
			return nil
		})
}
