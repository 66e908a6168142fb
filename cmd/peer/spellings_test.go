package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/seeded"
	"github.com/chorus-net/chorus/internal/dev/spelled"
	"github.com/chorus-net/chorus/internal/dev/tier"
	"github.com/chorus-net/chorus/overlay/client"
)

var spellings = flag.Int("spellings", 200, "how many `cases` TestSpellings draws")

// A table gives the true answers or a named error, however it is written, and whichever way it takes. The flags that errors offer lead
// to the true answers, and plain spellings need none. Package spelled has the tables and the answers.
func TestSpellings(t *testing.T) {
	tier.Real(t)
	path := "PATH=" + filepath.Dir(programs.SQL(t)) + string(os.PathListSeparator) + os.Getenv("PATH")
	t.Parallel()
	s := newShell(t)
	s.env = []string{path}
	s.ok("init")
	ada := s.start("--name", "ada")

	var mu sync.Mutex
	ends := make(map[string]int)
	t.Cleanup(func() {
		for _, end := range slices.Sorted(maps.Keys(ends)) {
			t.Logf("%5d %s", ends[end], end)
		}
	})
	take := func(seed uint64) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			route := spellingRoutes[seed%uint64(len(spellingRoutes))]
			c := newSpellingCase(t, ada, seed, route.form)
			end := "failed"
			defer func() {
				mu.Lock()
				defer mu.Unlock()
				ends[end]++
				ends[end+": "+route.name]++
			}()
			switch {
			case !route.take(c):
				end = "refused"
			case c.followed > 0:
				end = "answered after flags"
			default:
				end = "answered"
			}
		})
	}
	// A case keeps one processor busy, and nothing here depends on time. So each processor takes cases, whatever -parallel says.
	var cases sync.WaitGroup
	slots := make(chan struct{}, runtime.GOMAXPROCS(0))
	for seed := range seeded.Series(1, *spellings) {
		slots <- struct{}{}
		cases.Go(func() {
			defer func() { <-slots }()
			take(seed)
		})
	}
	cases.Wait()
}

// spellingCase takes one case along its route.
type spellingCase struct {
	*spelled.Case
	*shell
	folder   string
	name     string // for its tables
	seed     uint64
	said     []string // the commands, and their errors
	followed int      // flags that errors have led to
}

func newSpellingCase(t *testing.T, peer *process, seed uint64, form spelled.Form) *spellingCase {
	folder, err := os.MkdirTemp("", "chorus-spellings-")
	if err != nil {
		t.Fatal(err)
	}
	c := &spellingCase{
		Case: spelled.New(seed, form), folder: folder, name: fmt.Sprint("case", seed), seed: seed,
		shell: &shell{t: t, home: peer.home, env: append(slices.Clip(peer.env), "XDG_CACHE_HOME="+filepath.Join(folder, "cache"))},
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("repeat with %s=%d and -spellings 1; the files stay in %s\n%s%s", seeded.Variable, seed, folder, c.Case, strings.Join(c.said, "\n"))
		} else if err := os.RemoveAll(folder); err != nil {
			t.Error(err)
		}
	})
	if err := c.Save(folder); err != nil {
		t.Fatal(err)
	}
	return c
}

// file returns a name in the folder of the case, as a query writes it.
func (c *spellingCase) file(name string) string { return "'" + filepath.Join(c.folder, name) + "'" }

// refusal is an error of a command, or the cause for which a stream has set something aside.
type refusal struct{ message, fix string }

var (
	fixLine = regexp.MustCompile(`(?m)^fix: (.+)$`)
	// namesPlace matches a message with a line or a column, and the file or table that has it.
	namesPlace = regexp.MustCompile(`(part-\d|copy|case\d+).*(line \d+|column )`)
)

// try runs a command. It returns its output, or the error if that is about a file.
func (c *spellingCase) try(args ...string) (string, *refusal) {
	r := c.run(args...)
	c.said = append(c.said, strings.TrimSpace(fmt.Sprintf("peer %q\n%s", args, r.err)))
	if r.code == 0 {
		return r.out, nil
	}
	found, fix := errorLine.FindStringSubmatch(r.err), fixLine.FindStringSubmatch(r.err)
	if found != nil && found[1] == string(client.CodeTimeout) {
		c.t.Fatalf("%s: %s", r.line, r.err)
	}
	named := found != nil && found[1] == string(client.CodeBadFile) && namesPlace.MatchString(found[2])
	if args[0] == "stream" { // it has one table, whose first events it judges together
		named = found != nil && strings.HasPrefix(found[2], "column ")
	}
	if !named || fix == nil {
		c.t.Fatal("the error does not name the file, the place and the remedy")
	}
	return "", &refusal{found[2], fix[1]}
}

// follow makes attempts, each with one more flag that the error before it has offered. It reports false if they end with an error.
func (c *spellingCase) follow(flags *[]string, attempt func() *refusal) bool {
	for {
		r := attempt()
		if r == nil {
			return true
		}
		next := c.Follow(r.message, r.fix, *flags)
		switch {
		case c.Demand == spelled.Plain:
			c.t.Fatal("a plain spelling was refused")
		case next == "" && c.Demand == spelled.Settled:
			c.t.Fatal("the flags that the errors offer do not lead to an answer")
		case next == "":
			return false
		}
		*flags = append(*flags, next)
		c.followed++
	}
}

// settle runs a command, with the flags that it takes.
func (c *spellingCase) settle(flags *[]string, args ...string) (out string, ok bool) {
	ok = c.follow(flags, func() (r *refusal) {
		out, r = c.try(append(slices.Clip(args), *flags...)...)
		return r
	})
	return out, ok
}

// answers asks queries of a table, and checks their rows. It reports false if one is refused.
func (c *spellingCase) answers(table string, flags []string, queries ...spelled.Query) bool {
	for _, q := range queries {
		var rows []map[string]any
		if !c.follow(&flags, func() *refusal {
			out := filepath.Join(c.folder, "answer.jsonl")
			_, r := c.try(append([]string{"sql", q.Text(table), "--out", out}, flags...)...)
			if r == nil {
				text, err := os.ReadFile(out)
				if err != nil {
					c.t.Fatal(err)
				}
				rows = c.objects(string(text))
			}
			return r
		}) {
			return false
		}
		if err := q.Check(rows); err != nil {
			c.t.Fatalf("wrong answer: %v", err)
		}
	}
	return true
}

// objects parses JSON Lines.
func (c *spellingCase) objects(text string) (rows []map[string]any) {
	d := json.NewDecoder(strings.NewReader(text))
	for d.UseNumber(); d.More(); {
		var row map[string]any
		if err := d.Decode(&row); err != nil {
			c.t.Fatalf("%v in %s", err, text)
		}
		rows = append(rows, row)
	}
	return rows
}
