// Wordcount starts three peers, and has them count the words of the files on its command line by MapReduce.
package main

import (
	"context"
	"fmt"
	"iter"
	"log"
	"os"
	"strings"
	"unicode"

	"github.com/chorus-net/chorus/overlay"
)

// words is registered at each peer under its name. Give it a new name when its answers change.
var words = overlay.MapReduce("words/v1",
	func(_ context.Context, line overlay.Line, emit func(string, int)) error {
		for word := range strings.FieldsFuncSeq(line.Text(), func(r rune) bool { return !unicode.IsLetter(r) }) {
			emit(strings.ToLower(word), 1)
		}
		return nil
	},
	func(_ context.Context, _ string, counts iter.Seq[int], emit func(int)) error {
		sum := 0
		for n := range counts {
			sum += n
		}
		emit(sum)
		return nil
	})

func main() {
	if len(os.Args) < 2 {
		log.Fatal("usage: wordcount FILE...")
	}
	if err := count(context.Background(), os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func count(ctx context.Context, files []string) error {
	listen, funcs := []string{"/ip4/127.0.0.1/tcp/0"}, []overlay.AnyFunc{words}
	first, err := overlay.Join(ctx, overlay.Config{Create: true, Open: true, Shards: 16, Listen: listen, Funcs: funcs})
	if err != nil {
		return err
	}
	defer first.Close()
	for range 2 {
		node, err := overlay.Join(ctx, overlay.Config{Peers: first.Addrs(), Listen: listen, Funcs: funcs})
		if err != nil {
			return err
		}
		defer node.Close()
	}
	for row, err := range words.Run(ctx, first, overlay.Inputs{Files: files}) {
		if err != nil {
			return err
		}
		fmt.Println(row.Key, row.Value)
	}
	return nil
}
