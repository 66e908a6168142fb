package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// A query after one more event converts that event alone, also if it changes the columns. The answer is that of an empty cache.
func TestQueryConvertsNewEventsAlone(t *testing.T) {
	tier.Real(t)
	path := "PATH=" + filepath.Dir(programs.SQL(t)) + string(os.PathListSeparator) + os.Getenv("PATH")
	t.Parallel()
	s := newShell(t)
	s.env = []string{path}
	s.ok("init")
	ada, cache := s.start("--name", "ada"), t.TempDir()
	ask := func(cache string, args ...string) result {
		s := &shell{t: t, home: ada.home, env: []string{path, "XDG_CACHE_HOME=" + cache}}
		return s.run(append([]string{"sql", "-o", "json"}, args...)...)
	}
	converted := 0
	for _, step := range []struct {
		event string
		want  int // files that are converted
	}{
		{`{"n":1,"day":"2024-01-31","later":null,"user":{"id":1}}`, 1},
		{`{"n":2}`, 1},
		{`{"page":"/","later":7}`, 1},
		{`{"n":0.25,"day":"2024-02-01 10:00:00"}`, 1},
		{`{"N":1e-7}`, 1},
		{`{"user":"nobody"}`, 2}, // and the piece with the object, which is text now
	} {
		ada.by("", step.event).ok("append", "clicks")
		got := ask(cache, "from clicks")
		if want := ask(t.TempDir(), "from clicks"); got.code != 0 || got.out != want.out {
			t.Errorf("after %s: %s%s, want %s", step.event, got.out, got.err, want.out)
		}
		files, _ := filepath.Glob(filepath.Join(cache, "chorus", "tables", "*.parquet"))
		if len(files)-converted != step.want {
			t.Errorf("after %s: %d files were converted, want %d", step.event, len(files)-converted, step.want)
		}
		converted = len(files)
	}
	const query = "select count(*) as events, max(n) as n, sum(later) as later from clicks"
	if got := ask(cache, query, "--share-from", "1"); !strings.Contains(got.out, `[{"events":6,"n":2.0,"later":7}]`) || !strings.Contains(got.out, `"shared"`) {
		t.Errorf("distributed: %s%s", got.out, got.err)
	}
	if got := ask(cache, query, "--type", "n=integer"); !strings.Contains(got.err, "clicks: line 4, column n") {
		t.Errorf("the error does not name the position: %s", got.err)
	}

	ada.ok("table", "drop", "clicks")
	ada.by("", strings.Repeat("{\"n\":5}\n", 7)).ok("append", "clicks")
	if got := ask(cache, "select sum(n) as n from clicks"); !strings.Contains(got.out, `[{"n":35}]`) {
		t.Errorf("a new table of the name: %s%s", got.out, got.err)
	}
}
