package sql

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/chorus-net/chorus/compute/tabular"
	"github.com/chorus-net/chorus/internal/dev/programs"
	"github.com/chorus-net/chorus/internal/dev/tier"
)

// lake makes a folder with files, given as names and contents. The content of a Parquet file is the query that has its rows. It returns a
// query without a text for them.
func lake(t *testing.T, files ...string) Question {
	t.Helper()
	q := Question{Engine: programs.SQL(t), Cache: t.TempDir(), Folder: filepath.Join(t.TempDir(), "run=[1]"), Out: "csv"}
	for i := 0; i < len(files); i += 2 {
		path, content := filepath.Join(q.Folder, files[i]), files[i+1]
		if strings.HasSuffix(path, ".parquet") {
			write := q
			write.SQL, write.Out = content, "parquet"
			var err error
			if content, _, err = rowsOf(t, write); err != nil {
				t.Fatal(err)
			}
		}
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return q
}

// rowsOf returns the file that a query writes, and how many parts have answered.
func rowsOf(t *testing.T, q Question) (string, int, error) {
	a, err := Ask(t.Context(), q)
	if err != nil {
		return "", 0, err
	}
	defer a.Close()
	b, err := os.ReadFile(a.File)
	return string(b), a.Shared.Parts, err
}

// taskEach is Question.Peers with a task for each piece, which sees nothing but the bytes of that piece.
func taskEach(engine string) func(context.Context, Parts) ([]string, error) {
	return func(ctx context.Context, parts Parts) (answers []string, err error) {
		for _, piece := range parts.Cut {
			folder, err := os.MkdirTemp(parts.Folder, "task")
			if err != nil {
				return nil, err
			}
			b, err := io.ReadAll(piece)
			file := filepath.Join(folder, "piece.parquet")
			if err = errors.Join(err, os.WriteFile(file, b, 0o600)); err != nil {
				return nil, err
			}
			rows, err := Part{SQL: parts.SQL, Engine: engine, Folder: folder, Memory: defaultMemory, Tables: map[string][]string{parts.Table: {file}}}.Answer(ctx)
			if err != nil {
				return nil, err
			}
			answers = append(answers, rows)
		}
		return answers, nil
	}
}

// wantRows checks the rows of a query, with blanks for line ends, or a part of its error. If partitioned is set, tasks must have the same rows.
func wantRows(t *testing.T, q Question, text, want string, partitioned bool) {
	t.Helper()
	q.SQL = text
	got, _, err := rowsOf(t, q)
	if wrong, ok := strings.CutPrefix(want, "error: "); ok && err != nil && strings.Contains(err.Error(), wrong) {
		return
	}
	if err != nil || strings.Join(strings.Fields(got), " ") != want {
		t.Errorf("%s: %q, %v; want %s", text, got, err, want)
	}
	if partitioned {
		q.Peers, q.ShareFrom = taskEach(q.Engine), 1
		if again, parts, err := rowsOf(t, q); again != got || parts < 2 || err != nil {
			t.Errorf("%s in %d parts: %q, %v; want %q", text, parts, again, err, got)
		}
	}
}

func TestParquetFilesDiffer(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	q := lake(t,
		"p/0.parquet", "select 'x' as amount, 1 as other where false",
		"p/1.parquet", "select 10::bigint as amount, date '2024-01-01' as at, 1::int as n, null::varchar as late, 'A1' as code",
		"p/2.parquet", "select 7 as code, 0.5::double as N, timestamp '2024-01-02 03:04:05' as at, -0.49 as amount, 2.5 as late, [{'a': 1}] as tags",
		"p/3.parquet", "select 0.125::decimal(20,3) as amount, 9007199254740993 as big",
		"p/4.parquet", "select null::int as amount, 1.5::double as big",
		"p/5.csv", "amount\n1\n",
	)
	wantRows(t, q, "select sum(amount) as s, count(*) as n, max(late) as l from 'p/*.parquet'", "s,n,l 9.635,4,2.5", true)
	wantRows(t, q, "select * exclude (code, big) from 'p/[0-3].parquet'",
		`amount,at,n,late,tags 10.000,2024-01-01 00:00:00,1.0,, -0.490,2024-01-02 03:04:05,0.5,2.5,[{'a': 1}] 0.125,,,,`, false)
	wantRows(t, q, "select max(code) from 'p/*.parquet'", "error: 2.parquet: column code: it is INTEGER here, and VARCHAR in", false)
	wantRows(t, q, "select big from 'p/*.parquet'", "error: 3.parquet: column big: 9007199254740993 is BIGINT here, and would change as DOUBLE", false)
	wantRows(t, q, "select count(*) from 'p/*'", "error: 5.csv: some files of the table are Parquet", false)

	q = lake(t, "1.parquet", "select 1 as a, 2 as b", "2.parquet", "select 20 as b, 10 as a")
	wantRows(t, q, "from '*.parquet'", "a,b 1,2 10,20", true)
	wantRows(t, q, "select sum(x) as s from '*.parquet' t(x, y)", "s 11", true)
}

func TestNamesAreNoPatterns(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	q := lake(t, "a[1].parquet", "select 1 as v", "a1.parquet", "select 10 as v", "x*.parquet", "select 100 as v", "xy.parquet", "select 1000 as v")
	wantRows(t, q, "select sum(v) as s from '*.parquet'", "s 1111", true)
	wantRows(t, q, "select (from 'a[1].parquet') + (from 'x*.parquet') as s", "s 101", false)
}

func TestColumnsFromPaths(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	q := lake(t,
		"s/year=2024/city=New%20York/open=true/a.csv", "v\n1\n", "s/year=999/city=__HIVE_DEFAULT_PARTITION__/open=false/a.csv", "v\n1\n", "s/it's.csv", "v\n5\n",
		"p/day=2024-01-31/v=9/0.parquet", "select 1 as v, 7 as file_index", "p/day=2024-02-01/v=9/0.parquet", "select 2 as v, 7 as file_index",
		"own.csv", "v,filename\n5,mine\n", "d/on=01.02.2024/a.csv", "v\n1\n",
	)
	wantRows(t, q, "from 's/**/*.csv'", "v,year,city,open 5,,, 1,2024,New York,true 1,999,,false", true)
	wantRows(t, q, "select max(year) as y, count(*) as n from 's/**' where year > 0", "y,n 2024,2", true)
	wantRows(t, q, "select filename, * from 's/**' where filename not like '%2024%'",
		"filename,v,year,city,open s/it's.csv,5,,, s/year=999/city=__HIVE_DEFAULT_PARTITION__/open=false/a.csv,1,999,,false", true)
	wantRows(t, q, "select *, s.filename as f from 's/*.csv' s join 'own.csv' using (v)", "v,filename,f 5,mine,s/it's.csv", false)
	wantRows(t, q, "from 's/*.csv' s, 's/it''s.csv' where s.filename > ''", "v,v_1 5,5", false)
	wantRows(t, q, "select v % 2 as year, count(*) as filename from 's/**' group by year order by filename", "year,filename 1,3", false)
	wantRows(t, q, "select day + 1 as next, v from 'p/**'", "next,v 2024-02-01,1 2024-02-02,2", true)
	wantRows(t, q, `select max("on") from 'd/**'`, "error: d/on=01.02.2024: column on", false)
	q.Options.Dates = "dmy"
	wantRows(t, q, `select max("on") as d from 'd/**'`, "d 2024-02-01", false)

	// Copies have the columns of the folders themselves.
	_, files, err := Copy(t.Context(), q, "s/**", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	q.Files = func(string) ([]string, error) { return files, nil }
	wantRows(t, q, "select sum(year) as s from 'copies'", "s 3023", false)
}

func TestPipes(t *testing.T) {
	tier.Real(t)
	t.Parallel()
	q := lake(t, "a.parquet", "select 4 as v")
	parquet, err := os.ReadFile(filepath.Join(q.Folder, "a.parquet"))
	if err != nil {
		t.Fatal(err)
	}
	const sum = "select sum(v) as s from '-'"
	wantRows(t, q, sum, "error: standard input, which is not available", false)
	for content, want := range map[string]string{
		"k;v\nx;1\ny;3\n": "s 4", "v\n4\n": "s 4", `{"v":4}`: "s 4", string(parquet): "s 4",
		"k,v\nx,1\ny\n": "error: standard input: line 3", "one line\nanother\n": "error: whether its first line is a header",
	} {
		q.Stdin = strings.NewReader(content)
		wantRows(t, q, sum, want, false)
	}
	if left, err := os.ReadDir(q.Cache); len(left) > 0 || err != nil {
		t.Errorf("the cache keeps %v, %v", left, err)
	}

	noted := ""
	footer := Question{Stdin: strings.NewReader("k,v\n1,2\n3,4\nThe end,\n"), Options: tabular.Options{Note: func(e *tabular.Error) { noted = e.File }}}
	if _, err := Describe(t.Context(), footer, "-"); err != nil || noted != "standard input" {
		t.Errorf("a note names %q: %v", noted, err)
	}

	fifo := filepath.Join(q.Folder, "fifo")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	wrote := make(chan error)
	go func() { wrote <- os.WriteFile(fifo, []byte("k,v\nx,2\n"), 0o600) }()
	table, err := Describe(t.Context(), q, "fifo")
	if err != nil || table.Files[0].Path != "fifo" || table.Files[0].Rows != 1 {
		t.Fatalf("%+v, %v", table, err)
	}
	if err := <-wrote; err != nil {
		t.Error(err)
	}

	// A writer that never ends does not outlast the context.
	r, w := io.Pipe()
	defer w.Close()
	ctx, cancel := context.WithCancel(t.Context())
	go fmt.Fprint(w, "k,v\n")
	q.Stdin, q.Options = r, tabular.Options{Progress: func(string, int64) { cancel() }}
	if _, err := Describe(ctx, q, "-"); !errors.Is(err, context.Canceled) {
		t.Errorf("%v, want the end of the context", err)
	}
}
