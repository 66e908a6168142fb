package main

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"github.com/chorus-net/chorus/overlay"
)

// words counts how often each word stands in the Go files of Go's source tree. Words end at white space, as strings.Fields
// has it.
var words = &workload{name: "words", prepare: listSources, systems: map[string]system{plainGo: wordsByGo, chorus: wordsByChorus}, python: []string{"spark", "dask", "ray"}}

// listSources writes the names of the files to read, one a line. It leaves out the few that some system would refuse or read
// in another way: those that are not UTF-8, begin with a byte-order mark, have the bytes 28 to 31, which are white space in Python,
// or have a name that reads as a pattern or that Spark takes for hidden.
func listSources(s setup) error {
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return fmt.Errorf("find Go's source tree by go env GOROOT: %w", err)
	}
	var files []string
	tree := filepath.Join(strings.TrimSpace(string(root)), "src") + string(filepath.Separator) // it may be a link
	err = filepath.WalkDir(tree, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || filepath.Ext(path) != ".go" || strings.ContainsAny(path, "*?[{") || strings.ContainsAny(d.Name()[:1], "._") {
			return err
		}
		text, err := os.ReadFile(path)
		if utf8.Valid(text) && !strings.HasPrefix(string(text), "\ufeff") && !strings.ContainsAny(string(text), "\x1c\x1d\x1e\x1f") {
			files = append(files, path)
		}
		return err
	})
	if err != nil {
		return err
	}
	if len(files) == 0 {
		return fmt.Errorf("%s has no Go files", tree)
	}
	return os.WriteFile(filepath.Join(s.dir, "sources"), []byte(strings.Join(files[:s.scaled(len(files))], "\n")), 0o600)
}

// sources returns the files that listSources has listed.
func sources(s setup) ([]string, error) {
	list, err := os.ReadFile(filepath.Join(s.dir, "sources"))
	return strings.Split(string(list), "\n"), err
}

// wordsByGo has a map for each core, and adds them up at the end.
func wordsByGo(_ context.Context, s setup, watch *stopwatch) (digest uint64, err error) {
	files, err := sources(s)
	if err != nil {
		return 0, err
	}
	counts := make([]map[string]int, s.cores)
	err = watch.time(func() error {
		err := inParallel(s.cores, func(core int) error {
			mine := make(map[string]int)
			for i := core; i < len(files); i += s.cores {
				text, err := os.ReadFile(files[i])
				if err != nil {
					return err
				}
				for word := range strings.FieldsSeq(string(text)) {
					mine[word]++
				}
			}
			counts[core] = mine
			return nil
		})
		if err != nil {
			return err
		}
		for word, n := range addMaps(counts) {
			digest += digestOf(word, n)
		}
		return nil
	})
	return digest, err
}

// addMaps adds the numbers of all maps to the first one, and returns that.
func addMaps[K comparable](maps []map[K]int) map[K]int {
	for _, other := range maps[1:] {
		for key, n := range other {
			maps[0][key] += n
		}
	}
	return maps[0]
}

var countWords = summing("words/v1", func(line overlay.Line, emit func(string, int)) {
	for word := range strings.FieldsSeq(line.Text()) {
		emit(word, 1)
	}
})

func wordsByChorus(ctx context.Context, s setup, watch *stopwatch) (digest uint64, err error) {
	files, err := sources(s)
	if err != nil {
		return 0, err
	}
	err = withPeer(ctx, s, func(node *overlay.Node) error {
		return watch.time(func() error {
			for row, err := range countWords.Run(ctx, node, overlay.Inputs{Files: files}) {
				if err != nil {
					return err
				}
				digest += digestOf(row.Key, row.Value)
			}
			return nil
		})
	})
	return digest, err
}
