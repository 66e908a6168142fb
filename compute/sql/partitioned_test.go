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

// When the rows of one partition of a table change, peers are asked for that partition alone.
func TestKnownCopartitioned(t *testing.T) {
	t.Parallel()
	known, asked := make(memory), 0
	ask := func(parts ...string) string {
		asked = 0
		q := Question{Known: known, Peers: func(_ context.Context, p Parts) (files []string, err error) {
			for i, reads := range p.Alike {
				b, err := io.ReadAll(reads["a"][0])
				if err != nil {
					return nil, err
				}
				files = append(files, filepath.Join(p.Folder, fmt.Sprint("answer", i)))
				if err := os.WriteFile(files[i], b, 0o600); err != nil {
					return nil, err
				}
				asked++
			}
			return files, nil
		}}
		p := Parts{SQL: "x", Folder: t.TempDir()}
		for _, text := range parts {
			read := func(s string) []*io.SectionReader {
				return []*io.SectionReader{io.NewSectionReader(strings.NewReader(s), 0, int64(len(s)))}
			}
			p.Alike = append(p.Alike, map[string][]*io.SectionReader{"a": read(text), "b": read("same")})
		}
		files, err := q.askCopartitioned(t.Context(), p, nil)
		if err != nil {
			t.Fatal(err)
		}
		all := make([]string, len(files))
		for i, f := range files {
			b, err := os.ReadFile(f)
			if err != nil {
				t.Fatal(err)
			}
			all[i] = string(b)
		}
		return strings.Join(all, " ")
	}
	for _, c := range []struct {
		parts string
		asked int
	}{{"1 2 3", 3}, {"1 2 3", 0}, {"1 4 3", 1}, {"4 1 5", 1}} {
		if got := ask(strings.Fields(c.parts)...); got != c.parts || asked != c.asked {
			t.Errorf("parts %s: %s, for which %d were asked, want %d", c.parts, got, asked, c.asked)
		}
	}
}
