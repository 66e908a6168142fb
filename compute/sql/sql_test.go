package sql

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// Under the name peer-sql this program plays the engine. The query says what it does.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) != "peer-sql" {
		os.Exit(m.Run())
	}
	in := bufio.NewReader(os.Stdin)
	ask, _ := in.ReadString('\n')
	switch {
	case strings.Contains(ask, "crash"):
		panic("as asked")
	case strings.Contains(ask, "exhaust"):
		fmt.Fprintln(os.Stderr, "terminate called after throwing an instance of 'std::bad_alloc'")
		os.Exit(134)
	case strings.Contains(ask, "babble"):
		fmt.Println("{")
	case strings.Contains(ask, "refuse"):
		fmt.Println(`{"error":"no","kind":"refused"}`)
	case strings.Contains(ask, "hang"):
		_, _ = in.ReadString('\n')
	case strings.Contains(ask, "function"):
		fmt.Println(`{"engine":"0","calls":` + fmt.Sprint(!strings.Contains(ask, "ancient")) + `}`)
		_, _ = in.ReadString('\n')
		fmt.Println(`{"call":1,"function":"upper","bytes":3}` + "\n" + `abc{"call":2,"function":"other","bytes":0}`)
		said := make([]string, 3) // in any order
		for i := range 2 {
			line, _ := in.ReadString('\n')
			if said[i] = line; strings.Contains(line, `"bytes":3`) {
				output := make([]byte, 3)
				_, _ = io.ReadFull(in, output)
				said[2] = string(output)
			}
		}
		slices.Sort(said)
		if err := os.WriteFile("rows.csv", []byte(strings.Join(said, "")), 0o600); err != nil {
			panic(err)
		}
		fmt.Println(`{"rows":1}`)
	case strings.Contains(ask, "rows"):
		fmt.Println(`{"engine":"0"}`)
		_, _ = in.ReadString('\n')
		rows := `{"region":"x","total":1.50,"Last":"2024-01-31T00:00:00Z"}` + "\n" + `{"region":"y","total":null,"Last":null}` + "\n"
		if err := os.WriteFile("rows.rows", []byte(rows), 0o600); err != nil {
			panic(err)
		}
		fmt.Println(`{"columns":[{"name":"region"},{"name":"total"},{"name":"Last"}],"rows":2}`)
	case strings.Contains(ask, "part"), strings.Contains(ask, "whole"):
		fmt.Println(`{"engine":"0","files":["a.csv"]}`)
		given, _ := in.ReadString('\n')
		switch {
		case !strings.Contains(given, `"divide":true`):
			fmt.Println(`{"error":"this is no division","kind":"internal"}`)
		case strings.Contains(ask, "part"):
			fmt.Println(`{"plan":{"table":"a.csv","part":"part of x","join":"join of x","most":3},"why":""}`)
		default:
			fmt.Println(`{"plan":null,"why":"as asked"}`)
		}
	default:
		fmt.Println(`{"engine":"0","files":["a.csv"],"columns":["amount"]}`)
		given, err := in.ReadString('\n')
		if strings.Contains(given, `"divide":true`) { // it takes a further query, but dies before that comes
			fmt.Println(`{"plan":{"table":"a.csv","part":"x","join":"join"},"next":true}`)
		} else if err == nil {
			if err := os.WriteFile("rows.csv", []byte(given), 0o600); err != nil {
				panic(err)
			}
			fmt.Println(`{"columns":[{"name":"n","type":"BIGINT"}],"rows":1}`)
		}
	}
}

// engine returns a path under which this program is the engine.
func engine(t *testing.T) string {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "peer-sql")
	if err := os.Symlink(self, path); err != nil {
		t.Fatal(err)
	}
	return path
}

// newQuery returns a query about a file with this content.
func newQuery(t *testing.T, text, content string) Question {
	t.Helper()
	file := filepath.Join(t.TempDir(), "a.csv")
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return Question{SQL: text, Engine: engine(t), Cache: t.TempDir(), Out: "csv", Files: func(string) ([]string, error) { return []string{file}, nil }}
}

