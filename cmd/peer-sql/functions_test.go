package main

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// playPeer returns a link to a peer that has two functions: words emits 1 for each word of a text, and total the sum of the
// lengths of some values. It fails at the text "bad".
func playPeer(t *testing.T) *link {
	t.Helper()
	in, toEngine := io.Pipe()
	fromEngine, out := io.Pipe()
	t.Cleanup(func() { _ = out.Close() })
	go func() { // until out is closed
		from := bufio.NewReader(fromEngine)
		for {
			line, err := from.ReadBytes('\n')
			if err != nil {
				return
			}
			var c call
			if err := json.Unmarshal(line, &c); err != nil {
				panic(err)
			}
			input := make([]byte, c.Bytes)
			if _, err := io.ReadFull(from, input); err != nil {
				panic(err)
			}
			output, err := playFunction(c.Function, input)
			r := reply{Call: c.Call, Bytes: len(output)}
			if err != nil {
				r.Error = err.Error()
			}
			line, _ = json.Marshal(r)
			_, _ = toEngine.Write(append(append(line, '\n'), output...))
		}
	}()
	return newLink(in, out)
}

func playFunction(name string, input []byte) (out []byte, err error) {
	rows := output{rest: input[1:]}
	emit := func(key, value string) {
		for _, s := range []string{key, value} {
			out = append(binary.AppendUvarint(out, uint64(len(s))), s...)
		}
	}
	for len(rows.rest) > 0 {
		first := rows.text()
		switch {
		case first == "bad":
			return nil, errors.New(`record "bad": as asked`)
		case name == "words" && input[0] == mapRows:
			for word := range strings.FieldsSeq(first) {
				emit(word, "1")
			}
		case input[0] == reduceRows:
			sum := 0
			for rows.rest[0] != 0 {
				size, n := binary.Uvarint(rows.rest)
				rows.rest = rows.rest[n+int(size)-1:]
				sum += int(size) - 1
			}
			rows.rest = rows.rest[1:]
			emit(first, fmt.Sprint(sum))
			if first == "twice" {
				emit(first, "again")
			}
		}
		out = append(out, 0x80, 0)
	}
	return out, nil
}

func TestFunctions(t *testing.T) {
	texts := "(values ('to be'), (null), (''), ('or not to be')) t(line)"
	for _, c := range []struct{ sql, want string }{
		{"select w.key, count(*) as n, sum(w.value::int) as s from " + texts + ", unnest(words(line)) as u(w) group by w.key order by n desc, 1", "key,n,s\nbe,2,2\nto,2,2\nnot,1,1\nor,1,1\n"},
		{"select line, len(words(line)) as n from " + texts, "line,n\nto be,2\n,\n\"\",0\nor not to be,4\n"},
		{"select unnest(words('a b'), recursive := true)", "key,value\na,1\nb,1\n"},
		{"select total('x', list(line)) as n from " + texts, "n\n17\n"},
		{"select i % 2 as k, total(k::varchar, list(i::varchar order by i)) as n from range(5000) t(i) group by k order by k", "k,n\n0,9445\n1,9445\n"},
		{"select sum(len(words(i || ' ' || i))) as n from range(5000) t(i)", "n\n10000\n"},
		{"select total('twice', ['a'])", `the function total: it emits 2 values for the key "twice", and a query takes one`},
		{"select words(line) from (values ('ok'), ('bad')) t(line)", `the function words: record "bad": as asked`},
		{"select wrods('a')", "wrods does not exist"},
	} {
		e, err := open(request{SQL: c.sql, Folder: t.TempDir(), Memory: 1 << 28, Functions: []string{"words", "total"}})
		if err != nil {
			t.Fatal(err)
		}
		e.link = playPeer(t)
		if err := e.addFunctions(); err != nil {
			t.Fatal(err)
		}
		got := ""
		if _, err = e.parse(); err == nil {
			_, err = e.run(t.Context(), inputs{Out: "rows.csv"})
		}
		if err != nil {
			got = e.link.reason(err).Error()
		} else {
			rows, err := os.ReadFile(filepath.Join(e.ask.Folder, "rows.csv"))
			if err != nil {
				t.Fatal(err)
			}
			got = string(rows)
		}
		if got != c.want && (err == nil || !strings.Contains(got, c.want)) {
			t.Errorf("%s:\n%s\nwant\n%s", c.sql, got, c.want)
		}
		e.close()
	}
}

// A function cannot take the place of another one, nor have a name that only quotes would make one.
func TestNamesOfFunctions(t *testing.T) {
	for name, free := range map[string]bool{"words": true, "sum": false, "Len": false, "select": false, "peer_average": false} {
		e, err := open(request{Functions: []string{name}})
		if err != nil {
			t.Fatal(err)
		}
		if err := e.addFunctions(); (err == nil) != free {
			t.Errorf("%s: %v", name, err)
		}
		e.close()
	}
}

// A query with a function has the same rows however it is answered.
func TestFunctionsOfPeers(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	flags := []string{}
	for name, source := range map[string]string{"words": "mapwords", "total": "sum"} {
		module := programs.Wasm(t, source+".wasm", "-buildmode=c-shared", "./compute/wasm/example/"+source)
		flags = append(flags, "--function", name+"="+module)
	}
	texts := []string{}
	for i := range 3 {
		var b strings.Builder
		for n := range 3000 {
			fmt.Fprintf(&b, "line %d has %d words\n", n%7, n*(i+1))
		}
		texts = append(texts, fmt.Sprint(i, ".log"), b.String())
	}
	folder := files(t, texts...)
	home, _ := ring(t, 2)
	ask := func(query string, more ...string) (out, wrong string) {
		return peer(t, folder, slices.Concat([]string{query}, flags, more)...)
	}
	for query, divided := range map[string]bool{
		"select w.key, count(*) as n, sum(w.value::int) as s from '*.log', unnest(words(line)) as t(w) group by w.key order by n desc, w.key limit 9": true,
		"select w.key, total(w.key, list(w.value)) as n from '*.log', unnest(words(line)) as t(w) group by w.key order by n::int desc, w.key limit 9": false,
	} {
		alone, wrong := ask(query)
		if wrong != "" || len(strings.Split(alone, "\n")) != 11 {
			t.Fatal(alone, wrong)
		}
		shared, told := ask(query, "--home", home, "--share-from", "1")
		if shared != alone || strings.HasPrefix(told, "STEP") != divided {
			t.Errorf("%s:\n%s%s\nalone:\n%s", query, shared, told, alone)
		}
		if durable, told := ask(query, "--home", home, "--durable"); durable != alone {
			t.Errorf("%s, durable:\n%s%s\nalone:\n%s", query, durable, told, alone)
		}
	}
	if _, told := ask("select total(line) from '1.log'"); !strings.HasPrefix(told, `error task-failed: the function total: record "line 0 has 0 words": `) {
		t.Error(told)
	}
}
