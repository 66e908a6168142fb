package sql

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// memory remembers answers.
type memory map[string]string

func (m memory) Recall(_ context.Context, name, file string) (bool, error) {
	answer, ok := m[name]
	if !ok {
		return false, nil
	}
	return true, os.WriteFile(file, []byte(answer), 0o600)
}

func (m memory) Keep(_ context.Context, name, file string) error {
	b, err := os.ReadFile(file)
	m[name] = string(b)
	return err
}

// When a few of many files change, come or go, peers are asked little, and the answers are those of all files in their order.
func TestKnown(t *testing.T) {
	t.Parallel()
	known, asked := make(memory), 0
	ask := func(ids []string, text string) string {
		asked = 0
		pieces := make([]piece, len(ids))
		for i, id := range ids {
			pieces[i] = piece{io.NewSectionReader(strings.NewReader(id), 0, 1<<20), id} // its size is all that counts
		}
		q := Question{Known: known, Peers: func(_ context.Context, p Parts) (files []string, err error) {
			next := 0
			for g, size := range p.Groups {
				var answer strings.Builder
				for range size {
					id := make([]byte, 20)
					n, _ := p.Cut[next].ReadAt(id, 0)
					fmt.Fprintf(&answer, "%s ", id[:n])
					next, asked = next+1, asked+1
				}
				files = append(files, filepath.Join(p.Folder, fmt.Sprint("answer", g)))
				if err := os.WriteFile(files[g], []byte(answer.String()), 0o600); err != nil {
					return nil, err
				}
			}
			return files, nil
		}}
		files, err := q.askCached(t.Context(), Parts{SQL: text, Folder: t.TempDir()}, pieces, []string{"other"})
		if err != nil {
			t.Fatal(err)
		}
		var all strings.Builder
		for _, f := range files {
			b, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			all.Write(b)
		}
		return strings.TrimSpace(all.String())
	}
	ids := make([]string, 1000)
	for i := range ids {
		ids[i] = fmt.Sprint("file", i)
	}
	check := func(what, text string, least, most int) {
		t.Helper()
		if got, want := ask(ids, text), strings.Join(ids, " "); got != want {
			t.Errorf("%s: other rows", what)
		}
		if asked < least || asked > most {
			t.Errorf("%s: %d files were read, want %d to %d", what, asked, least, most)
		}
	}
	check("the first time", "a", 1000, 1000)
	check("nothing changed", "a", 0, 0)
	ids[500] = "changed"
	check("a file changed", "a", 1, 50)
	ids = append(ids[:200], ids[201:]...)
	check("a file went", "a", 1, 50)
	ids = append([]string{"first"}, ids...)
	check("a file came", "a", 1, 50)
	check("another query", "b", 1000, 1000)
}