func TestAsk(t *testing.T) {
	tier.Real(t)
	q := newQuery(t, "answer", "region,amount\nx,1\n")
	a, err := Ask(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	given, err := os.ReadFile(a.File)
	if err != nil || !strings.Contains(string(given), ".parquet") || a.Rows != 1 || len(a.Columns) != 1 {
		t.Errorf("%s %v %+v", given, err, a)
	}
	if err := a.Close(); err != nil {
		t.Error(err)
	}
	if left, _ := filepath.Glob(filepath.Join(q.Cache, "run-*")); len(left) != 0 {
		t.Errorf("%v is left", left)
	}
}

// A column in doubt is refused if the query works with it, and does no harm otherwise.
func TestDoubt(t *testing.T) {
	tier.Real(t)
	_, err := Ask(t.Context(), newQuery(t, "answer", "region,amount\nx,1\ny,2\nz,unknown\n"))
	var e *tabular.Error
	if !errors.As(err, &e) || e.Column != "amount" || e.Line != 4 {
		t.Errorf("%v, want a doubt about the column amount", err)
	}
	a, err := Ask(t.Context(), newQuery(t, "answer", "size,amount\n1,1\n2,2\nunknown,3\n"))
	if err != nil {
		t.Fatal(err)
	}
	_ = a.Close()
}

// Whatever becomes of the engine is an error that tells it, and leaves nothing behind.
func TestEngineFails(t *testing.T) {
	tier.Real(t)
	for text, want := range map[string]Kind{"crash": KindInternal, "exhaust": KindMemory, "refuse": KindRefused} {
		q := newQuery(t, text, "a,b\n1,2\n")
		_, err := Ask(t.Context(), q)
		var e *Error
		if !errors.As(err, &e) || e.Kind != want {
			t.Errorf("%s: %v, want an error of kind %s", text, err, want)
		}
		if left, _ := filepath.Glob(filepath.Join(q.Cache, "run-*")); len(left) != 0 {
			t.Errorf("%s: %v is left", text, left)
		}
	}
	if _, err := Ask(t.Context(), newQuery(t, "babble", "a,b\n1,2\n")); err == nil {
		t.Error("a damaged answer is taken for one")
	}
}

// The engine may die while peers work. Then another one goes on, whether they have an answer or not.
func TestEngineDiesBesidePeers(t *testing.T) {
	tier.Real(t)
	for _, fault := range []error{nil, errors.New("no peer is there")} {
		q := newQuery(t, "answer", "a,b\n1,2\n")
		q.ShareFrom, q.Known = 1, make(memory)
		q.Peers = func(_ context.Context, p Parts) ([]string, error) {
			file := filepath.Join(p.Folder, "peers.parquet")
			return []string{file}, errors.Join(fault, os.WriteFile(file, nil, 0o600))
		}
		a, err := Ask(t.Context(), q)
		if err != nil {
			t.Fatalf("the peers had %v: %v", fault, err)
		}
		given, err := os.ReadFile(a.File)
		if err != nil || strings.Contains(string(given), "peers.parquet") != (fault == nil) {
			t.Errorf("the peers had %v, and the engine got %s, %v", fault, given, err)
		}
		_ = a.Close()
	}
}

func TestQuery(t *testing.T) {
	tier.Real(t)
	type total struct {
		Region string
		Sum    *float64 `json:"total"`
		Last   time.Time
	}
	q := newQuery(t, "rows", "")
	var got []total
	for row, err := range Query[total](t.Context(), q) {
		if err != nil {
			t.Fatal(err)
		}
		got = append(got, row)
	}
	if len(got) != 2 || got[0].Region != "x" || *got[0].Sum != 1.5 || got[0].Last.Day() != 31 || got[1].Sum != nil || !got[1].Last.IsZero() {
		t.Errorf("%+v", got)
	}
	for row, err := range Query[map[string]any](t.Context(), q) {
		if err != nil || len(row) != 3 {
			t.Errorf("%v %v", row, err)
		}
	}
	for _, err := range Query[struct{ Region, Total string }](t.Context(), q) {
		if err == nil || !strings.Contains(err.Error(), `no field for the column "Last"`) {
			t.Errorf("%v, want that a column has no field", err)
		}
	}
	for _, err := range Query[struct{ Region, Total, Last, More string }](t.Context(), q) {
		if err == nil || !strings.Contains(err.Error(), "no column more") {
			t.Errorf("%v, want that a field has no column", err)
		}
	}
}

func TestAskEndsWithContext(t *testing.T) {
	tier.Real(t)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if _, err := Ask(ctx, newQuery(t, "hang", "a,b\n1,2\n")); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("%v, want that the time is over", err)
	}
}

// The engine has functions run while it answers, several at a time.
func TestFunctions(t *testing.T) {
	tier.Real(t)
	q := Question{SQL: "function", Engine: engine(t), Cache: t.TempDir(), Out: "csv", Functions: map[string]Function{
		"upper": {Call: func(_ context.Context, input []byte) ([]byte, error) { return bytes.ToUpper(input), nil }},
		"other": {Call: func(context.Context, []byte) ([]byte, error) { return nil, errors.New("as asked") }},
	}}
	a, err := Ask(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Close()
	got, err := os.ReadFile(a.File)
	if want := "ABC" + `{"call":1,"bytes":3}` + "\n" + `{"call":2,"bytes":0,"error":"as asked"}` + "\n"; string(got) != want || err != nil {
		t.Errorf("%s%v, want\n%s", got, err, want)
	}
	q.SQL = "function of an ancient engine"
	if _, err := Ask(t.Context(), q); err == nil || !strings.Contains(err.Error(), "earlier release") {
		t.Errorf("an engine without functions: %v", err)
	}
}

// Functions of Go get each row, and their errors and panics name it.
func TestGoFunc(t *testing.T) {
	f := GoFunc(func(_ context.Context, text string, emit func(key, value string)) error {
		switch text {
		case "wrong":
			return errors.New("as asked")
		case "panic":
			panic("as asked")
		}
		for _, word := range strings.Fields(text) {
			emit(word, "1")
		}
		return nil
	}, func(_ context.Context, key string, values iter.Seq[string], emit func(string)) error {
		for v := range values {
			emit(key + v)
			break // and leaves the others
		}
		return nil
	})
	for input, want := range map[string]string{
		"M\x05to be\x00\x02or":          "\x02to\x011\x02be\x011\x80\x00\x80\x00\x02or\x011\x80\x00",
		"R\x01a\x021\x022\x00\x01b\x00": "\x01a\x02a1\x80\x00\x80\x00",
		"M\x02or\x05wrong":              `at "wrong": as asked`,
		"M\x02or\x05panic":              `panic at "panic": as asked`,
		"M\x05or":                       "malformed batch",
	} {
		out, err := f.Call(t.Context(), []byte(input))
		if err != nil {
			out = []byte(err.Error())
		}
		if string(out) != want {
			t.Errorf("%q: %q, want %q", input, out, want)
		}
	}
	if _, err := GoFunc(nil, nil).Call(t.Context(), []byte("M\x01a")); err == nil || !strings.Contains(err.Error(), "a key and a list") {
		t.Errorf("a function that does not map: %v", err)
	}
}
